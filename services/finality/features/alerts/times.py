"""Writes times and durations as messages show them."""

from __future__ import annotations

import re
from datetime import UTC, datetime

from finality.core.contracts.quantity import format_duration

__all__ = ["clock_time", "exact_duration", "moment", "readable_times", "rounded_duration"]

_SECOND = 10**9
_MINUTE = 60 * _SECOND
_HOUR = 60 * _MINUTE
_STEPS = ((_SECOND, _SECOND // 10), (3 * _MINUTE, _SECOND), (6 * _HOUR, _MINUTE))  # below each length, its precision
_ISO_MINUTE = re.compile(r"(\d{4}-\d\d-\d\d)T(\d\d:\d\d)Z")
_PART = re.compile(r"(\d+)([a-z]+)")


def moment(at: int) -> str:
    """A date and time, given in ms UTC."""
    return datetime.fromtimestamp(at / 1000, UTC).strftime("%Y-%m-%d %H:%M UTC")


def readable_times(text: str) -> str:
    """The text with each time of the form `2026-05-04T03:00Z` written as `moment` does."""
    return _ISO_MINUTE.sub(r"\1 \2 UTC", text)


def clock_time(at_ns: int, with_seconds: bool = False) -> str:
    """A time of day, such as `06:00 UTC`. Seconds are shown only if they are asked for and are not zero."""
    seconds = at_ns // _SECOND % 86_400
    text = f"{seconds // 3600:02}:{seconds // 60 % 60:02}"
    return f"{text}:{seconds % 60:02} UTC" if with_seconds and seconds % 60 else f"{text} UTC"


def exact_duration(nanoseconds: int) -> str:
    """A limit from a contract, such as `1 h 30 min`."""
    parts = _PART.findall(format_duration(nanoseconds))
    return " ".join(f"{number} {'min' if unit == 'm' else unit}" for number, unit in parts)


def rounded_duration(nanoseconds: int) -> str:
    """A measured duration, with no more precision than a person needs."""
    step = next((step for below, step in _STEPS if nanoseconds < below), _HOUR)
    rounded = (nanoseconds + step // 2) // step * step
    if rounded < _SECOND:
        return f"{rounded / _SECOND:g} s" if rounded else "less than 0.1 s"
    return exact_duration(rounded)
