"""Reads a site's certified log: one `LogView` for each partition, and the position from which it continues.

`LogReader` follows several partitions as they grow. `PartitionScan` reads one partition up to its current end. Workers
and `verify/` have their own loops, because they do more than read accepted entries.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from finality.core.interfaces import RecordReader, unread_of
from finality.core.log.accept_blocks import LogTip
from finality.core.log.read_entries import CertifiedEntry, LogStart, LogView
from finality.core.progress import Work
from finality.core.records import Record
from finality.core.results.checkpoint import Checkpoint
from finality.kafka.client.read_to_end import read_to_end, start_offsets
from finality.kafka.client.reader import KafkaReader
from finality.kafka.load_state import Verified
from finality.kafka.log_start import last_state
from finality.site.open_site import OpenSite


class LogRecord(NamedTuple):
    """A record of the certified log, the entries that it certifies (often none), and the hash-chain position
    after it.
    """

    record: Record
    entries: list[CertifiedEntry]
    tip: LogTip


def start_at(checkpoint: Checkpoint | None) -> LogStart | None:
    """Return the position of a checkpoint. In this module, None means the start of a partition."""
    return None if checkpoint is None else LogStart(checkpoint.tip, checkpoint.offset)


def saved_state(site: OpenSite, partition: int, offset: int = 0) -> Verified | None:
    """The saved state if the log no longer holds an offset, and None while it does. Raises as `last_state` does."""
    if site.is_mirrored or start_offsets(site.kafka, site.names.topic("log"), (partition,))[partition] <= offset:
        return None
    return last_state(site.kafka, site.names, site.genesis_value, site.home, partition, needed=True)


def view_of(site: OpenSite, partition: int, start: LogStart | None = None) -> LogView:
    """Return a reader that validates one partition's records and yields their certified entries, beginning at
    `start`.
    """
    return LogView(site.genesis_value, partition, site.home, start)


def certify(views: Mapping[int, LogView], records: Iterable[Record]) -> Iterator[LogRecord]:
    """Validate each log record with its partition's `LogView`, and yield it with its certified entries.

    A `LogView` advances only as the result is consumed.
    """
    for record in records:
        view = views[record.partition]
        yield LogRecord(record, view.read(record), view.tip)


def open_log(site: OpenSite, starts: Mapping[int, LogStart | None]) -> tuple[dict[int, LogView], KafkaReader]:
    """Open a validator for each partition of the certified log and one Kafka reader, all positioned at `starts`."""
    views = {partition: view_of(site, partition, start) for partition, start in starts.items()}
    offsets = {partition: _first_offset(start) for partition, start in starts.items()}
    records = site.reader("log", dict(offsets))
    for partition, offset in offsets.items():
        records.seek(partition, offset)  # the reader of a mirrored log ignores the offsets that it is opened with
    return views, records


class LogReader:
    """Follows several partitions of the certified log as they grow, and validates each record.

    The validators in `views` and the reader `records` must be at the same position.
    """

    def __init__(self, views: Mapping[int, LogView], records: RecordReader) -> None:
        self.views = dict(views)
        self._records = records
        self._fetched: deque[Record] = deque()

    def poll(self, limit: int, timeout_s: float) -> Iterator[LogRecord]:
        """Up to `limit` new records. The next call continues with those that the caller does not consume.

        Raises as `RecordReader.poll` does, and can be retried.
        """
        if not self._fetched:
            self._fetched.extend(self._records.poll(limit, timeout_s))
        return certify(self.views, (self._fetched.popleft() for _ in range(len(self._fetched))))

    def lag(self) -> int | None:
        """The number of unread records, or None until the end of every partition is known."""
        counts = [unread_of(self._records, partition) for partition in self.views]
        return None if None in counts else len(self._fetched) + sum(count or 0 for count in counts)

    def has_unread(self, partition: int) -> bool:
        """Whether a partition is known to have more records."""
        fetched = (record.partition for record in self._fetched)
        return bool(unread_of(self._records, partition)) or partition in fetched

    def ends_fetched_at(self) -> int:
        """When the oldest of the known end offsets was fetched, in monotonic ns; 0 until all are known."""
        ends = [self._records.end(partition) for partition in self.views]
        return min((end.fetched_at if end is not None else 0 for end in ends), default=0)

    def work(self) -> list[Work]:
        """Return the progress in each partition for the watchdog, if the reader measures it."""
        found: list[Work] = getattr(self._records, "work", list)()
        return found

    def close(self) -> None:
        """Close the connection."""
        self._records.close()


class PartitionScan:
    """Reads one partition of the certified log up to its current end, and continues from there at the next call.

    With `raw`, it uses the topic's own offsets even at a site that an external mirror feeds.
    """

    def __init__(self, site: OpenSite, partition: int, start: LogStart | None = None, *, raw: bool = False) -> None:
        self._site = site
        self._partition = partition
        self._raw = raw
        self._view = view_of(site, partition, start)
        self._offset = _first_offset(start)

    def entries(self) -> Iterator[CertifiedEntry]:
        """The entries from the last record that was read to the current end, in index order."""
        site = self._site
        if self._raw:
            records = read_to_end(site.kafka, site.names.topic("log"), self._partition, self._offset)
        else:
            records = site.records("log", self._partition, self._offset)
        for record in records:
            self._offset = record.offset + 1
            yield from self._view.read(record)

    @property
    def position(self) -> LogStart:
        """Where another reader can continue after a complete pass."""
        return LogStart(self._view.tip, self._offset)


def _first_offset(start: LogStart | None) -> int:
    return 0 if start is None else start.first
