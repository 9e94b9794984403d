"""Formats the report's values: with units, without rounding, and with missing values shown as unknown."""

from __future__ import annotations

from datetime import UTC, datetime

from finality.core.plurals import counted

UNKNOWN = "unknown"
_TIED = "\u00a0"  # a non-breaking space
_NAMES = {
    "recovery_ms": "Recovery time",
    "pause_ms": "Longest pause of outcomes",
    "unexpected_takeovers": "Takeovers that the scenario did not expect",
    "stranded": "Records that only the old site had",
    "stranded_ms": "Time span of the records that only the old site had",
    "fault_ms": "Time from the fault to the command",
    "led_ms": "Time from the command until every partition has a leader",
    "certified_ms": "Time from the command to the first certified entry",
    "missed": "Records read but not replicated",
    "missed_ms": "Time span of the records read but not replicated",
    "unread": "Records that the old site had never read",
    "lost": "Records lost",
    "doubled": "Jobs with two outcomes",
    "wrong": "Jobs with an unexpected outcome",
    "equal": "Both sites' logs and a second computation agree",
    "untouched": "Nothing outside the drill changed",
    "clean": "All of the drill's resources were removed",
    "unnotified": "A failure during the drill was notified",
    "not_rerun_once": "It was rerun once",
    "healthy_touched": "No healthy job was touched",
    "notified_ms": "Time from the fault to the notification",
    "consumer_missed": "Outcomes that a consumer missed",
    "consumer_extra": "Outcomes that it applied twice, or kept although withdrawn",
    "unready": "Both sites have all receivers and actions, and none is disabled",
}
_YES_OR_NO = ("equal", "untouched", "clean", "unnotified", "not_rerun_once", "healthy_touched", "unready")


def count(number: int | None) -> str:
    """Format a count, or "unknown" for None."""
    return UNKNOWN if number is None else f"{number:,}"


def plural(number: int, one: str, more: str = "") -> str:
    """Format a count with its noun. `more` is the plural form."""
    return counted(number, one, more, grouped=True)


def duration(ms: int | None) -> str:
    """Format milliseconds without rounding, because a goal that is missed by 40 ms must not look met."""
    if ms is None:
        return UNKNOWN
    sign = "−" if ms < 0 else ""
    ms = abs(ms)
    if 0 < ms < 1000:
        return f"{sign}{ms}{_TIED}ms"
    minutes, rest = divmod(ms, 60_000)
    hours, minutes = divmod(minutes, 60)
    seconds = f"{rest / 1000:.3f}".rstrip("0").rstrip(".") + f"{_TIED}s" if rest or not minutes + hours else ""
    parts = [f"{hours:,}{_TIED}h" if hours else "", f"{minutes}{_TIED}min" if minutes else "", seconds]
    return sign + " ".join(part for part in parts if part)


def time_of(ms: int) -> str:
    """Format a time in ms since 1970 as a date and time in UTC."""
    return datetime.fromtimestamp(ms // 1000, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")


def clock_of(ms: int) -> str:
    """Format a UTC time of day to the millisecond. The caller adds the zone."""
    return datetime.fromtimestamp(ms // 1000, UTC).strftime("%H:%M:%S") + f".{ms % 1000:03}"


def name_of(figure: str) -> str:
    """Return the display name of a metric."""
    return _NAMES.get(figure, figure)


def figure(name: str, value: int | None) -> str:
    """Format a metric's value as yes or no, a duration or a count."""
    if value is not None and name in _YES_OR_NO:
        return "no" if value else "yes"
    return duration(value) if name.endswith("_ms") else count(value)


def bound(name: str, wanted: int) -> str:
    """Format a goal's target, such as "at most 10 s"."""
    exact = name in _YES_OR_NO or wanted == 0
    return figure(name, wanted) if exact else f"at most {figure(name, wanted)}"
