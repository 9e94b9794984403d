"""The company's scheduler: when it starts a job, and how a contract expresses that schedule."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from promises.stories.design import ROLLING_SCHEDULES, ZONE

_DAY = 86_400
_HOLIDAY = "12-25"
_PAUSE_S = (60, 240)  # when a contract's pause starts and ends, counted from when its schedule was chosen
# These schedulers run a job only the first or the second time when an hour is repeated.
_ONLY_FOLD = {"calendar": 0, "aws": 0, "quartz": 1}
_CRON = {"quartz": "0 {} * * * ?", "spring": "0 {} * * * *", "aws": "{} * * * ? *"}


class Schedule:
    """The schedule of a design. `chosen` is the time at which its form and period were chosen."""

    def __init__(self, design, chosen):
        self._design = design
        self._zone = ZoneInfo(ZONE) if design.is_local else UTC
        self._origin = chosen // 60 * 60 + 60
        self._first = self._origin + 60 * (design.period_minutes - 1)
        self.is_rolling = design.schedule in ROLLING_SCHEDULES
        self.period = _DAY if design.schedule == "daily" else 60 * design.period_minutes

    def next_slot(self, after):
        """Return the first slot of a fixed schedule after this time."""
        if self._design.schedule == "daily":
            local = self._local(self._first)
            while local.timestamp() <= after or self._is_off(local.timestamp()):
                local += timedelta(days=1)
            return local.timestamp()
        slot = after // 60 * 60 + 60
        while not self._is_due(slot) or self._is_off(slot):
            slot += 60
        return slot

    def expect(self):
        """Return the contract's field `expect`."""
        design = self._design
        expect = self._times() | {"grace": f"{design.grace_s}s"}
        if design.is_local:
            expect |= {"zone": ZONE, "holidays": [_HOLIDAY]}
        if design.has_pause:
            since, until = (self._text(self._origin + seconds) for seconds in _PAUSE_S)
            expect["pauses"] = [{"from": since, "until": until}]
        if design.limit == "finishBy":
            expect["finishBy"] = f"{self._local(self._first + design.allowed_s):%H:%M}"
        if design.has_twins and not design.uses_defaults:
            expect["per"] = "series"
        if design.reports_end and not design.uses_defaults:
            expect["reports"] = "end"
        return expect

    def _times(self):
        design = self._design
        minutes = design.period_minutes
        if design.schedule in ROLLING_SCHEDULES:
            return {design.schedule: f"{minutes}m"}
        if design.schedule == "anchored":
            return {"every": f"{minutes}m", "startAt": self._text(self._first)}
        if design.schedule == "calendar":
            return {"onCalendar": f"*-*-* *:00/{minutes}:00"}
        if design.schedule == "daily":
            local = self._local(self._first)
            return {"cron": f"{local.minute} {local.hour} * * *"}
        times = {"cron": _CRON.get(design.dialect, "{} * * * *").format(f"*/{minutes}")}
        if design.dialect:
            times["dialect"] = design.dialect
        if design.dialect == "jenkins":
            times["jenkinsJob"] = "etl/nightly"
        return times

    def _is_due(self, slot):
        design = self._design
        if design.schedule == "anchored":
            return slot >= self._first and (slot - self._first) % self.period == 0
        local = self._local(slot)
        is_repeated = local.replace(fold=0).utcoffset() != local.replace(fold=1).utcoffset()
        only_fold = _ONLY_FOLD.get(design.dialect or design.schedule, local.fold)
        return local.minute % design.period_minutes == 0 and (not is_repeated or local.fold == only_fold)

    def _is_off(self, slot):
        is_paused = self._design.has_pause and _PAUSE_S[0] <= slot - self._origin < _PAUSE_S[1]
        return is_paused or (self._design.is_local and f"{self._local(slot):%m-%d}" == _HOLIDAY)

    def _local(self, time):
        return datetime.fromtimestamp(time, self._zone)

    def _text(self, time):
        return f"{self._local(time):%Y-%m-%dT%H:%M}"
