"""Splits many events into packs at once, at the same places as adding them one by one would."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import accumulate

__all__ = ["cuts"]


def cuts(values: Sequence[bytes], held: int, size: int, most: int, most_bytes: int) -> Iterator[tuple[int, int, bool]]:
    """Splits events into packs. For each one: where it ends, the bytes that it gains, and whether it is full.

    held, size: the events and the bytes that the first pack already has.
    """
    totals, start = [0, *accumulate(map(len, values))], 0
    while start < len(values):
        full = min(start + most - held, bisect_right(totals, totals[start] + most_bytes - size))
        end = min(full, len(values))
        yield end, totals[end] - totals[start], end == full
        start, held, size = end, 0, 0
