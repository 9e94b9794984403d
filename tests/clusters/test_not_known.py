"""What a cluster does not say is not known: no topic id is no id, no committed offset is no offset."""

from __future__ import annotations

import json
from collections.abc import Callable

import pytest

from clusters.secured import Secured
from finality.kafka.client.group_reader import progress_of
from finality.kafka.client.read_to_end import end_offsets
from support.cases.fault_case import Case, delete_records
from support.servers.kafka_case import KafkaCase
from support.servers.proxy import Mode
from support.waiting import until

pytestmark = pytest.mark.release
SOURCE = "canonical"


def _events(name: str, count: int) -> list[bytes]:
    return [json.dumps({"job": f"t/canonical/{name}/run/{n}", "phase": "SUCCEEDED"}).encode() for n in range(count)]


def _await_jobs(here: Case, count: int, *services: object) -> None:
    def came() -> bool:
        here.watch.read()
        return len(here.watch.latest_outcomes) >= count

    until(came, lambda: f"{count} jobs, there are {len(here.watch.latest_outcomes)}; {services}")


def test_sources_without_topic_ids_are_ingested_across_a_broker_upgrade(
    secured: Secured, kafka: KafkaCase, case: Callable[..., Case]
) -> None:
    secured.old.is_old = True
    here = case(
        servers=secured.old_address, sources=(SOURCE, "more"), settings=['[sources.canonical]\ntopics = ["more"]']
    )
    services = [here.launch("ingest"), here.launch("reconciler")]
    for topic in (SOURCE, "more"):
        kafka.fill(here.site.names.raw(topic), _events(topic, 20))
    _await_jobs(here, 40, *services)
    secured.old.is_old = False  # the brokers are upgraded: now each topic has an id
    secured.old.mode = Mode.REFUSE
    secured.old.mode = Mode.CALM
    for topic in (SOURCE, "more"):
        kafka.fill(here.site.names.raw(topic), _events(f"late.{topic}", 20))
    _await_jobs(here, 80, *services)
    assert [service.code for service in services] == [None, None]


def _read_all(here: Case) -> None:
    """Let ingest read what is there, and stop it."""
    ingest = here.launch("ingest")
    topic = here.site.names.raw(SOURCE)
    group = here.site.names.group("ingest")
    ends = end_offsets(here.kafka, topic)
    until(
        lambda: {one: progress_of(here.kafka, group, topic, one).committed for one in ends} == ends,
        lambda: f"everything to be read; {ingest}",
    )
    ingest.stop()


def test_expired_group_offsets_are_not_reported_as_data_loss(kafka: KafkaCase, case: Callable[..., Case]) -> None:
    """They forget those of a group that was away for a week; meanwhile retention takes what it had read."""
    here = case(sources=(SOURCE,), partitions=1)
    topic = here.site.names.raw(SOURCE)
    kafka.fill(topic, _events("early", 20))
    _read_all(here)
    group = here.site.names.group("ingest")
    kafka.admin.delete_consumer_groups([group])[group].result(60)
    delete_records(here.site, f"raw.{SOURCE}", 0, 15)
    kafka.fill(topic, _events("late", 20))
    services = [here.launch("ingest"), here.launch("reconciler")]
    _await_jobs(here, 40, *services)
    _read_all(here)
    kafka.admin.delete_consumer_groups([group])[group].exception(60)
    assert services[0].code is None


def test_data_loss_is_reported_even_without_group_offsets(kafka: KafkaCase, case: Callable[..., Case]) -> None:
    here = case(sources=(SOURCE,), partitions=1)
    topic = here.site.names.raw(SOURCE)
    group = here.site.names.group("ingest")
    kafka.fill(topic, _events("early", 20))
    _read_all(here)
    kafka.admin.delete_consumer_groups([group])[group].result(60)
    kafka.fill(topic, _events("late", 20))
    delete_records(here.site, f"raw.{SOURCE}", 0, 25)
    ingest = here.launch("ingest")
    ingest.assert_exits(4)
    assert "starts at 25, but ingest was at 20: retention deleted 5 unread offsets" in ingest.output
    command = here.finality("sources", "close-gap", SOURCE, "0")
    command.assert_exits(0)
    assert "offsets 20 to 24 are recorded as lost" in command.output


@pytest.mark.parametrize("left", [0, 5])
def test_first_start_reads_from_the_earliest_retained_offset(
    left: int, kafka: KafkaCase, case: Callable[..., Case]
) -> None:
    here = case(sources=(SOURCE,), partitions=1)
    kafka.fill(here.site.names.raw(SOURCE), _events("early", 20))
    delete_records(here.site, f"raw.{SOURCE}", 0, 20 - left)
    services = [here.launch("ingest"), here.launch("reconciler")]
    kafka.fill(here.site.names.raw(SOURCE), _events("late", 5))
    _await_jobs(here, left + 5, *services)
    assert len(here.watch.latest_outcomes) == left + 5
