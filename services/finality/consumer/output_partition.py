"""Searches one partition of an output topic by index and epoch, without reading all of it.

Both numbers grow with the offset, so a bisection finds a record in a few reads.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property, partial
from typing import NamedTuple
from zlib import crc32

from finality.consumer.position import Takeover
from finality.core.errors import IntegrityFault
from finality.core.records import Record
from finality.core.results.output_headers import CONTINUES_AFTER, EPOCH, INDEX, MARK_TYPE, STANDBY
from finality.kafka.output_clients import OutputLookup

_SHORT = 256  # Reading this many offsets is quicker than another step of the bisection.


class Label(NamedTuple):
    """What the headers of the record at `offset` say about its place in the history."""

    offset: int
    number: int  # the entry's index
    epoch: int
    source: str = ""
    id: str = ""
    is_filler: bool = False
    is_standby: bool = False
    takeover: Takeover | None = None

    @property
    def chain(self) -> str:
        """The part of the entry's chain hash that its ID has, or ""."""
        return chain_in(self.id)

    def is_same_entry(self, other: Label) -> bool:
        """Whether two records certainly hold the same entry of the same history.

        One site certifies all entries of an epoch. An entry that a failover kept can have another epoch at each site,
        and is then recognized only if its ID has a hash.
        """
        is_same_epoch = self.epoch == other.epoch and self.takeover == other.takeover
        return self.id == other.id and (bool(self.chain) or is_same_epoch)


def chain_in(record_id: str) -> str:
    """Return the part of the chain hash with which a `ce_id` ends. Before fold version 6, it has none."""
    return "".join(record_id.split("-")[3:4])


def takeover_in(headers: Mapping[str, bytes], value: bytes | None) -> Takeover | None:
    """Return the takeover that a record announces, or None."""
    if CONTINUES_AFTER not in headers:
        return None
    return Takeover(int(headers[EPOCH]), int(headers[CONTINUES_AFTER]), crc32(value or b""))


def foreign_record(where: str, offset: int | None) -> IntegrityFault:
    """Return the error for a record that lacks the form of an output record."""
    return IntegrityFault(
        "FOREIGN_RECORD",
        f"{where}, offset {offset} was not written by a projector; revoke the other client's write permission",
    )


class OutputPartition:
    """The committed records that a partition held at one moment. `scan` yields the records at a range of offsets."""

    def __init__(
        self, site: str, topic: str, partition: int, offsets: range, scan: Callable[[range], Iterable[Record]]
    ) -> None:
        self.site = site
        self.topic = topic
        self.partition = partition
        self.offsets = offsets
        self._scan = scan
        self._next_at: dict[int, Label | None] = {}
        self._kept_offsets = range(0)
        self._kept: list[Label] = []  # the records at `_kept_offsets`

    def __str__(self) -> str:
        return f"topic {self.topic} at {self.site}, partition {self.partition}"

    @property
    def oldest(self) -> Label | None:
        """The first record, or None if there is none."""
        return self._first_from(self.offsets.start)

    @cached_property
    def newest(self) -> Label | None:
        """The last record, or None if there is none."""
        return self.last_before(self.offsets.stop)

    @property
    def seen_end(self) -> int:
        """The offset after `newest`. Unlike `offsets.stop`, it cannot lie beyond a record that a search has missed."""
        return self.offsets.start if self.newest is None else self.newest.offset + 1

    @property
    def is_whole(self) -> bool:
        """Whether it certainly begins with the history's first record. A site that joins later begins with a filler."""
        return self.offsets.start == 0 and not (self.oldest and self.oldest.is_filler)

    def labels_from(self, offset: int) -> Iterator[Label]:
        """Yield the records from an offset on. Any other search ends the iteration."""
        return self._labels(range(offset, self.offsets.stop))

    def last_before(self, offset: int) -> Label | None:
        """Return the last record before an offset. Transaction markers and aborted records take offsets too."""
        stop = min(offset, self.offsets.stop)
        reach = 4
        while stop > self.offsets.start:
            start = max(stop - reach, self.offsets.start)
            if found := list(self._labels(range(start, stop))):
                return found[-1]
            stop = start
            reach = min(4 * reach, 16 * _SHORT)
        return None

    def last_entry_before(self, offset: int) -> Label | None:
        """Return the last record before an offset that is no takeover filler."""
        label = self.last_before(offset)
        while label is not None and label.takeover is not None:
            label = self.last_before(label.offset)
        return label

    def first_where(self, is_later: Callable[[Label], bool]) -> Label | None:
        """Return the first record that meets a condition which all records after it also meet."""
        if self.newest is None or not is_later(self.newest):
            return None
        low = self.offsets.start
        high = self.newest.offset
        reach = _SHORT  # Most searches end near the newest record, so the first steps are small.
        while high - low > _SHORT:
            middle = max((low + high) // 2, high - reach)
            label = self._first_from(middle)
            if label is None or is_later(label):
                high = middle
                reach *= 8
            else:
                low = label.offset + 1
        return next(filter(is_later, self.labels_from(low)), None)

    def first_after(self, index: int) -> Label | None:
        """Return the first record with a greater index."""
        return self.first_where(lambda label: label.number > index)

    def has_filler(self, takeover: Takeover) -> bool:
        """Whether it announces this takeover."""
        following = self.first_after(takeover.continues_after)
        return following is not None and following.takeover == takeover

    def _first_from(self, offset: int) -> Label | None:
        if offset not in self._next_at:
            self._next_at[offset] = next(self.labels_from(offset), None)
        return self._next_at[offset]

    def _labels(self, offsets: range) -> Iterator[Label]:
        """Yield the records at these offsets. The searches for one position end in the same short range."""
        kept = self._kept_offsets
        if offsets.start < kept.start or offsets.stop > kept.stop:
            if len(offsets) > 2 * _SHORT:
                return self._read(offsets)
            self._kept = list(self._read(offsets))
            self._kept_offsets = offsets
        return (label for label in self._kept if label.offset in offsets)

    def _read(self, offsets: range) -> Iterator[Label]:
        for record in self._scan(offsets):
            headers = {name: content or b"" for name, content in record.headers}
            try:
                label = Label(
                    record.offset,
                    int(headers[INDEX]),
                    int(headers[EPOCH]),
                    headers["ce_source"].decode(),
                    headers["ce_id"].decode(),
                    headers["ce_type"] == MARK_TYPE,
                    STANDBY in headers,
                    takeover_in(headers, record.value),
                )
            except (KeyError, ValueError):
                raise foreign_record(str(self), record.offset) from None
            yield label


def open_partition(lookup: OutputLookup, site: str, topic: str, partition: int, offsets: range) -> OutputPartition:
    """Open a partition in Kafka, whose `offsets` the caller has looked up."""
    return OutputPartition(site, topic, partition, offsets, partial(lookup.scan, topic, partition))
