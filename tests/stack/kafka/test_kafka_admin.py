"""Set-up on a real broker: one genesis whoever comes first, and every difference by name."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator

import pytest
from confluent_kafka import KafkaError
from confluent_kafka.admin import (  # type: ignore[attr-defined]
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
)

from finality.core.errors import DependencyError, IntegrityFault, UsageError
from finality.core.log.genesis import Genesis
from finality.core.names import PLAIN_TOPICS, Names
from finality.core.records import GENESIS, KIND
from finality.kafka.client import read_to_end as offsets
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.errors import translate
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.kafka.setup.cluster_topics import options_of
from finality.kafka.setup.create_topics import Applied, KafkaSite, apply, check, read_genesis, require_plan
from finality.kafka.setup.topic_plan import DISPOSABLE, new_genesis
from support.servers.kafka_case import TIMEOUT_S, KafkaCase, fresh_name
from support.waiting import until


@pytest.fixture(autouse=True)
def _lean(kafka: KafkaCase) -> Iterator[None]:
    """No case leaves its topics to the next one."""
    yield
    kafka.clean()


PARTITIONS = 4
VOTERS = {"dr": ["r1"], "primary": ["r1", "r2", "r3"]}


def wish(partitions: int = PARTITIONS, active: str = "primary") -> Callable[[], Genesis]:
    """The options of a set-up; each call gives another nonce."""
    return lambda: new_genesis(VOTERS, active, partitions=partitions, start_ns=time.time_ns())


def set_up(sites: dict[str, KafkaSite], build: Callable[[], Genesis], sources: Iterable[str] = ()) -> Applied:
    """`apply` with patience."""
    return apply(sites, build, sources, timeout_s=TIMEOUT_S)


def two_sites(kafka: KafkaCase) -> dict[str, KafkaSite]:
    """Two sites that share the broker under names of their own."""
    base = fresh_name()
    return {name: KafkaSite(kafka.settings, Names.of(f"{base}.{name}")) for name in VOTERS}


def values(kafka: KafkaCase, topic: str, partition: int = 0) -> list[bytes | None]:
    """All values of a partition."""
    return [record.value for record in read_to_end(kafka.settings, topic, partition)]


def assert_one_genesis(kafka: KafkaCase, sites: dict[str, KafkaSite], value: bytes) -> None:
    """It is first in both control topics and in each input partition of the site that begins, and nowhere else."""
    for site in sites.values():
        assert values(kafka, site.names.control)[0] == value
        assert read_genesis(site.settings, site.names).value == value
    for partition in range(PARTITIONS):
        first = next(read_to_end(kafka.settings, sites["primary"].names.topic("input"), partition))
        assert first.offset == 0
        assert first.key is None
        assert first.value == value
        assert list(first.headers) == [(KIND, GENESIS)]
    assert set(end_offsets(kafka.settings, sites["dr"].names.topic("input")).values()) == {0}


def test_set_up_makes_every_topic_and_one_genesis_and_repeating_it_changes_nothing(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    applied = set_up(sites, wish(), ["borg"])
    names = sites["primary"].names
    kinds = ("input", "log", "state", "snapshots", "progress", "placement", "processes", *PLAIN_TOPICS)
    made = {names.control, names.alerts, names.notes, names.raw("borg"), *(names.topic(kind) for kind in kinds)}
    assert set(applied.created["primary"]) == made
    assert len(applied.created["dr"]) == len(made)
    assert_one_genesis(kafka, sites, applied.record.value)
    again = set_up(sites, wish(), ["borg"])
    assert again == Applied(applied.record, {"dr": [], "primary": []}, {})
    assert set(end_offsets(kafka.settings, names.topic("input")).values()) == {1}
    for site in sites.values():
        assert end_offsets(kafka.settings, site.names.control) == {0: 1}
        assert check(site, ["borg"]) == []


def test_concurrent_setups_agree_on_one_genesis(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    together = threading.Barrier(4)
    done: list[Applied] = []
    failed: list[BaseException] = []

    def one() -> None:
        together.wait(TIMEOUT_S)
        try:
            done.append(set_up(sites, wish()))
        except BaseException as error:
            failed.append(error)

    people = [threading.Thread(target=one) for _ in range(4)]
    for person in people:
        person.start()
    for person in people:
        person.join(5 * TIMEOUT_S)
    assert failed == []
    assert len(done) == 4
    assert len({applied.record.value for applied in done}) == 1
    assert_one_genesis(kafka, sites, done[0].record.value)
    for site in sites.values():
        assert check(site) == []


def test_a_set_up_that_died_between_two_steps_is_finished_by_the_next_one(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    applied = set_up(sites, wish())
    other = {name: KafkaSite(site.settings, Names.of(fresh_name())) for name, site in sites.items()}
    kafka.create(other["primary"].names.control, 1, {"retention.ms": "-1"})
    kafka.fill_genesis(other["primary"].names.control, applied.record.value)  # then nothing more happened
    finished = set_up(other, wish())
    assert finished.record.value == applied.record.value
    assert_one_genesis(kafka, other, applied.record.value)


def test_options_that_contradict_the_genesis_are_refused(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    set_up(sites, wish())
    with pytest.raises(UsageError, match="partitions is 4, but 6 was requested"):
        set_up(sites, wish(partitions=6))
    with pytest.raises(UsageError, match="site is 'primary', but 'dr' was requested"):
        set_up(sites, wish(active="dr"))
    with pytest.raises(UsageError, match="the genesis lists the sites dr, primary, but the sites to set up are dr"):
        set_up({"dr": sites["dr"]}, wish())


def test_sites_with_different_geneses_are_rejected(kafka: KafkaCase) -> None:
    one = two_sites(kafka)
    other = two_sites(kafka)
    set_up(one, wish())
    set_up(other, wish())
    with pytest.raises(IntegrityFault, match="GENESIS_DIFFERS"):
        set_up({"primary": one["primary"], "dr": other["dr"]}, wish())


def test_input_partition_with_a_foreign_first_record_is_rejected(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    topic = kafka.create(sites["primary"].names.topic("input"), PARTITIONS, {})
    kafka.fill(topic, [b"something"], 2)
    with pytest.raises(IntegrityFault, match=rf"GENESIS_DIFFERS: {topic}, partition 2"):
        set_up(sites, wish())
    found = [str(difference) for difference in check(sites["primary"])]
    assert any(f"{topic}[2]: first record is another" in line for line in found)


def test_control_topic_with_a_foreign_first_record_is_rejected(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    kafka.create(sites["dr"].names.control, 1, {})
    kafka.fill(sites["dr"].names.control, [b"something"])
    with pytest.raises(IntegrityFault, match="NO_GENESIS"):
        set_up(sites, wish())


def test_genesis_expired_from_input_is_read_from_the_control_topic(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    applied = set_up(sites, wish())
    topic = sites["primary"].names.topic("input")
    kafka.fill(topic, [b"x"], 1)
    kafka.cut(topic, 1, 1)  # the genesis is gone, a record is left
    kafka.cut(topic, 3, 1)  # nothing is left
    again = set_up(sites, wish())
    assert again.record == applied.record
    assert again.written == {}
    assert end_offsets(kafka.settings, topic) == {0: 1, 1: 2, 2: 1, 3: 1}
    assert check(sites["primary"]) == []


def test_check_reports_every_planted_difference(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    names = sites["primary"].names
    kafka.create(names.topic("deltas"), 3, {})
    with pytest.raises(UsageError, match=r"cannot be used as it is: \S+deltas: partitions is 3, should be 4"):
        set_up(sites, wish())
    alter(kafka, names.topic("log"), "retention.bytes", "1000000")
    alter(kafka, names.topic("state"), "cleanup.policy", "delete")
    alter(kafka, names.topic("input"), "retention.ms", "1000000")
    alter(kafka, names.control, "message.timestamp.type", "LogAppendTime")
    kafka.delete(names.topic("outcomes"))
    # The controller confirms a change before the broker applies it. The broker applies the changes in order.
    until(lambda: names.topic("outcomes") not in kafka.admin.list_topics(timeout=TIMEOUT_S).topics, "the deletion")
    found = {(d.topic, d.setting): (d.found, d.wanted) for d in check(sites["primary"], ["borg"])}
    deltas = {name: found.pop((topic, name)) for topic, name in list(found) if topic == names.topic("deltas")}
    assert found == {
        (names.topic("log"), "retention.bytes"): ("1000000", "-1"),
        (names.topic("state"), "cleanup.policy"): ("delete", "compact"),
        (names.topic("input"), "retention.ms"): ("1000000", "604800000"),
        (names.control, "message.timestamp.type"): ("LogAppendTime", "CreateTime"),
        (names.topic("outcomes"), "topic"): ("absent", "there"),
        (names.raw("borg"), "topic"): ("absent", "there"),
    }
    assert deltas["partitions"] == ("3", "4")
    assert deltas["max.message.bytes"] == ("1048588", "1179660")
    assert check(sites["dr"]) == []


def test_setup_makes_single_replicas_flush_unless_their_data_is_disposable(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    site = sites["primary"]
    set_up(sites, wish(), ["borg"])
    ordinary = [site.names.topic("log"), site.names.raw("borg")]
    disposable = site.names.topic("input")
    for topic in ordinary:
        alter(kafka, topic, "flush.messages", "9223372036854775807")  # This is Kafka's default.

    def reported() -> list[tuple[str, str]]:
        return [(row.topic, row.setting) for row in check(site, optional_sources=["borg", "absent"])]

    until(lambda: reported() == [(topic, "flush.messages") for topic in ordinary], "both differences")
    require_plan(site, ["log"], PARTITIONS)  # The services of an upgraded site start meanwhile.
    set_up(sites, wish(), ["borg"])
    until(lambda: not reported(), "the correction")
    options = options_of(kafka.admin, site, [*ordinary, disposable], TIMEOUT_S)
    intervals = {topic: own["flush.messages"] for topic, own in options.items()}
    assert intervals == dict.fromkeys(ordinary, "1") | {disposable: DISPOSABLE}


def alter(kafka: KafkaCase, topic: str, name: str, value: str) -> None:
    """Set one option of a topic."""
    entry = ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=[entry])
    kafka.admin.incremental_alter_configs([resource])[resource].result(TIMEOUT_S)


def test_an_input_with_the_wrong_number_of_partitions_is_refused(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    kafka.create(sites["primary"].names.topic("input"), 3, {})
    with pytest.raises(UsageError, match="has 3 partitions, but the genesis requires 4"):
        set_up(sites, wish())


def test_setup_writes_no_genesis_to_a_later_generation(kafka: KafkaCase) -> None:
    sites = two_sites(kafka)
    applied = set_up(sites, wish())
    later = {name: KafkaSite(site.settings, Names.of(site.names.namespace, 2)) for name, site in sites.items()}
    again = set_up(later, wish())
    assert again.record == applied.record
    assert again.written == {}
    assert set(end_offsets(kafka.settings, later["primary"].names.topic("input")).values()) == {0}


def test_uninitialized_site_error_suggests_setup_apply(kafka: KafkaCase) -> None:
    site = two_sites(kafka)["primary"]
    with pytest.raises(UsageError, match="setup apply"):
        check(site)
    with pytest.raises(UsageError, match="setup apply"):
        read_genesis(site.settings, site.names)


def test_unreachable_cluster_raises_a_dependency_error() -> None:
    nowhere = KafkaSite(KafkaSettings.of({"bootstrap.servers": "127.0.0.1:1"}), Names.of("nowhere"))
    with pytest.raises(DependencyError):
        apply({"dr": nowhere, "primary": nowhere}, wish(), timeout_s=1)


def test_setup_waits_until_a_busy_broker_serves_the_new_partitions(kafka: KafkaCase, monkeypatch) -> None:
    """For each topic, the broker's NOT_LEADER_FOR_PARTITION outlasts the retries of the first request."""
    asked: set[str] = set()
    ask_offsets = offsets.ask_offsets

    def ask_a_busy_broker(admin, topic, *more):
        if topic not in asked:
            asked.add(topic)
            raise translate(KafkaError(KafkaError.NOT_LEADER_FOR_PARTITION), topic)
        return ask_offsets(admin, topic, *more)

    monkeypatch.setattr(offsets, "ask_offsets", ask_a_busy_broker)
    sites = two_sites(kafka)
    created = set_up(sites, wish()).created
    assert asked == {*created["primary"], *created["dr"]}
    assert check(sites["primary"]) == []
