"""Reads job entries for the alert outbox from its stored cursors, after checking each cursor against the log.

The job index is the local copy of the log. It has the latest entry of each job, and each miss that a later entry undid.
Cursors are replicated in the notes topic, so after a failover or a restore they can point into a history that this log
does not have. Reading then resumes before the point where the two can have diverged.
"""

from __future__ import annotations

from collections.abc import Collection

from msgspec.structs import replace

from finality.features.alerts.checkpoints import Mark, position_of
from finality.features.alerts.rules.fair_tenant_reads import LookAhead
from finality.features.alerts.service import Alerting
from finality.index.read_index import IndexReader, Row
from finality.index.tables import changed_ms
from finality.runtime.tasks import STEP_BUDGET_NS

__all__ = ["LogCursor"]

_SKEW_MS = 300_000  # The clocks of two sites may differ by this much.
_AT_ONCE = 1_000
_AT_LEAST = 50
_MAX_RETRIES = 100


class LogCursor:
    """Reads job entries for the outbox. A partition without a cursor starts at its end."""

    def __init__(self, jobs: IndexReader, alerting: Alerting, partitions: int) -> None:
        self._jobs, self._alerting = jobs, alerting
        self._resumed, self._after = alerting.cursors(), dict[int, int]()
        newest = jobs.newest()
        with jobs.journal() as journal:
            for partition in range(partitions):
                index, epoch = newest.get(partition, (0, 0))
                if (mark := self._resumed.get(partition)) is None:
                    mark = self._resumed[partition] = Mark(position_of(epoch, index))
                    alerting.start_cursor(partition, mark)
                self._after[partition] = mark.index
                if not mark.chain or journal.chain(partition, mark.index) != mark.chain:
                    first = journal.first_after(partition, mark.epoch, mark.at and mark.at - _SKEW_MS)
                    self._after[partition] = min(mark.index, index if first is None else first - 1)
        self._marks = dict(self._resumed)
        self._batch = _AT_ONCE
        self._read_at = 0
        self._ahead = {partition: LookAhead(partition) for partition in range(partitions)}
        self._batch_ends: dict[int, int] = {}  # the last entry of each partition that was read in log order
        self.retries = {job: partition for partition, mark in self._marks.items() for job in mark.retries}

    def read(self) -> list[Row]:
        """Return the next batch of entries.

        Each partition and tenant gets a share, so that a burst does not delay others.
        """
        self._read_at = self._alerting.now()
        limit = max(1, self._batch // max(1, len(self._after)))
        rows: list[Row] = []
        with self._jobs.journal() as journal:
            for partition, index in self._after.items():
                batch = journal.after(partition, index, limit)
                self._batch_ends[partition] = batch[-1].number if batch else index
                rows += batch
                if len(batch) == limit:
                    rows += self._ahead[partition].read(journal, index, batch)
        return rows

    def is_new(self, row: Row) -> bool:
        """Whether an entry may still need processing. It is false only if the entry was certainly processed before."""
        mark = self._resumed[row.partition]
        is_recent = 0 < mark.at <= changed_ms(row.place) + _SKEW_MS
        is_unread = row.number > self._after[row.partition] and not self._ahead[row.partition].is_processed(row.number)
        return is_unread and (row.number > mark.index or (row.epoch or 0) > mark.epoch or is_recent)

    def passed(self, rows: Collection[Row]) -> None:
        """Advance the cursors past these entries. The outbox has processed all but those of the jobs in `retries`."""
        if rows:  # Delivery waits while a batch is processed, so the next one should fit into a step's time budget.
            took_ns = max(1, (self._alerting.now() - self._read_at) * 10**6)
            self._batch = max(_AT_LEAST, min(_AT_ONCE, len(rows) * STEP_BUDGET_NS // took_ns))
        last_in_order: dict[int, Row] = {}
        for row in rows:
            if row.number > self._batch_ends[row.partition]:
                self._ahead[row.partition].mark_processed(row.number)
            else:
                last_in_order[row.partition] = row
        for partition, row in last_in_order.items():
            self._ahead[partition].advance(row.number)
            if self.is_new(row):
                position = position_of(row.epoch or self._marks[partition].epoch, row.number)
                self._marks[partition] = Mark(position, (row.chain or b"").hex(), changed_ms(row.place))
            self._after[partition] = row.number
        for partition in self._after:
            retries = [job for job, own in self.retries.items() if own == partition][:_MAX_RETRIES]
            mark = replace(self._marks[partition], retries=tuple(retries))
            self._alerting.move_cursor(partition, mark)
