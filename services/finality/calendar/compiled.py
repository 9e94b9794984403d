"""A contract's `expect`, parsed once: its slots, its intervals and its finish time. Times in ns UTC."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from datetime import datetime, time, timedelta
from functools import lru_cache, partial
from heapq import merge
from zoneinfo import ZoneInfo

from finality.calendar.cron_dialects import parse_cron
from finality.calendar.days_off import NEVER, DaysOff, local_time
from finality.calendar.debian_cron import check_line, debian_times
from finality.calendar.jenkins_hash import JenkinsHash
from finality.calendar.on_calendar import parse_calendar
from finality.calendar.pattern import Pattern, ScheduleError, times_of
from finality.core.contracts.document import Expect
from finality.core.contracts.quantity import parse_duration

_SECOND = 10**9
_DAY = 86_400 * _SECOND
_LATEST = 7_258_118_400 * _SECOND  # the year 2200
_MAX_LINES = 32
_MAX_SKIPPED = 800  # A schedule ends after this many holidays and pauses in a row.


def _check_field(line: str, is_cron: bool) -> None:
    """Raise `ScheduleError` for a systemd calendar event under `cron`, and for a cron line under `onCalendar`."""
    if not is_cron:
        if len(line.split()) >= 5 and ":" not in line:
            raise ScheduleError(f"has {line[:60]!r}, which looks like a cron line", "write it under cron instead")
    elif len(line.split()) < 5:
        try:
            parse_calendar(line.removeprefix("OnCalendar="))
        except ScheduleError:
            if not re.search(r"[0-9*]:[0-9]", line):
                return
        raise ScheduleError(
            f"has {line[:60]!r}, which is a systemd calendar event", "write it under onCalendar instead"
        )


class Schedule:
    """A parsed schedule. Raises `ScheduleError` for an `expect` that cannot be evaluated.

    `field` is the key that holds the schedule. `interval` is that of `every` or `successEvery`, or else 0. `is_rolling`
    means that the interval counts from the previous run, so there are no fixed slots.
    """

    def __init__(self, expect: Expect) -> None:
        try:
            self.zone = ZoneInfo(expect.zone)
        except KeyError, OSError, ValueError:
            reason = f"is {expect.zone!r}, which is not a known time zone"
            raise ScheduleError(reason, "use a name such as Europe/Zurich or UTC", "zone") from None
        self._expect = expect
        self.field = (
            "cron"
            if expect.cron
            else "onCalendar"
            if expect.on_calendar
            else "every"
            if expect.every
            else "successEvery"
        )
        self.grace = parse_duration(expect.grace)
        self.interval = parse_duration(expect.every or expect.success_every or "0s")
        self.is_rolling = is_rolling(expect)
        self._start = local_time(expect.start_at, self.zone, "startAt") if expect.start_at else 0
        self._days_off = DaysOff(expect, self.zone)
        try:
            self._lines = self._parsed_lines()
        except ScheduleError as error:
            raise ScheduleError(error.reason, error.advice, self.field) from None

    def slots(self, after: int) -> Iterator[int]:
        """The slots after a time, without those on holidays and in pauses."""
        skipped = 0
        while skipped < _MAX_SKIPPED and after < _LATEST:
            for slot in self.times(after):
                end = self._days_off.end_of(slot)
                if end is not None:
                    after = max(end - 1, slot)
                    skipped = skipped + 1
                    break
                skipped = 0
                yield slot
            else:
                return

    def times(self, after: int) -> Iterator[int]:
        """The scheduled times after a time, including those on holidays and in pauses."""
        last = max(after, self._start - 1)
        if self.interval and not self.is_rolling:
            yield from range(last + self.interval - (last - self._start) % self.interval, _LATEST, self.interval)
        for second in merge(*[line(last // _SECOND) for line in self._lines]):
            if second * _SECOND > last:
                last = second * _SECOND
                yield last

    def due_after(self, previous: int, after: int = 0) -> int:
        """Return the first end of a rolling interval after the time `after`, if the intervals count from `previous`.

        An interval starts again after a pause, and after a holiday on which it would end.
        """
        if not (self._expect.holidays or self._expect.pauses):
            previous = max(previous, self._start)
            previous += max(0, after - previous) // self.interval * self.interval
        while (previous := self._interval_end(previous)) <= after and previous != NEVER:
            pass
        return previous

    def _interval_end(self, previous: int) -> int:
        previous = max(previous, self._start)
        for _ in range(_MAX_SKIPPED):
            due = previous + self.interval
            if due >= _LATEST:
                break
            end = self._days_off.last_pause_end(previous, due) or self._days_off.end_of(due)
            if end is None:
                return due
            previous = end
        return NEVER

    def finish_time(self, start: int, slot: int = 0) -> int:
        """Return when a run must have ended under `finishBy`, or 0 if no time applies. `slot` is its declared slot, or
        0.

        The result depends only on the run, so a validator that reads the run again reports the same time.
        """
        slot = slot or self._time_near(start)
        if not self._expect.finish_by or not 0 < slot < _LATEST or self._days_off.end_of(slot) is not None:
            return 0
        day = datetime.fromtimestamp(slot // _SECOND, self.zone).date()
        finish = datetime.combine(day, time.fromisoformat(self._expect.finish_by), self.zone)
        return int((finish if finish.timestamp() > slot // _SECOND else finish + timedelta(1)).timestamp()) * _SECOND

    def finish_time_if_extra(self, start: int, slot: int = 0) -> int:
        """Return `finish_time` for a run that may fill no slot. No time applies if it starts after the finish time."""
        finish = self.finish_time(start, slot)
        return finish if finish >= start else 0

    def _time_near(self, start: int) -> int:
        """The scheduled time for which a run starts early, or else the last one in the day before it, or 0."""
        before = 0
        for at in self.times(min(start, _LATEST) - _DAY):
            if at > start:
                return at if at - start <= min(self.grace, (at - before) // 2) else before
            before = at
        return before

    def _parsed_lines(self) -> list[Callable[[int], Iterator[int]]]:
        expect = self._expect
        if self.interval and (self.interval < 60 * _SECOND or self.interval % _SECOND):
            raise ScheduleError("is shorter than a minute or has a fraction of a second", "use at least 1m")
        lines = (expect.cron or expect.on_calendar or "").splitlines()
        if len(lines) > _MAX_LINES:
            raise ScheduleError(f"has {len(lines)} lines", f"use at most {_MAX_LINES}")
        for line in lines:
            _check_field(line, is_cron=bool(expect.cron))
        if expect.cron and expect.dialect in (None, "vixie"):
            for line in lines:
                check_line(line)
            return [partial(debian_times, line, self.zone) for line in lines]
        if expect.dialect == "jenkins":
            lines = list(map(JenkinsHash(expect.jenkins_job).resolved, lines))
        patterns = [_pattern(line, expect.dialect if expect.cron else None) for line in lines]
        if len({pattern.times[0] % 60 for pattern in patterns}) > 1:
            raise ScheduleError("has lines with different seconds", "use the same seconds in every line")
        return [partial(times_of, pattern, self.zone) for pattern in patterns]


def is_rolling(expect: Expect) -> bool:
    """Whether the next run is due at an interval after the previous one."""
    return bool(expect.success_every or (expect.every and not expect.start_at))


@lru_cache(1_024)
def _pattern(line: str, dialect: str | None) -> Pattern:
    return parse_cron(line, dialect) if dialect else parse_calendar(line)


@lru_cache(16_384)
def schedule_of(expect: Expect) -> Schedule:
    """The parsed schedule. Raises `ScheduleError`."""
    return Schedule(expect)
