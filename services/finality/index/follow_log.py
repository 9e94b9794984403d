"""Keeps the index up to date with a site's certified log.

Each step reads some records and writes their changes together with the log position. An existing index resumes from its
stored position. A partition is indexed again from the start if the log no longer holds that position, or ends before
it. If retention has deleted the start of the log, the jobs from that part come from the state machine's saved state.
A new index also starts from that state if the log is older than the index's own retention, and skips the older part.

Writing is delayed only during a backlog or a burst of open runs.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cache, partial
from hashlib import sha256
from itertools import islice
from pathlib import Path
from typing import Protocol

from finality.clock import show_moment
from finality.core.interfaces import RecordReader
from finality.core.log.read_entries import CertifiedEntry, LogStart, LogView
from finality.core.progress import Work
from finality.core.results.checkpoint import Checkpoint, decode_checkpoint, encode_checkpoint
from finality.core.results.rows_from_state import entries_of_state
from finality.core.results.success_rate import Achieved
from finality.core.series_aliases import Aliases
from finality.index.backfill import Backfill
from finality.index.contract_version_cache import SplitLabels
from finality.index.entry_blocks import Blocks
from finality.index.horizon import horizon_of
from finality.index.pending_changes import Batch, PendingPartition, batch_of
from finality.index.tables import open_tables
from finality.index.write_index import Change, Ended, IndexWriter, Mark, remembered
from finality.kafka.client.read_to_end import describe, end_offsets
from finality.kafka.load_state import Verified
from finality.kafka.log_start import last_state
from finality.runtime.alias_follower import AliasFollower
from finality.runtime.read_batching import BEAT_S, gathering
from finality.runtime.service_log import SERVICE_LOG
from finality.site.input_ticks import is_log_time_held
from finality.site.jobs import details_of
from finality.site.log_reader import LogReader, open_log, saved_state, start_at, view_of
from finality.site.open_site import OpenSite

_RECORDS = 200  # These are fetched at once. A block has up to thousands of entries.
_ENTRIES = 8_000  # A read ends with the block that reaches this number.
_BACKLOG_ENTRIES = 1_000  # With fewer unread entries, the index is not behind.
_ROWS = 5_000  # jobs from the saved state in one write
_TIMERS_S = 5.0
_PAUSE_S = 30.0
_IN_TRANSIT_NS = 5 * 10**9  # An ending that was sent in time gets this long to be certified.
_MIN_ENTRIES = 100  # A partition with fewer entries never waits.
_PARTITION_ENTRIES = 8_000  # A partition with this many is written, and so many end a transaction.
_MAX_ENTRIES = 64_000  # of all partitions
_MAX_BYTES = 100_000_000
_MAX_WAIT_S = 30.0
_BURST_ENTRIES = 500  # One read that returns this many entries starts or continues a burst.
_BURST_S = 3.0  # When a backlog ends, its outcomes follow with the next ticks.


class Tell(Protocol):
    """A callback for the changes that have just been written. `numbers` has the last entry read in each partition."""

    def __call__(self, changes: Sequence[Change], numbers: Mapping[int, int]) -> None: ...


Other = Callable[[int, CertifiedEntry], None]


class Destination(Protocol):
    """The part of `IndexWriter` that a follower uses."""

    rows: int

    def write(
        self, changes: list[Change], marks: Mapping[int, Mark], ended: Mapping[Ended, Achieved], /, *, blocks: Blocks
    ) -> None:
        """Write the changes and the log positions in one transaction. Raises `NotYet` if the call must be repeated."""

    def open_misses(self) -> list[str]:
        """Return the keys of the open runs that have been misses."""

    def mark_overdue(self, partitions: Collection[int], now_ns: int) -> None:
        """Mark as overdue the open attempts of these partitions whose timers have expired."""

    def prune(self, retention_ms: int, now_ms: int, limit: int) -> int:
        """Delete up to `limit` finished jobs that are older than the retention, and return their number."""

    def close(self) -> None:
        """Release the database connection."""


class NotYet(Exception):
    """The separate writer process has not stored a batch yet, so the write must be retried."""


class _Renames:
    """Gives a site's aliases to an index writer whenever they change."""

    def __init__(self, site: OpenSite, writer: IndexWriter) -> None:
        self._follower = AliasFollower(site)
        self._writer = writer
        self._applied: Aliases | None = None

    def follow(self) -> None:
        aliases = self._follower.read()
        if aliases is not None and aliases is not self._applied:
            self._writer.set_aliases(aliases)
            self._applied = aliases

    def close(self) -> None:
        self._follower.close()


