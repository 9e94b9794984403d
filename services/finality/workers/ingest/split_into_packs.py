"""Splits a list of events into packs (multi-event input records) in one pass, at the same boundaries as adding them one
by one would.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import accumulate

__all__ = ["cuts"]


def cuts(values: Sequence[bytes], held: int, size: int, most: int, most_bytes: int) -> Iterator[tuple[int, int, bool]]:
    """Split encoded events into packs, and yield (end index, bytes added, whether it is full) for each pack.

    `held` and `size` are the events and bytes that the first pack already has. `most` and `most_bytes` limit each pack.
    """
    totals, start = [0, *accumulate(map(len, values))], 0
    while start < len(values):
        full = min(start + most - held, bisect_right(totals, totals[start] + most_bytes - size))
        end = min(full, len(values))
        yield end, totals[end] - totals[start], end == full
        start, held, size = end, 0, 0
