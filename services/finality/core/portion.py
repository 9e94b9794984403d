"""How many records a loop reads at once, so that no step takes long."""

from __future__ import annotations

from collections.abc import Sequence

from finality.core.records import Record

__all__ = ["Portion"]

_BYTES = 300_000  # some two thousand events, which take 20 to 50 ms
_FIRST, _LEAST = 20, 4


class Portion:
    """A record may hold one event or a pack of hundreds; the last ones tell. most: records, however small.

    The count grows only while it is used up: a few ticks say nothing of the backlog that may come next.
    """

    __slots__ = ("count", "least", "most")

    def __init__(self, most: int, least: int = _LEAST) -> None:
        self.most = most
        self.least = least
        self.count = min(_FIRST, most)

    def learn(self, records: Sequence[Record]) -> None:
        """Take note of what the last ones held."""
        if records:
            size = sum([len(record.value or b"") for record in records])
            fit = max(self.least, _BYTES * len(records) // max(size, 1))
            self.count = min(self.most, fit, max(_FIRST, 4 * len(records)))