class LogFollower:
    """Reads the certified log and writes its entries to the index.

    `views` must be at the position from which `log` is read. `other` receives, with their partition, the entries that
    do not describe a job's state. `backfills` are finished before anything newer is read. `indexed_records` is the
    number of log records that the last step has written.
    """

    def __init__(
        self,
        writer: Destination,
        views: Mapping[int, LogView],
        log: RecordReader,
        tell: Tell,
        other: Other = lambda partition, entry: None,
        backfills: Iterable[Backfill] = (),
        renames: _Renames | None = None,
    ) -> None:
        self._renames = renames
        self._backfills = list(backfills)
        self._writer = writer
        self._log = LogReader(views, log)
        self._tell = tell
        self._other = other
        self._schedule = WriteSchedule(writer.open_misses())
        self._unwritten: Batch | None = None
        self._read_records = 0
        self.indexed_records = 0
        self._moves = 0  # the steps that have read or written something
        self._numbers = {partition: view.tip.index for partition, view in views.items()}
        self._block_entries = 0.0
        self._timers_at_s = 0.0
        self._awaiting_timers: set[int] = set()

    def step(self, timeout_s: float = BEAT_S) -> int:
        """Read a batch, write it and notify the callback.

        Returns the number of log records that were written or, if there are none, that were read. Raises as
        `RecordReader.poll` does, and can be retried.
        """
        self.indexed_records = 0
        if self._renames is not None:
            self._renames.follow()
        if self._backfills:
            self.indexed_records = self._backfills[0].step()
            self._moves += bool(self.indexed_records)
            self._backfills = [row for row in self._backfills if not row.is_done]
            return self.indexed_records
        # Writing can need Kafka for a contract's labels, so the batch is kept until it has succeeded.
        count, changes, marks, ended, blocks = self.read(timeout_s)
        try:
            self._writer.write(changes, marks, ended, blocks=blocks)
        except NotYet:
            return 0
        self._unwritten = None
        self.indexed_records = count
        self._moves += bool(count or self._read_records)
        if marks:
            self._numbers |= {partition: mark.number for partition, mark in marks.items()}
            last = {change.run.job: change for change in changes if not change.request}
            self._tell(
                [change for change in changes if last.get(change.run.job) is change],
                {partition: mark.number for partition, mark in marks.items()},
            )
        return count or self._read_records

    def read(self, timeout_s: float = BEAT_S) -> Batch:
        """Read the next batch without writing it, so that a caller can see the lag before the slower write in
        `step`.
        """
        if self._unwritten is None:
            if not self._schedule.has_due:
                self._read(timeout_s)
            self._unwritten = self._schedule.next_batch()
        return self._unwritten

    def _read(self, timeout_s: float) -> None:
        count = 0
        total = 0
        for record, entries, tip in self._log.poll(_RECORDS, timeout_s):
            count += 1
            total += len(entries)
            mark = Mark(encode_checkpoint(Checkpoint("", record.offset + 1, tip)), record.timestamp, tip.index)
            self._schedule.add(record.partition, entries, mark, self._other, time.monotonic())
            if total >= _ENTRIES:
                break
        self._read_records = count
        self._block_entries = total / max(count, 1)
        self._schedule.decide(total, self._is_behind, timeout_s > 0, time.monotonic())

    def _is_behind(self, partition: int) -> bool:
        unread_entries = (self._log.lag() or 0) * self._block_entries
        return unread_entries >= _BACKLOG_ENTRIES and self._log.has_unread(partition)

    @property
    def is_holding(self) -> bool:
        """Whether some entries have been read that the next write will not cover."""
        return bool(self._schedule.records)

    @property
    def is_backfilling(self) -> bool:
        """Whether the index is still reading the log before the saved state that it started from."""
        return bool(self._backfills)

    @property
    def backfill_records(self) -> int:
        """The number of log records before the saved state that are still to be indexed."""
        return sum(backfill.records_left for backfill in self._backfills)

    def fire_timers(self, monotonic_s: float, now_ns: int) -> None:
        """Mark overdue attempts every few seconds. After an interruption, their endings get time to arrive first.

        A partition with a backlog or with unwritten entries may hold such an ending, so only its own timers wait.
        """
        is_interrupted = not self._timers_at_s or monotonic_s - min(self._timers_at_s, self.heard_s()) > _PAUSE_S
        if is_interrupted:
            self._timers_at_s = monotonic_s + _PAUSE_S
            self._awaiting_timers = set()
        elif monotonic_s >= self._timers_at_s:
            self._timers_at_s = monotonic_s + _TIMERS_S
            self._awaiting_timers = set(self._numbers)
        if ready := {partition for partition in self._awaiting_timers if self._is_current(partition)}:
            self._writer.mark_overdue(ready, now_ns - _IN_TRANSIT_NS)
            self._awaiting_timers -= ready

    def _is_current(self, partition: int) -> bool:
        is_unwritten = self._unwritten is not None and partition in self._unwritten.marks
        if self._backfills or is_unwritten or self._schedule.holds(partition) or (lag := self._log.lag()) is None:
            return False
        return lag <= _RECORDS or not self._log.has_unread(partition)

    def prune(self, retention_ms: int, now_ms: int) -> bool:
        """Delete some finished jobs that are older than the retention. Returns whether more may be left."""
        return self._writer.prune(retention_ms, now_ms, _ROWS) == _ROWS

    @property
    def rows(self) -> int:
        """The number of rows written since the follower started."""
        return self._writer.rows

    def numbers(self) -> dict[int, int]:
        """The newest entry that the index holds, by partition."""
        return dict(self._numbers)

    def epoch(self) -> int:
        """Return the epoch that all partitions have reached."""
        return min((view.tip.epoch for view in self._log.views.values()), default=1)

    def leads(self) -> bool:
        """Whether the log's own site is the active site, according to the log."""
        return all(view.tip.active == view.home for view in self._log.views.values())

    def behind(self) -> int:
        """Return the number of log records that are not indexed yet, or -1 if the end offsets are unknown."""
        lag = None if self._backfills else self._log.lag()
        return -1 if lag is None else lag + self._schedule.records + (self._unwritten.records if self._unwritten else 0)

    def entries_behind(self) -> float:
        """Estimate the number of entries that are not indexed yet, from the size of the last blocks."""
        return max(self.behind() - self._schedule.records, 0) * self._block_entries + self._schedule.entries

    def work(self, waits_for: str = "") -> list[Work]:
        """Return the progress of reading and writing for the watchdog. `waits_for` names another writer, if any."""
        is_due = self._unwritten is not None or self.is_holding or self.is_backfilling
        writing = [Work("writing the job index", self._moves, waits_for)] if is_due else []
        return [*writing, *self._log.work()]

    def heard_s(self) -> float:
        """Return when the end offsets were last fetched, in monotonic seconds, or 0 before the first fetch."""
        return self._log.ends_fetched_at() / 1e9

    def close(self) -> None:
        """Close the log reader and the index writer."""
        if self._renames is not None:
            self._renames.close()
        self._log.close()
        self._writer.close()


