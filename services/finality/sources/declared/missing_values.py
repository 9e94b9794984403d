"""Defines what a missing value is, for mappings and for the drafts of `sources suggest`.

CSV has no null, so databases, spreadsheets and programs write a marker instead, and conversions to JSON keep it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

NULLS = frozenset(
    (
        *("", "NULL", "null", "Null", "\\N", "(NULL)", "(null)", "<NULL>", "<null>", "[NULL]", "[null]"),
        *("None", "<nil>", "NaT", "<NA>", "N/A", "n/a", "#N/A"),
    )
)
PLACEHOLDERS = NULLS | {"NA", "-"}  # These two can be real names, but not numbers, times or statuses.


def is_missing(value: Any, nulls: frozenset[str] = NULLS) -> bool:
    """Whether a value is null, empty or one of the markers `nulls`."""
    return value is None or (type(value) is str and value in nulls)


def unlisted(nulls: frozenset[str], listed: Iterable[str]) -> frozenset[str]:
    """Return the markers without those that a mapping lists as values, alone or as a part of a joined value."""
    values = "".join(f"/{value}/" for value in listed).lower()
    return frozenset(marker for marker in nulls if not marker or f"/{marker.lower()}/" not in values)
