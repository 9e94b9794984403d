"""The attested log deleted, made again, or cut short: the fault is named, the exit code is 4, nothing is written after.

The product's own command runs here, since its exit code is what a supervisor acts upon.
"""

from __future__ import annotations

from collections.abc import Callable

import pytest
from confluent_kafka.admin import NewTopic  # type: ignore[attr-defined]

from finality.core.log.read_entries import LogView
from finality.core.quorum.state_topic import CommitRecord
from finality.core.records import Record
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import open_admin
from finality.kafka.client.delete_records import delete_before
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.kafka.output_resume import plain_tail
from support.cases.fault_case import Case
from support.cases.running import Running
from support.cases.workload import Load, Workload, borg_rows
from support.waiting import until

RUN = ("run", "reconciler", "--site", "primary", "--replica", "r1")


class _Log:
    """The log topic of a case, in the hands of somebody who should not touch it."""

    def __init__(self, here: Case) -> None:
        self._here = here
        self._settings = here.kafka
        self._admin = open_admin(here.kafka, "vandal")
        self.name = here.site.names.topic("log")
        self.partitions = here.site.genesis.partitions

    def delete(self) -> None:
        self._admin.delete_topics([self.name], operation_timeout=30)[self.name].result(60)
        until(lambda: self.name not in self._admin.list_topics(timeout=30).topics, "the topic to be gone")

    def create(self) -> None:
        self._admin.create_topics([NewTopic(self.name, self.partitions, 1)])[self.name].result(60)
        until(lambda: self.name in self._admin.list_topics(timeout=30).topics, "the topic to be there")

    def records(self) -> list[list[Record]]:
        return [list(read_to_end(self._here.kafka, self.name, one)) for one in range(self.partitions)]

    def put(self, records: list[list[Record]]) -> None:
        appender = KafkaAppender(self._here.kafka, self.name, message_timeout_s=60)
        for partition, rows in enumerate(records):
            for row in rows:
                appender.append(partition, row.key, row.value, row.headers)
        assert appender.flush(60) == 0
        assert {report.error for report in appender.poll()} <= {""}
        appender.close()

    def cut_front(self, partition: int, before: int) -> None:
        delete_before(self._settings, self.name, partition, before)

    def tips(self) -> list[tuple[int, int, str]]:
        """(term, index, chain) that a fresh reader accepts, by partition."""
        site = self._here.site
        views = [LogView(site.genesis_value, one, site.home) for one in range(self.partitions)]
        for view, rows in zip(views, self.records(), strict=True):
            for row in rows:
                view.read(row)
        return [(view.tip.term, view.tip.index, view.tip.chain.hex()) for view in views]


def _running(here: Case, load: Load) -> Running:
    """A reconciler that has published some blocks of each partition, however many entries it puts into one."""
    service = here.finality(*RUN)

    def appended(records: int) -> bool:
        assert service.code is None, f"{service} ended"
        return min(end_offsets(here.kafka, here.site.names.topic("log")).values()) >= records

    until(lambda: appended(1), f"{service.name} to lead")
    until(lambda: appended(6), f"five blocks of each partition by {service.name}", load.step)
    return service


def _ends_by_name(service: Running, names: tuple[str, ...], load: Load) -> None:
    service.assert_exits(4, meanwhile=lambda: None if load.is_done else load.step())
    last = service.output.strip().splitlines()[-1]
    assert last.startswith(tuple(f"finality: {name}: " for name in names)), last


def _nothing_follows(here: Case, log: _Log) -> None:
    """The ends stay where they are, also while input goes on coming."""
    before = end_offsets(here.kafka, log.name)
    here.flush()
    assert end_offsets(here.kafka, log.name) == before


@pytest.mark.parametrize("kept", [None, 0, 3], ids=["deleted", "made-again-empty", "made-again-shorter"])
def test_log_loss_stops_a_running_reconciler_with_an_integrity_fault(
    case: Callable[..., Case], kept: int | None
) -> None:
    work = Workload(borg_rows(400))
    here = case()
    load = here.feed_load(work, each=2)
    service = _running(here, load)
    log = _Log(here)
    saved = log.records()
    log.delete()
    if kept is not None:
        log.create()
        log.put([rows[:kept] for rows in saved])
    _ends_by_name(service, ("LOG_SHRUNK", "TOPIC_RECREATED"), load)
    if kept is None:
        return
    _nothing_follows(here, log)
    site = here.site
    for partition, rows in enumerate(saved):
        view = LogView(site.genesis_value, partition, site.home)
        for row in rows[:kept]:
            view.read(row)
        assert log.tips()[partition] == (view.tip.term, view.tip.index, view.tip.chain.hex()), (
            "what was written after the loss counts for nobody"
        )


