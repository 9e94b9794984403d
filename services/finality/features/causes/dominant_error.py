"""Finds the reason or message pattern that dominates the misses.

Runs that met their contract have no error, so every error would pass the test for labels. An error is therefore
compared with the other errors: it counts if it is significantly more than twice as frequent as the next one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from math import log

from finality.features.causes.run_table import RunTable
from finality.features.causes.search import LEAST_MISSES, LEAST_SHARE, LEVEL
from finality.features.causes.significance import tail_strength

__all__ = ["dominant_error"]

_GENERIC = ("", "ERROR", "USER")  # These say only that the run failed.
_FIELDS = ("message", "reason")
_TWICE = 2 / 3


def dominant_error(table: RunTable, rows: Sequence[int]) -> tuple[str, str] | None:
    """Return the field (`message` or `reason`) and the value that dominate the misses in these rows, or None."""
    for field in _FIELDS:
        values = [getattr(table.misses[row], field) for row in rows]
        counts = Counter(values)
        if len(counts) < 2:
            continue
        (value, count), (_, second) = counts.most_common(2)
        if value in _GENERIC or count < max(LEAST_MISSES, LEAST_SHARE * len(table.misses)):
            continue
        if len(table.series_names) > 1:  # An error that only one series has is a property of that series.
            count -= max(
                Counter(table.series[row] for row, one in zip(rows, values, strict=True) if one == value).values()
            )
        both = count + second
        if tail_strength(count - _TWICE * both, both * _TWICE * (1 - _TWICE)) >= log(len(_FIELDS) / LEVEL):
            return field, value
    return None
