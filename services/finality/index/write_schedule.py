"""Decides when the entries that the index has read are written. Only a backlog or a burst of open runs is delayed."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from finality.core.log.read_entries import CertifiedEntry
from finality.index.changes_from_entries import Mark
from finality.index.pending_changes import Batch, PendingPartition, batch_of

__all__ = ["WriteSchedule"]

_MIN_ENTRIES = 100  # A partition with fewer entries never waits.
_PARTITION_ENTRIES = 8_000  # A partition with this many is written, and so many end a transaction.
_MAX_ENTRIES = 64_000  # of all partitions
_MAX_BYTES = 100_000_000
_MAX_WAIT_S = 30.0
_BURST_ENTRIES = 500  # One read that returns this many entries starts or continues a burst.
_BURST_S = 3.0  # When a backlog ends, its outcomes follow with the next ticks.


class WriteSchedule:
    """The unwritten entries of all partitions. Times are monotonic seconds.

    `open_misses` are the keys of the open runs that the index has as misses.
    """

    def __init__(self, open_misses: Iterable[str]) -> None:
        self._open_misses = set(open_misses)
        self._pending: dict[int, PendingPartition] = {}
        self._due: list[PendingPartition] = []
        self._burst_until_s = 0.0

    @property
    def has_due(self) -> bool:
        """Whether `next_batch` has anything to return."""
        return bool(self._due)

    @property
    def records(self) -> int:
        """The number of records that no batch has covered yet."""
        return sum(pending.records for pending in (*self._pending.values(), *self._due))

    @property
    def entries(self) -> int:
        """The number of log entries that are held in memory and not yet written."""
        return sum(map(len, (*self._pending.values(), *self._due)))

    def add(
        self,
        partition: int,
        entries: Sequence[CertifiedEntry],
        mark: Mark,
        other: Callable[[int, CertifiedEntry], None],
        now_s: float,
    ) -> None:
        """Add the next record of a partition. Call it only while no partition is due."""
        if partition not in self._pending:
            self._pending[partition] = PendingPartition(partition, now_s, self._open_misses)
        self._pending[partition].add(entries, mark, other)

    def decide(self, read_entries: int, is_behind: Callable[[int], bool], may_linger: bool, now_s: float) -> None:
        """Choose the partitions to write after a read.

        A partition waits while `is_behind` says that more of it can be read at once. With `may_linger`, one that holds
        only open runs also waits until a burst is over.
        """
        if read_entries >= _BURST_ENTRIES:
            self._burst_until_s = now_s + _BURST_S
        is_burst = may_linger and now_s < self._burst_until_s
        entries = 0
        size = 0
        for pending in sorted(self._pending.values(), key=len):
            is_worthwhile = _MIN_ENTRIES <= len(pending) < _PARTITION_ENTRIES and now_s < pending.since_s + _MAX_WAIT_S
            fits = entries + len(pending) <= _MAX_ENTRIES and size + pending.size <= _MAX_BYTES
            if is_worthwhile and fits and ((is_burst and not pending.is_urgent) or is_behind(pending.partition)):
                entries += len(pending)
                size += pending.size
            else:
                self._due.append(self._pending.pop(pending.partition))

    def next_batch(self) -> Batch:
        """Remove some of the due partitions, the smallest first, and return them as a batch."""
        taken = self._due[:1]
        for pending in self._due[1:]:
            if sum(map(len, taken)) + len(pending) > _PARTITION_ENTRIES:
                break
            taken.append(pending)
        del self._due[: len(taken)]
        return batch_of(taken)
