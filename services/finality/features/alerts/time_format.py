"""Keeps the times in a phrase as values, so that each reader can get them in its own time zone."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from finality.clock import NS_PER_MINUTE, NS_PER_MS, rfc3339
from finality.formats.moment import Moment

_UNKNOWN = "an unknown time"


Wording = tuple[str | Moment, ...]  # a phrase as its texts and times, in order


def to_second(name: str, at_ns: int, has_date: bool = False) -> Moment | str:
    """Return a time that is shown to the second, or a text if a job's wrong clock has put it beyond the calendar."""
    try:
        return Moment(name, rfc3339(at_ns), has_date)
    except OverflowError:
        return _UNKNOWN


def to_minute(name: str, at_ns: int, has_date: bool = False) -> Moment | str:
    """Return a time that is shown to the minute."""
    return to_second(name, at_ns - at_ns % NS_PER_MINUTE, has_date)


def has_time(wording: Wording) -> bool:
    """Whether a phrase depends on its reader's time zone."""
    return any(isinstance(part, Moment) for part in wording)


def written(wording: Iterable[str | Moment], zone: str = "") -> str:
    """Return a phrase as text, with its times in a time zone. An empty or unknown zone means UTC."""
    return "".join(part if isinstance(part, str) else _time_text(part, zone) for part in wording)


def moment(at: int, zone: str = "") -> str:
    """Format a time in ms UTC with its date, to the minute."""
    return written([to_minute("", at * NS_PER_MS, has_date=True)], zone)


def _time_text(time: Moment, zone: str) -> str:
    """The zone's abbreviation tells the two readings of a repeated hour apart. Some zones have only an offset."""
    try:
        local = datetime.fromisoformat(time.at).astimezone(ZoneInfo(zone) if zone else UTC)
    except ZoneInfoNotFoundError, OSError, OverflowError, ValueError:
        return _time_text(time, "") if zone else _UNKNOWN
    date = f"{local:%Y-%m-%d} " if time.has_date else ""
    seconds = f":{local:%S}" if local.second else ""
    abbreviation = local.tzname() or ""
    return f"{date}{local:%H:%M}{seconds} {abbreviation if abbreviation.isalpha() else f'UTC{abbreviation}'}"
