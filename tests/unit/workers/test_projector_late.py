"""A projector whose log has lost its beginning: an empty plain topic begins with a mark, and is whole from there."""

from __future__ import annotations

from collections.abc import Iterable

import pytest

from finality.core.errors import DependencyError, Disposition
from finality.core.interfaces import NoStepHook, SinkReport
from finality.core.log.read_entries import CertifiedEntry, LogStart, LogView, leads_to
from finality.core.names import PLAIN_TOPICS
from finality.core.records import Out, Record
from finality.core.results.output_headers import INDEX, MARK_TYPE
from finality.workers.projector import Projector
from support.cases.workload import Workload, borg_rows
from support.histories.borg_history import HOME, encoded_event
from support.histories.log_history import MemoryLog, certified_log

GENESIS, LOG = certified_log([encoded_event(event) for event in Workload(borg_rows(1_000)).events], digest_every=70)


class Target:
    """A `Sink` that keeps what it takes. tail: what it holds when it is first asked."""

    def __init__(self, tail: int = 0) -> None:
        self.records: list[Out] = []
        self._reports = [SinkReport(tail, True)]

    def poll(self) -> list[SinkReport]:
        reports, self._reports = self._reports, []
        return reports

    def submit(self, records: Iterable[Out]) -> None:
        self.records += records
        self._reports.append(SinkReport(self.records[-1].place, False))

    @property
    def ready(self) -> bool:
        return not self._reports

    def close(self) -> None:
        """Nothing to free."""


class Clock:
    """A clock that stands."""

    def wall_ns(self) -> int:
        return 0

    def monotonic_ns(self) -> int:
        return 0


def entries(records: Iterable[Record], view: LogView) -> list[CertifiedEntry]:
    return [row for record in records for row in view.read(record)]


def projector(start: LogStart, targets: dict[str, Target], late: Iterable[str]) -> Projector:
    log = MemoryLog(LOG)
    log.seek(0, start.first)

    def raw(partition: int, position: int, digest: str) -> Record:
        raise AssertionError("there are no dead letters")

    view = LogView(GENESIS, 0, HOME, start)
    places = [(topic, 0) for topic in late]
    return Projector({0: view}, log, lambda topic, _: targets[topic], raw, Clock(), NoStepHook(), late=places)


def drain(one: Projector) -> None:
    """Let it write all that it has."""
    while one.step() or not one.drained():
        pass


def half() -> tuple[LogStart, list[CertifiedEntry]]:
    """A place in the middle of the log, and the entries before it."""
    view = LogView(GENESIS, 0, HOME)
    before = entries(LOG[: len(LOG) // 2], view)
    return LogStart(view.tip, len(LOG) // 2), before


def test_backward_block_scan_gives_the_same_entries_as_a_full_read() -> None:
    start, before = half()
    index = start.tip.index
    chain = start.tip.chain
    found = []
    offsets = []
    for record in reversed(LOG[: start.offset]):
        rows = leads_to(record, start.tip.stream, index, chain)
        if rows and rows[-1].number > 300:
            found[:0] = rows
            offsets.append(record.offset)
            index = rows[0].number - 1
            chain = rows[0].previous
    assert found == before[-len(found) :]
    view = LogView(GENESIS, 0, HOME, LogStart(start.tip, start.offset, frozenset(offsets)))
    whole = entries(LOG, LogView(GENESIS, 0, HOME))
    assert entries(LOG, view) == [row for row in whole if row.number >= found[0].number]


def test_empty_topic_starts_with_a_marker_and_others_resume() -> None:
    start, before = half()
    targets = {topic: Target() for topic in PLAIN_TOPICS}
    targets["outcomes"] = Target(before[-1].number)
    one = projector(start, targets, [topic for topic in PLAIN_TOPICS if topic != "outcomes"])
    drain(one)
    whole = {topic: Target() for topic in PLAIN_TOPICS}
    first = projector(LogStart(LogView(GENESIS, 0, HOME).tip, 0), whole, ())
    drain(first)
    for topic in PLAIN_TOPICS:
        there = targets[topic].records
        assert there == whole[topic].records[-len(there) :]
        assert (dict(there[0].headers)["ce_type"] == MARK_TYPE) == (topic != "outcomes")
    assert int(dict(targets["outcomes"].records[0].headers)[INDEX] or b"") > before[-1].number


def test_projector_halts_if_another_started_writing_the_topic() -> None:
    start, before = half()
    targets = {topic: Target() for topic in PLAIN_TOPICS}
    targets["deltas"] = Target(before[-1].number // 2)
    one = projector(start, targets, PLAIN_TOPICS)
    with pytest.raises(DependencyError, match="another projector has just started writing") as fault:
        drain(one)
    assert fault.value.disposition is Disposition.HALT
