"""Stores a log's chain hashes by position.

Each covers all earlier ones, so two logs can be compared by binary search.
"""

from __future__ import annotations

__all__ = ["Chain"]

_HASH = 32  # bytes


class Chain:
    """The chain hashes from position `first`, whose hash is given, to position `last`."""

    def __init__(self, first: int, value: bytes) -> None:
        self.first = self.last = first
        self._values = bytearray(value)

    def add(self, value: bytes) -> None:
        """Append the next hash."""
        self._values += value
        self.last += 1

    def at(self, place: int) -> bytes:
        """Return the hash at a position, or b"" if it is not known."""
        begin = (place - self.first) * _HASH
        return bytes(self._values[begin : begin + _HASH]) if begin >= 0 else b""

    def shared(self, other: Chain) -> int:
        """Return the last position at which both chains agree, or else the position before their overlap."""
        high = min(self.last, other.last)
        low = min(max(self.first, other.first) - 1, high)
        while low < high:
            middle = (low + high + 1) // 2
            if self.at(middle) == other.at(middle):
                low = middle
            else:
                high = middle - 1
        return low
