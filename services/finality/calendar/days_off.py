"""The holidays and pauses of a schedule."""

from __future__ import annotations

from datetime import date, datetime, time, timedelta
from functools import lru_cache
from zoneinfo import ZoneInfo

from finality.calendar.pattern import LAST_YEAR, ScheduleError
from finality.core.contracts.document import Expect

NEVER = 2**63  # ns, later than every slot
_DAY = timedelta(days=1)


class DaysOff:
    """A schedule's days off. Raises `ScheduleError` for an invalid date, an unknown country or an empty pause."""

    def __init__(self, expect: Expect, zone: ZoneInfo) -> None:
        self._zone = zone
        self._dates = frozenset(text for text in expect.holidays or () if text[0].isdecimal())
        self._calendars = sorted(set(expect.holidays or ()) - self._dates)
        for text in self._dates:
            local_time(text if len(text) > 5 else f"2024-{text}", zone, "holidays")
        if len(self._calendars) > 16:
            raise ScheduleError("has too many countries and regions", "use at most 16", "holidays")
        for code in self._calendars:
            _holidays(code, 2024)
        self._pauses = []
        for pause in expect.pauses or ():
            start = local_time(pause.start, zone, "pauses")
            end = local_time(pause.until, zone, "pauses", is_end=True) if pause.until else NEVER
            if end <= start:
                raise ScheduleError(f"has a pause from {pause.start} that ends before it starts", "swap them", "pauses")
            self._pauses.append((start, end))

    def end_of(self, at: int) -> int | None:
        """When the holiday or pause that contains a time ends, or None if there is none. Times in ns UTC."""
        for start, end in self._pauses:
            if start <= at < end:
                return end
        if self._dates or self._calendars:
            day = datetime.fromtimestamp(at // 10**9, self._zone).date()
            is_listed = not self._dates.isdisjoint((day.isoformat(), day.isoformat()[5:]))
            if is_listed or any(day in _holidays(code, day.year) for code in self._calendars):
                return int(datetime.combine(day + _DAY, time(), self._zone).timestamp()) * 10**9
        return None

    def last_pause_end(self, after: int, until: int) -> int:
        """The latest end of a pause that overlaps this period, or 0."""
        return max((end for start, end in self._pauses if start <= until and end > after), default=0)


def local_time(text: str, zone: ZoneInfo, field: str, is_end: bool = False) -> int:
    """Convert a local date or time to ns UTC.

    With `is_end`, a date means the end of that day. Raises `ScheduleError`.
    """
    try:
        moment = datetime.fromisoformat(text).replace(tzinfo=zone)
    except ValueError:
        raise ScheduleError(f"has {text!r}, which is not a valid date or time", "correct it", field) from None
    if not 1970 <= moment.year <= LAST_YEAR:
        raise ScheduleError(f"has {text!r}, which is out of range", f"use a year from 1970 to {LAST_YEAR}", field)
    return int((moment + _DAY if is_end and len(text) == 10 else moment).timestamp()) * 10**9


@lru_cache(1_024)
def _holidays(code: str, year: int) -> frozenset[date]:
    try:
        import holidays
    except ImportError:
        advice = "install it with: pip install 'finality[holidays]', or list the dates"
        raise ScheduleError(f"has {code!r}, which needs the package holidays", advice, "holidays") from None
    country, _, region = code.partition("-")
    try:
        if country in holidays.list_supported_financial():
            return frozenset(holidays.financial_holidays(country, subdiv=region or None, years=year))
        return frozenset(holidays.country_holidays(country, subdiv=region or None, years=year))
    except NotImplementedError, TypeError:  # Some upper-case names in the package are constants, such as MON.
        advice = "use an ISO 3166 code such as IT or DE-BY, or list the dates"
        raise ScheduleError(f"has {code!r}, which is not a known country or region", advice, "holidays") from None
