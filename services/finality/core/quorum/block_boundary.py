"""Computes where the next block may end. It works incrementally, because every exchange of votes needs the result."""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from itertools import islice
from operator import attrgetter

from finality.core.log.accept_blocks import MAX_BLOCK_BYTES, OwnEntry
from finality.core.log.check_block_entries import shares_block

__all__ = ["BlockEnd"]

_ROW_BYTES = 40  # JSON around an entry in a block
_HEAD_BYTES = 2_048  # a block's other fields, with voters
_AT_ONCE = 128  # Rows are measured in groups, which is several times faster than one by one.
_entry, _kind, _position = attrgetter("entry"), attrgetter("kind"), attrgetter("position")


class BlockEnd:
    """Tracks the highest entry index at which the next block of uncertified entries may end.

    A block ends before the input record that would take it over 900 kB, unless that record's entries alone are larger.
    It also ends at a control entry that cannot share its block.
    """

    __slots__ = ("_end", "_first", "_is_final", "_size")

    def __init__(self) -> None:
        self._begin(0)

    def _begin(self, first: int) -> None:
        self._first = first
        self._end = first - 1
        self._size = _HEAD_BYTES
        self._is_final = False

    def of(self, window: deque[OwnEntry], fold: int = 1) -> int:
        """Return the highest index at which the next block may end.

        `window` holds the uncertified entries and must not be empty, and `fold` is the block's fold version.
        """
        if window[0].number != self._first:
            self._begin(window[0].number)
        if not self._is_final:
            rest = islice(window, self._end + 1 - self._first, None)
            while not self._is_final and (rows := list(islice(rest, _AT_ONCE))):
                size = self._size + sum(map(len, map(_entry, rows))) + _ROW_BYTES * len(rows)
                if size > MAX_BLOCK_BYTES or "control" in map(_kind, rows):
                    self._end_among(rows, window, fold)
                else:
                    self._size, self._end = size, rows[-1].number
        return self._end

    def _end_among(self, rows: list[OwnEntry], window: deque[OwnEntry], fold: int) -> None:
        for row in rows:
            self._size += len(row.entry) + _ROW_BYTES
            if self._size > MAX_BLOCK_BYTES and self._end >= self._first:
                earlier = bisect_left(window, row.position, hi=row.number - self._first, key=_position)
                self._end = self._first + earlier - 1 if earlier else self._end
                self._is_final = True
                return
            self._end = row.number
            if row.kind == "control" and not shares_block(row.entry, fold):
                self._is_final = True
                return
