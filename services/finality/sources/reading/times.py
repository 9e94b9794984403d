"""Converts source timestamps to nanoseconds since the Unix epoch, as decimal strings, together with their precision.

A timestamp is either unambiguous or unknown, which is ("", "none"). These are unknown: strings that are not an ISO 8601
date and time, times without an offset when no zone is configured, local times that a clock change repeats or skips, and
anything before 1970 or after 2262 (Go's zero time is in year 1). The machine's own time zone is never used.

A space before the offset, and UTC or GMT in place of Z, are also accepted, because Ruby, Go and SQL print them.

Source: ISO 8601-1:2019 extended format with the date and the time of day to seconds, RFC 3339 section 5.6.
"""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, timedelta, tzinfo
from functools import lru_cache
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from finality.core.errors import UsageError
from finality.core.event import MAX_TIME

UNKNOWN_TIME = ("", "none")
NO_ZONE = "without a zone: name it with --zone, or in the setting zone"

_ISO = re.compile(
    r"(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(?:[.,](\d{1,9}))?"
    r"(?: ?(?:([Zz]|UTC|GMT)|([+-])(\d\d):?(\d\d)?))?",
    re.ASCII,
)
# Most times are in UTC and in this century, and need no checks beyond this pattern and that of their date.
_USUAL = re.compile(r"(20\d\d-\d\d-\d\d)T([01]\d|2[0-3]):([0-5]\d):([0-5]\d)(?:\.(\d{1,9}))?(?:Z|\+00:00)", re.ASCII)
_SIXTY = {f"{number:02}": number for number in range(60)}
_EPOCH_DAY = date(1970, 1, 1).toordinal()
_PRECISIONS = ("s", "ms", "ms", "ms", "us", "us", "us", "ns", "ns", "ns")  # indexed by the number of fractional digits
_LONGEST_S = 10**9
_UNITS = {"s": 10**9, "ms": 10**6, "us": 10**3, "ns": 1}


def zone_of(name: str) -> tzinfo | None:
    """Return the time zone with this name, or None for "". Raises `UsageError` for an unknown name."""
    if not name:
        return None
    if name in ("UTC", "Etc/UTC", "Z"):
        return UTC
    try:
        return ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise UsageError(f"zone {name!r}: not in the time zone database; use a name like Europe/Berlin") from None


def is_iso(text: str) -> bool:
    """Return whether the text has the format that `iso` parses, even if the time is ambiguous."""
    return _ISO.fullmatch(text) is not None


def iso(text: str, zone: tzinfo | None = None) -> tuple[str, str]:
    """Parse an ISO 8601 time with 0 to 9 fractional digits into (nanoseconds, precision), or return `UNKNOWN_TIME`.

    `zone` applies to times without an offset. A leap second (:59:60) maps to the following second, as in POSIX.
    """
    if (usual := _USUAL.fullmatch(text)) is not None and (midnight := _midnight(usual[1])) is not None:
        _, hour, minute, second, digits = usual.groups("")
        whole = midnight + _SIXTY[hour] * 3600 + _SIXTY[minute] * 60 + _SIXTY[second]
        return f"{whole}{digits:0<9}", _PRECISIONS[len(digits)]
    match = _ISO.fullmatch(text)
    if match is None:
        return UNKNOWN_TIME
    year, month, day, hour, minute, second, fraction, utc, sign, off_hour, off_minute = match.groups()
    hours = int(hour)
    minutes = int(minute)
    seconds = int(second)
    if hours > 23 or minutes > 59 or seconds > (60 if minutes == 59 else 59):
        return UNKNOWN_TIME
    try:
        days = date(int(year), int(month), int(day)).toordinal() - _EPOCH_DAY
    except ValueError:
        return UNKNOWN_TIME
    whole = days * 86400 + hours * 3600 + minutes * 60 + seconds
    if sign:
        shift = int(off_hour) * 3600 + int(off_minute or 0) * 60
        if shift > 86399 or int(off_minute or 0) > 59:
            return UNKNOWN_TIME
        whole += shift if sign == "-" else -shift
    elif not utc:
        offset = _offset(whole, zone)
        if offset is None:
            return UNKNOWN_TIME
        whole -= offset
    digits = fraction or ""
    stamp = whole * 10**9 + int(digits.ljust(9, "0"))
    if not 0 <= stamp <= MAX_TIME:
        return UNKNOWN_TIME
    return str(stamp), _PRECISIONS[len(digits)]


@lru_cache(1_024)
def _midnight(day: str) -> int | None:
    """The seconds since 1970 at which a day begins in UTC, or None if there is no such day."""
    try:
        return (date.fromisoformat(day).toordinal() - _EPOCH_DAY) * 86400
    except ValueError:
        return None


def _offset(local: int, zone: tzinfo | None) -> int | None:
    """Return the UTC offset in seconds at a local time, or None if there is no zone or the time is repeated
    or skipped.
    """
    if zone is None or not 0 <= local < 253_402_300_800:
        return None
    naive = datetime(1970, 1, 1) + timedelta(seconds=local)
    first = naive.replace(tzinfo=zone).utcoffset()
    second = naive.replace(tzinfo=zone, fold=1).utcoffset()
    if first is None or first != second:
        return None
    return int(first.total_seconds())


def epoch(value: int, unit: str) -> tuple[str, str]:
    """Convert a count of `unit` (s, ms, us, ns) since 1970 to (nanoseconds, precision). Zero means unknown."""
    stamp = value * _UNITS[unit]
    if not 0 < stamp <= MAX_TIME:
        return UNKNOWN_TIME
    return str(stamp), unit


def duration_ns(seconds: object) -> int:
    """Convert a stated number of seconds, to the microsecond. Return 0 unless it is positive and plausible."""
    if (type(seconds) is int or type(seconds) is float) and 0 < seconds < _LONGEST_S:
        return int(seconds * 1e6 + 0.5) * 1_000
    return 0


def shifted(time: str, by_ns: int) -> str:
    """Move a time. Return "" if it is unknown, or if the result is out of range."""
    moved = int(time) + by_ns if time else 0
    return str(moved) if 0 < moved <= MAX_TIME else ""


def start_before(end: str, seconds: object) -> str:
    """Return the start of a run that states its end and its duration, or "" if either is unknown."""
    took_ns = duration_ns(seconds)
    return shifted(end, -took_ns) if took_ns else ""
