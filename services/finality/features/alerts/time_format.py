"""Writes times as messages show them."""

from __future__ import annotations

import re
from datetime import UTC, datetime

__all__ = ["clock_time", "moment", "readable_times"]

_SECOND = 10**9
_ISO_TIME = re.compile(r"(\d{4}-\d\d-\d\d)T(\d\d:\d\d(?::\d\d)?)Z")


def moment(at: int) -> str:
    """A date and time, given in ms UTC."""
    return datetime.fromtimestamp(at / 1000, UTC).strftime("%Y-%m-%d %H:%M UTC")


def readable_times(text: str) -> str:
    """Rewrite each time of the form `2026-05-04T03:00Z` in a text as `2026-05-04 03:00 UTC`. Seconds are kept."""
    return _ISO_TIME.sub(r"\1 \2 UTC", text)


def clock_time(at_ns: int, with_seconds: bool = False) -> str:
    """A time of day, such as `06:00 UTC`. Seconds are shown only if they are asked for and are not zero."""
    seconds = at_ns // _SECOND % 86_400
    text = f"{seconds // 3600:02}:{seconds // 60 % 60:02}"
    return f"{text}:{seconds % 60:02} UTC" if with_seconds and seconds % 60 else f"{text} UTC"
