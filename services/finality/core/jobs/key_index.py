"""A compact hash index from job keys to page numbers. It needs about 20 bytes per key, where a dictionary needs 200.

Only a key's hash is stored, so about one lookup in ten thousand returns a page that does not contain the key. A page
that does contain it is always returned. The hash selects one of 512 open-addressing tables and the first slot to probe.
Each table is resized on its own, which avoids long pauses. Nothing is deleted: the rows of removed pages are dropped
when their table is rebuilt.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Sequence

__all__ = ["KeyIndex"]

_TABLES = 512  # A hash's top bits select the table. A row holds its low 32 bits below the page number.
_WHICH = _TABLES - 1
_HIGHEST = 64 - 9
_LOW = 2**32 - 1
_SMALLEST = 16  # rows of a table
_NONE = array("Q", [0])


class KeyIndex:
    """Maps keys to the pages that may contain them. Page numbers range from 1 to 2^32 - 1, and never decrease."""

    __slots__ = ("_free", "_tables")

    def __init__(self) -> None:
        self._tables = [_NONE] * _TABLES  # 0 = a free row
        self._free = [0] * _TABLES  # how many more rows each table takes

    def pages(self, key: object) -> Sequence[int]:
        """Return the pages that may contain a key, usually none or one."""
        code = hash(key)
        table = self._tables[code >> _HIGHEST & _WHICH]
        last = len(table) - 1
        at = code & last
        row = table[at]
        if not row:
            return ()
        code &= _LOW
        found = []
        while row:
            if row & _LOW == code:
                found.append(row >> 32)
            at = at + 1 & last
            row = table[at]
        return found

    def add(self, keys: Iterable[str], page: int, first: int) -> None:
        """Index the keys of a new page. `first` is the lowest page number that still exists."""
        tables = self._tables
        free = self._free
        high = page << 32
        for code in map(hash, keys):
            number = code >> _HIGHEST & _WHICH
            if not free[number]:
                self._renew(number, first)
            free[number] -= 1
            table = tables[number]
            last = len(table) - 1
            at = code & last
            while table[at]:
                at = at + 1 & last
            table[at] = high | code & _LOW

    def _renew(self, number: int, first: int) -> None:
        """Rebuild a half-full table without the rows of removed pages, so that it is at most a third full."""
        rows = [row for row in self._tables[number] if row >> 32 >= first]
        size = _SMALLEST
        while size < 3 * len(rows):
            size *= 2
        table = array("Q", bytes(8 * size))
        last = size - 1
        for row in rows:
            at = row & last
            while table[at]:
                at = at + 1 & last
            table[at] = row
        self._tables[number] = table
        self._free[number] = size // 2 - len(rows)
