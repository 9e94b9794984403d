"""Sorts millions of rows in little memory, by compressing sorted runs of some ten thousand rows and merging them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from heapq import merge
from typing import Generic, TypeVar

from finality.core.jobs.row_compression import Packing

__all__ = ["MANY", "SortedRuns"]

MANY = 50_000  # the number of rows at which a caller should start a new run
_PIECE = 128  # rows that are packed together

Row = TypeVar("Row")


class SortedRuns(Generic[Row]):
    """Compressed sorted runs of tuples. Any two rows must differ before their first field that cannot be ordered."""

    def __init__(self, rows: type[list[Row]]) -> None:
        self._packing = Packing(rows)
        self._runs: list[list[bytes]] = []

    def __len__(self) -> int:
        return len(self._runs)

    def add(self, rows: Iterable[Row]) -> None:
        """Sort rows, and store them as a compressed run."""
        ordered = sorted(rows)  # type: ignore[type-var]
        self._runs.append([self._packing.pack(ordered[at : at + _PIECE]) for at in range(0, len(ordered), _PIECE)])

    def merged(self, runs: int, more: Iterable[Row]) -> Iterator[Row]:
        """Merge the first `runs` runs with the sorted rows in `more`."""
        return merge(more, *[self._read(run) for run in self._runs[:runs]])  # type: ignore[type-var]

    def drained(self) -> Iterator[Row]:
        """Merge all runs, and free their memory as they are read. This empties the collection."""
        runs, self._runs = self._runs, []
        return merge(*[self._drain(run) for run in runs])  # type: ignore[type-var]

    def _read(self, run: list[bytes]) -> Iterator[Row]:
        for piece in run:
            yield from self._packing.unpack(piece)

    def _drain(self, run: list[bytes]) -> Iterator[Row]:
        run.reverse()
        while run:
            yield from self._packing.unpack(run.pop())
