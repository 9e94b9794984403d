"""What a copier cannot copy stops it by name, and nothing behind it is copied."""

from __future__ import annotations

import random
import signal
from collections.abc import Callable

import pytest
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic

from finality.core.records import COMMAND, KIND
from finality.kafka.client.connection import open_admin
from finality.kafka.client.delete_records import delete_before
from finality.kafka.client.read_to_end import end_offsets
from finality.site.open_site import OpenSite
from support.cases.running import Running
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.waiting import until


def settled(here: SiteCase) -> Running:
    """A case whose copy is complete; its copier still runs."""
    work = Workload(borg_rows(100))
    here.launch("reconciler", "--lease-ms", "1000")
    load = here.feed_load(work, each=50)
    here.await_outcomes(work, load)
    here.judge(work)
    copier = here.copier()
    here.await_copy()
    return copier


def configure(site: OpenSite, kind: str, name: str, value: str) -> None:
    """Change one setting of a topic."""
    entry = ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource(ConfigResource.Type.TOPIC, site.names.topic(kind), incremental_configs=[entry])
    admin = open_admin(site.kafka, "test")  # a client that is dropped takes its requests along
    for future in admin.incremental_alter_configs([resource]).values():
        future.result(30)


def accepted(here: SiteCase, site: OpenSite) -> list[bytes]:
    """The input that readers accept. A later record may reach the topic behind a refused one, but never counts."""
    tail = site.tail("input", 0)
    return [row.value for row in here.site_records(site, "input", 0) if not tail.take(row)]


def stops(copier: Running, name: str) -> None:
    """It ends as an integrity fault, in one line that has the name."""
    copier.assert_exits(4)
    assert copier.output.splitlines()[-1].startswith(name), copier


def test_mismatched_topic_settings_stop_the_copier_at_startup(
    sites: Callable[..., SiteCase],
) -> None:
    here = sites(log_time="events")
    for site, kind, name, wrong, right in (
        (here.site, "input", "cleanup.policy", "compact", "delete"),
        (here.dr, "log", "max.message.bytes", "500000", "1114124"),
    ):
        configure(site, kind, name, wrong)
        copier = here.copier()
        stops(copier, "SETTINGS_DIFFER")
        assert name in copier.output
        configure(site, kind, name, right)
    admin = open_admin(here.site.kafka, "test")
    topic = here.site.names.topic("input")
    admin.create_partitions([NewPartitions(topic, 3)])[topic].result(30)
    settled(here)  # Kafka cannot remove the added partition, and nothing uses it.


def test_record_rejected_by_the_target_site_stops_the_copier(sites: Callable[..., SiteCase]) -> None:
    here = sites(log_time="events")
    copier = settled(here)
    configure(here.dr, "input", "max.message.bytes", "2000")
    large = random.Random(1).randbytes(5000)  # brokers measure what is compressed
    here.write_input(0, large, ((KIND, COMMAND),))
    here.write_input(0, b"small", ((KIND, COMMAND),))
    stops(copier, "COPY_REFUSED")
    source = accepted(here, here.site)
    copy = accepted(here, here.dr)
    assert len(copy) <= source.index(large), "only records before the refused one may still have been copied"
    assert copy == source[: len(copy)]


def test_records_expired_before_copying_stop_the_copier(sites: Callable[..., SiteCase]) -> None:
    here = sites(log_time="events")
    settled(here).stop()
    for number in range(10):
        here.write_input(0, b"%d" % number, ((KIND, COMMAND),))
    topic = here.site.names.topic("input")
    end = end_offsets(here.site.kafka, topic)[0]
    delete_before(here.site.kafka, topic, 0, end - 3)
    stops(here.copier(), "RETENTION_OVERTOOK")


@pytest.mark.parametrize("running", [True, False], ids=["while it runs", "while it was away"])
def test_recreated_source_topic_stops_the_copier(sites: Callable[..., SiteCase], running: bool) -> None:
    here = sites(log_time="events")
    copier = settled(here)
    if not running:
        copier.stop()
    admin = open_admin(here.site.kafka, "test")
    topic = here.site.names.topic("input")
    admin.delete_topics([topic])[topic].result(60)
    until(lambda: topic not in admin.list_topics(timeout=30).topics, "the topic to go")
    plan = NewTopic(topic, 2, 1, config={"cleanup.policy": "delete"})
    until(lambda: admin.create_topics([plan])[topic].exception(60) is None, "the topic to come again")
    if running:
        copier.assert_exits(4)
        assert "TOPIC_RECREATED" in copier.output or "LOG_SHRUNK" in copier.output, copier
        return
    assert here.finality("setup", "apply", "--partitions", "2", "--log-time", "events").code is None
    again = here.copier()
    again.assert_exits(4)
    assert any(name in again.output for name in ("SETTINGS_DIFFER", "SOURCE_DIFFERS", "LOG_SHRUNK")), again


def test_foreign_record_in_the_copy_stops_the_copier(sites: Callable[..., SiteCase]) -> None:
    here = sites(log_time="events")
    copier = settled(here)
    copier.signal(signal.SIGSTOP)  # it must find both records: alone, the forged one says that the source lost records
    copier.wait_until_suspended()
    here.forge("input", 1)
    here.write_input(1, b"what the source says", ((KIND, COMMAND),))
    copier.signal(signal.SIGCONT)
    stops(copier, "COPY_DIFFERS")
    assert "input partition 1 at dr" in copier.output


def test_unusual_keys_values_and_headers_are_copied_unchanged(sites: Callable[..., SiteCase]) -> None:
    here = sites(log_time="events")
    settled(here)
    headers = (("b", b"1"), (KIND, COMMAND), ("a", None), ("b", b""), ("ü", b"\x00\xff"))
    for key, value in ((None, None), (b"", b""), (b"\xff", None), (None, b"\x00" * 900_000)):
        here.write_input(0, value, headers, key)
    until(lambda: not here.compare("input", 0).findings, lambda: str(here.compare("input", 0).findings[:2]))
    kept = here.site_records(here.dr, "input", 0)[-4:]
    assert [(row.key, row.value) for row in kept[:3]] == [(None, None), (b"", b""), (b"\xff", None)]
    assert list(kept[0].headers)[:-1] == list(headers)
