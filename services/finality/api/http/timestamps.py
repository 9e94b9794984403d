"""Parses and formats the API's timestamps, which follow RFC 3339."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from functools import lru_cache

from finality.clock import rfc3339
from finality.core.errors import UsageError

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MOMENT = re.compile(
    r"([0-9]{4}-[0-9]{2}-[0-9]{2})[Tt]([0-9]{2}:[0-9]{2}:)([0-9]{2})(?:\.([0-9]+))?([Zz]|[+-][0-9]{2}:[0-9]{2})"
)


def moment(name: str, text: str | None) -> int | None:
    """Parse a request's timestamp into ns UTC, or return None for None.

    Raises `UsageError` with the parameter's name.
    """
    if text is None:
        return None
    found = _MOMENT.fullmatch(text)
    try:
        if found is None:
            raise ValueError(text)
        date, minute, second, fraction, zone = found.groups()
        leap = second == "60"  # A leap second counts as the second before it.
        at = datetime.fromisoformat(f"{date}T{minute}{'59' if leap else second}{zone.upper().replace('Z', '+00:00')}")
        span = at - _EPOCH
    except ValueError, OverflowError:
        raise UsageError(
            f"{name}: {text[:40]!r} is not a valid time; use a format such as 2026-03-10T14:00:00Z"
        ) from None
    nanoseconds = (span.days * 86_400 + span.seconds) * 10**9 + int((fraction or "0")[:9].ljust(9, "0"))
    return max(-(2**63), min(nanoseconds, 2**63 - 1))


@lru_cache(8_192)  # An open overview asks for the times of the same 1,500 runs every few seconds.
def time_of(nanoseconds: str | int | None) -> str:
    """Format ns UTC to the millisecond. Return "" for a missing value or a year that is out of range."""
    if nanoseconds in (None, ""):
        return ""
    try:
        return rfc3339(int(nanoseconds or 0), "milliseconds").replace(".000Z", "Z")
    except OverflowError:
        return ""


def time_of_ms(milliseconds: int) -> str:
    """Format ms UTC like `time_of`. Zero and negative values mean unknown."""
    return time_of(milliseconds * 1_000_000) if milliseconds > 0 else ""
