"""Reads the certified entries that alerting has not processed, in a time that does not depend on the log's length."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping

from finality.clock import NS_PER_MS
from finality.core.log.read_entries import CertifiedEntry, LogStart
from finality.features.alerts.checkpoints import Mark, position_of
from finality.index.partial_entry_decoder import decode_head
from finality.index.run_merging import decode_run
from finality.index.runs import LATEST
from finality.kafka.load_state import saved_block
from finality.kafka.read_backwards import blocks_before
from finality.site.log_reader import LogReader, open_log
from finality.site.open_site import OpenSite

_RECORDS = 200  # These are fetched at once.
_ENTRIES = 10_000  # A read ends with the block that reaches this number.

_Blocks = Iterator[list[CertifiedEntry]]


class UnreadEntries:
    """Follows the log from its last saved state, and reads backwards from there to `cursors` whenever it has time.

    `processed_ns` is when the newest entry before the cursors was certified.

    A partition without a cursor is not read. After any error, close this object and create another.
    """

    def __init__(self, site: OpenSite, cursors: Mapping[int, Mark]) -> None:
        self.cursors = cursors
        self.processed_ns = max((mark.at for mark in cursors.values()), default=0) * NS_PER_MS
        self._reached_ns: dict[int, int] = {}  # how far back each partition of `_earlier` has been read
        self._earlier = deque[tuple[int, _Blocks]]()
        starts = {partition: _saved_start(site, partition) for partition in cursors}
        for partition, start in starts.items():
            if start is not None and position_of(start.tip.epoch, start.tip.index) > cursors[partition].number:
                blocks = blocks_before(site.kafka, site.names.topic("log"), partition, start.offset, start.tip)
                self._earlier.append((partition, blocks))
        self._log = LogReader(*open_log(site, starts))

    @property
    def leads(self) -> bool:
        """Whether the log names its own site as the active one."""
        return all(view.tip.active == view.home for view in self._log.views.values())

    @property
    def read_since_ns(self) -> int:
        """The time after which `read` has returned the unread entries of all partitions, or `LATEST` if it lags."""
        if self._log.lag() != 0:
            return LATEST
        return max((self._reached_ns.get(partition, LATEST) for partition, _ in self._earlier), default=0)

    def read(self) -> list[tuple[int, list[CertifiedEntry]]]:
        """Return some blocks, each as its partition and its unread entries. New blocks come before earlier ones."""
        blocks = []
        count = 0
        for record, entries, _ in self._log.poll(_RECORDS, 0.0):
            blocks.append((record.partition, self._unread(record.partition, entries)))
            count += len(entries)
            if count >= _ENTRIES:
                break
        while self._earlier and count < _ENTRIES and len(blocks) < _RECORDS:
            partition, earlier = self._earlier.popleft()
            entries = next(earlier, [])
            unread = self._unread(partition, entries)
            if entries and len(unread) == len(entries):
                self._earlier.append((partition, earlier))
                if time_ns := _first_outcome_ns(entries):
                    self._reached_ns[partition] = time_ns
            blocks.append((partition, unread))
            count += len(entries)
        return blocks

    def close(self) -> None:
        """Close the connection."""
        self._log.close()

    def _unread(self, partition: int, entries: list[CertifiedEntry]) -> list[CertifiedEntry]:
        cursor = self.cursors[partition].number
        return [entry for entry in entries if position_of(entry.epoch, entry.number) > cursor]


def _first_outcome_ns(entries: list[CertifiedEntry]) -> int:
    """Return the time of the first outcome among these entries, or 0."""
    outcomes = (one.entry for one in entries if decode_head(one.entry).kind == "outcome")
    return next((decode_run(entry).time_ns for entry in outcomes), 0)


def _saved_start(site: OpenSite, partition: int) -> LogStart | None:
    """Return the position before the block that certified the last saved state, or None for the start of the log."""
    if site.is_mirrored:  # A mirrored log has other offsets than its saved state names.
        return None
    block = saved_block(site.kafka, site.names, site.genesis_value, site.home, partition)
    return None if block is None else LogStart(block.before, block.offset)
