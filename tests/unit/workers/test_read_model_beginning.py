"""A table of jobs that begins with what the fold remembers: millions of jobs, of which few are in memory at a time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

import pytest

from finality.clock import SystemClock
from finality.core.log.read_entries import LogView
from finality.core.results.job_table import Extension, LatestEntry, ReadModelStart, latest_entry_of, read_row
from finality.lab.simulation.models.job_rows import ModelRows
from finality.workers.job_table_writer import ReadModelOptions, ReadModelWriter
from support.cases.workload import Workload, borg_rows
from support.histories.borg_history import HOME, encoded_event
from support.histories.log_history import MemoryLog, certified_log

GENESIS, LOG = certified_log([encoded_event(event) for event in Workload(borg_rows(300)).events])
ROWS = 10


class Store:
    """A store that takes every write. rows: what it holds."""

    def __init__(self) -> None:
        self.rows = ModelRows()

    def exchange(self, writes: Sequence[Extension], partitions: Iterable[int]) -> dict[int, bytes] | None:
        """See `ReadModelStore`."""
        self.rows.write(writes)
        return {partition: self.rows.mark(partition) for partition in partitions}

    def held(self) -> dict[str, LatestEntry]:
        """The last word on each job."""
        rows = self.rows.held.get(0, (b"", {}))[1]
        return {job.decode(): row[1] for job, text in rows.items() if (row := read_row(text)) is not None}

    def close(self) -> None:
        """See `ReadModelStore`."""


@pytest.mark.parametrize("part", [0, 0.5, 1])
def test_job_table_seeding_streams_jobs_before_reading_the_log(part: float) -> None:
    store = Store()
    view = LogView(GENESIS, 0, HOME)
    offset = int(len(LOG) * part)
    taken = 0
    known: dict[str, LatestEntry] = {}
    for record in LOG[:offset]:
        known |= {job: word for job, word in map(latest_entry_of, view.read(record)) if word is not None}

    def words() -> Iterator[tuple[str, LatestEntry]]:
        nonlocal taken
        for taken, row in enumerate(known.items(), 1):
            assert taken <= len(store.held()) + 3 * ROWS
            yield row

    origin = ReadModelStart(view.tip, offset, words())
    options = ReadModelOptions(rows=ROWS, queue=2, look_s=0)
    log = MemoryLog(LOG)
    writer = ReadModelWriter(
        {0: LogView(GENESIS, 0, HOME)}, log, store, SystemClock(), "b", options, lambda partition, at: origin
    )
    while writer.behind():
        writer.step()
        assert taken == len(known) or not log.polled, "the log was read before all was written that stands before it"
    last = dict(known)
    for record in LOG[offset:]:
        last |= {job: word for job, word in map(latest_entry_of, view.read(record)) if word is not None}
    assert store.held() == last
    assert taken == len(known)
