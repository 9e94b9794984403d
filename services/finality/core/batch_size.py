"""Sizes the batches that a worker loop reads, so that no step takes long."""

from __future__ import annotations

from collections.abc import Sequence

from finality.core.records import Record

_BYTES = 300_000  # some two thousand events, which take 20 to 50 ms
_MAX_NS = 500_000_000  # A voter that is busy for five seconds loses its lease.
_FIRST = 20
_LEAST = 4


class Portion:
    """An adaptive batch size in records, based on the size of recent records. `most` is the upper limit.

    A record may contain one event or a pack of hundreds. The count grows only while batches are full, because a few
    small ticks do not predict the size of the records that come next.
    """

    __slots__ = ("count", "least", "most")

    def __init__(self, most: int, least: int = _LEAST) -> None:
        self.most = most
        self.least = least
        self.count = min(_FIRST, most)

    def limit_time(self, records: int, took_ns: int) -> None:
        """Read fewer records next time if processing this many took too long. Some events cost a hundred others."""
        if took_ns > _MAX_NS:
            self.count = max(1, min(self.count, records * _MAX_NS // took_ns))

    def learn(self, records: Sequence[Record]) -> None:
        """Adjust `count` to the size of the batch that was just read."""
        if records:
            size = sum([len(record.value or b"") for record in records])
            fit = max(self.least, _BYTES * len(records) // max(size, 1))
            self.count = min(self.most, fit, max(_FIRST, 4 * len(records)))