def test_expired_log_head_without_saved_state_fails_at_startup(case: Callable[..., Case]) -> None:
    work = Workload(borg_rows(200))
    here = case(log_time="events")  # so that no hour ends meanwhile, and no state is flushed
    load = here.feed_load(work, each=2)
    _running(here, load).kill()  # A clean stop would save the state.
    log = _Log(here)
    log.cut_front(1, 3)
    before = end_offsets(here.kafka, log.name)
    _ends_by_name(here.finality(*RUN), ("RETENTION_OVERTOOK",), load)
    assert end_offsets(here.kafka, log.name)[1] == before[1], "nothing is written behind a beginning that is not there"


def _flushed(here: Case, load: Load) -> list[CommitRecord]:
    """Flush until each partition's state has seen a few blocks, and stop; the last markers."""
    service = here.launch("reconciler", "--flush-ms", "0")
    service.wait_for_line("ready")
    partitions = range(here.site.genesis.partitions)

    def markers() -> list[CommitRecord]:
        found = [here.marker(partition) for partition in partitions]
        return [marker for marker in found if marker is not None and marker.block_offset > 2]

    until(lambda: len(markers()) == len(partitions), lambda: f"flushes of {service}", load.step)
    service.stop()
    return markers()


def test_log_truncated_before_the_last_flush_fails_at_startup(case: Callable[..., Case]) -> None:
    """Nobody read while it was made again, ending just before the block of the last flush. Whole, it may be used."""
    work = Workload(borg_rows(400))
    here = case(log_time="events", digest_every=50)
    load = here.feed_load(work, each=4)
    markers = _flushed(here, load)
    log = _Log(here)
    saved = log.records()
    log.delete()
    log.create()
    log.put([rows[: marker.block_offset] for rows, marker in zip(saved, markers, strict=True)])
    before = end_offsets(here.kafka, log.name)
    _ends_by_name(here.finality(*RUN), ("LOG_SHRUNK",), load)
    assert end_offsets(here.kafka, log.name) == before, "nothing is written behind an end that is not the true one"
    log.delete()
    log.create()
    log.put([[rows[0], *rows] for rows in saved])  # whole, each block one offset further on
    service = here.launch("reconciler")
    service.wait_for_line("recovered 2 partitions")
    assert "2 from the state" in service.output
    here.restart_log_watcher()
    load.each = 50
    here.await_outcomes(work, load)
    here.judge(work)


def test_log_shorter_than_an_output_topic_fails_at_startup(case: Callable[..., Case]) -> None:
    work = Workload(borg_rows(200))
    here = case(log_time="events")
    load = here.feed_load(work, each=4)
    services = [here.launch("reconciler"), here.launch("projector")]
    topic = here.site.names.topic("outcomes")
    until(lambda: plain_tail(here.kafka, topic, 1) > 10, lambda: f"outcomes; {services[1]}", load.step)
    for service in services:
        service.stop()
    log = _Log(here)
    saved = log.records()
    log.delete()
    log.create()
    log.put([rows[:1] for rows in saved])
    before = end_offsets(here.kafka, log.name)
    _ends_by_name(here.finality(*RUN), ("LOG_SHRUNK",), load)
    assert end_offsets(here.kafka, log.name) == before


def test_lost_unflushed_log_tail_is_rewritten_identically(case: Callable[..., Case]) -> None:
    """Before the first flush, and with the whole input: the lost entries come again with the very same chain values."""
    work = Workload(borg_rows(200))
    here = case(log_time="events")
    load = here.feed_load(work, each=4)
    first = _running(here, load)
    here.await_outcomes(work, load)
    first.kill()
    log = _Log(here)
    saved = log.records()
    tips = log.tips()
    log.delete()
    log.create()
    log.put([rows[: len(rows) // 2] for rows in saved])
    shorter = log.tips()
    assert all(short[1] < whole[1] for short, whole in zip(shorter, tips, strict=True))
    service = here.finality(*RUN)

    def is_whole() -> bool:
        assert service.code is None, f"{service} ended"
        return [tip[1:] for tip in log.tips()] == [tip[1:] for tip in tips]

    until(is_whole, "the log to be whole again")
    here.restart_log_watcher()
    here.judge(work)