def history_id(site: OpenSite) -> str:
    """Return an ID of the certified history, which is the same at every site that holds it."""
    return sha256(site.genesis_value).hexdigest()[:16]


def log_identity(site: OpenSite) -> str:
    """Identifies the log that an index file follows."""
    history = f"{site.genesis.nonce} {site.home.site} {site.home.generation} {site.names.topic('log')}"
    return history + " " + describe(site.kafka, site.names.topic("log"))[0]  # A replaced cluster has other offsets.


def follow_site(
    site: OpenSite,
    path: Path,
    tell: Tell,
    other: Other = lambda partition, entry: None,
    retention_ms: int | None = None,
) -> LogFollower:
    """Create a follower of a site's log that resumes from the position in the index file.

    Raises `UsageError` or `DependencyError`.
    """
    writer = IndexWriter(open_tables(path, log_identity(site)), SplitLabels(site), partial(is_log_time_held, site))
    try:
        return follow_partitions(site, writer, range(site.genesis.partitions), tell, other, retention_ms)
    except BaseException:
        writer.close()
        raise


def follow_partitions(
    site: OpenSite,
    writer: IndexWriter,
    partitions: Sequence[int],
    tell: Tell,
    other: Other,
    retention_ms: int | None = None,
) -> LogFollower:
    """Create a follower of some partitions that resumes from the position in the writer's index.

    A partition without a position is read no further back than `retention_ms`.
    """
    horizon = cache(partial(horizon_of, site, retention_ms=retention_ms))
    known = writer.marks()
    ends = end_offsets(site.kafka, site.names.topic("log"), partitions)
    starts: dict[int, LogStart | None] = {}
    for partition in partitions:
        mark = decode_checkpoint(known.get(partition, b""), view_of(site, partition).tip.stream)
        is_kept = mark is not None and (mark.offset <= ends[partition] or site.is_mirrored)
        saved = saved_state(site, partition, mark.offset if mark is not None and is_kept else 0)
        if saved is not None and is_kept:
            text = f"partition {partition}: the job index is older than the retained log, so it is being rebuilt"
            SERVICE_LOG.event("index_outdated", text, "warning")
        if saved is None and not is_kept and horizon(partition) is not None:
            saved = last_state(site.kafka, site.names, site.genesis_value, site.home, partition, needed=False)
        if saved is not None or not is_kept:
            writer.forget(partition)
            mark = None if saved is None else _start_from(site, writer, partition, saved, bool(horizon(partition)))
        writer.restore_verdicts(partition)
        starts[partition] = start_at(mark)
    backfills = [
        Backfill(site, writer, partition, place, partial(_report_head, partition), horizon(partition))
        for partition, text in writer.backfills().items()
        if partition in starts and (place := decode_checkpoint(text, view_of(site, partition).tip.stream)) is not None
    ]
    renames = _Renames(site, writer) if 0 in partitions else None  # A shared index has several writers.
    views, log = read_from(site, starts)
    try:
        return LogFollower(writer, views, log, tell, other, backfills, renames)
    except BaseException:
        log.close()
        raise


def read_from(site: OpenSite, starts: Mapping[int, LogStart | None]) -> tuple[dict[int, LogView], RecordReader]:
    """Open the validators and the batching Kafka reader with which the index follows the log from `starts`."""
    views, log = open_log(site, starts)
    return views, gathering(log, BEAT_S)


def _start_from(site: OpenSite, writer: IndexWriter, partition: int, saved: Verified, only_open: bool) -> Checkpoint:
    """Index the jobs of a saved state. The position comes last, so an interrupted attempt is repeated.

    `only_open` is for a log that has the outcomes of all finished jobs that the index keeps.
    """
    mark = Checkpoint("", saved.block.offset, saved.block.before)
    earliest = (time.time_ns() - int(site.genesis.parameters.memory)) // 10**6
    changes = (
        remembered(job, word, partition, details_of(saved.state, job), earliest)
        for job, word in entries_of_state(saved.state, saved.marker.index)
        if not (only_open and word.outcome)
    )
    for some in _parts(changes):
        writer.write(some, {})
    text = encode_checkpoint(mark)
    writer.write((), {partition: Mark(text, 0, mark.tip.index)}, backfills={partition: text})
    return mark


def _report_head(partition: int, oldest_ms: int) -> None:
    since = f"before {show_moment(oldest_ms * 10**6)}" if oldest_ms > 0 else "before the saved state"
    text = (
        f"partition {partition}: the certified log from {since} has expired; of the jobs from that time, the index has "
        "only those in the saved state, without history or proof"
    )
    SERVICE_LOG.event("index_incomplete", text)


def _parts(changes: Iterable[Change]) -> Iterable[list[Change]]:
    rows = iter(changes)
    while some := list(islice(rows, _ROWS)):
        yield some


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

    def holds(self, partition: int) -> bool:
        """Whether a partition has records that no batch has covered yet."""
        return partition in self._pending or any(pending.partition == partition for pending in self._due)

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
