"""The timetable of a contract whose next run is due at an interval after the previous one.

It keeps only the latest run and those that `decide` has not reached. A late report moves the slots that are still to
come, and `index/timeline/intervals.py` derives what it means for the placeholders that exist.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from itertools import islice

from finality.calendar.compiled import schedule_of
from finality.clock import NS_PER_MINUTE, NS_PER_S
from finality.core.contracts.contract import Contract
from finality.features.schedules.timetable import AT_ONCE, Placed, Silence, StartedRun, Timetable
from finality.index.timeline.intervals import missed_intervals

_FIRST_RUNS = 4
_MAX_SILENCE = 100  # After this many intervals, a silence counts from its latest slot, which bounds later searches.


class Intervals(Timetable):
    """A timetable with a rolling interval. Runs fill no slots, and each run restarts the interval.

    An interval that has ended by `upto` is not a miss. The next one starts at `upto`, because a shorter interval must
    not apply to the past. With `keeps_phase`, it starts where the last one ended.
    """

    def __init__(self, contract: Contract, upto: int, since: int = 0, keeps_phase: bool = False) -> None:
        super().__init__(contract, upto)
        self._runs_ahead: list[int] = []  # sorted
        self._first_runs: list[int] = []  # the earliest ones, for `reach_back`
        self._reported = 0  # when the latest late report was stored
        self._silences: dict[int, int] = {}  # when the silence of each slot from the last `decide` began
        self._restart(since or upto)
        if not keeps_phase and self.schedule.due_after(self.since) <= upto:
            self._restart(upto)

    def began(self, run: StartedRun) -> None:
        """Record the start of a run, or its success under `successEvery`, so that it restarts the interval."""
        if run.is_unscheduled and not self.expect.success_every:
            return
        if run.at > self.since:
            self.series = run.series or self.series
        if run.lacks_success:
            return
        if len(self._first_runs) < _FIRST_RUNS or run.at < self._first_runs[-1]:
            self._first_runs = sorted({*self._first_runs, run.at})[:_FIRST_RUNS]
        if run.at >= self.since:
            insort(self._runs_ahead, run.at)
            if run.reported > run.at + self.grace:
                self._reported = max(self._reported, run.reported)

    def unknown_period(self, run: StartedRun, started_ns: int = 0) -> None:
        """Return None, because no stored run is needed."""

    def silence_of(self, slot: int) -> Silence:
        """Describe the silence of a slot that the last call of `decide` has returned."""
        since = self._silences.get(slot, 0)
        return Silence(since, may_share_minute=slot + self.grace - NS_PER_MINUTE < self._reported)

    def placed(self, run: StartedRun) -> Placed:
        """Give a cancelled run its start in place of a slot, if it restarts the interval."""
        restarts = not (run.is_unscheduled or self.expect.success_every)
        return Placed(run, run.at if restarts and run.is_cancelled else 0)

    def closes_at(self, slot: int) -> int:
        """Return when an interval that ended at `slot` counts as missed, which is after the grace period.

        Endings are as far apart as starts, so `reports` makes no difference.
        """
        return slot + self.grace

    def start_at(self, first: int) -> None:
        """Start checking at the time `first`, and start the first interval there."""
        super().start_at(first)
        self._restart(first)

    def reach_back(self, first: int) -> None:
        """Start the first interval at the time `first` instead of `known_from`, and add the slots before that time."""
        first_slot = self.schedule.due_after(self.known_from)
        runs = [time for time in self._first_runs if time > first]
        until = min(self.upto, first_slot - 1) + self.grace
        for since, slot in missed_intervals(self.schedule, [first, *runs], first, until):
            self.emptied.add(slot)
            self._silences[slot] = since
        if self.since <= self.known_from and self.upto < first_slot:
            self._runs_ahead = sorted({*self._runs_ahead, *runs})
            self._restart(first)
        self.known_from = first

    def wake_time(self) -> int:
        """Return the log time at which the current interval is missed, or at which the next run restarts it."""
        return min([self._end + self.grace, *self._runs_ahead[:1], *map(self.closes_at, self.emptied)])

    def take_emptied(self, blind_until: int) -> list[int]:
        """Return and forget the slots from `reach_back`, unless input of their interval is missing."""
        self._silences = {slot: self._silences[slot] for slot in self.emptied}
        return super().take_emptied(blind_until + self.schedule.interval)

    def decide(self, log_time: int, blind_until: int = 0) -> list[int]:
        """Return the ends of the intervals that passed without a run up to `log_time`; see `Timetable.decide`."""
        if log_time < self.wake_time():
            self.upto = max(self.upto, log_time - self.grace)
            return []
        ahead = self._runs_ahead
        times = [self.since, *ahead[bisect_right(ahead, self.since) : bisect_right(ahead, log_time)]]
        found = list(islice(missed_intervals(self.schedule, times, self.upto, log_time), AT_ONCE))
        reached = log_time if len(found) < AT_ONCE else found[-1].slot + self.grace
        self.upto = max(self.upto, reached - self.grace)
        del ahead[: bisect_right(ahead, reached)]
        latest = times[max(0, bisect_right(times, reached) - 1)]
        is_long = found and found[-1].slot - latest >= _MAX_SILENCE * self.schedule.interval
        self._restart(found[-1].slot if is_long else latest)
        self._silences |= {slot: since for since, slot in found}
        unread = [slot for _, slot in found if 0 < slot - self.schedule.interval <= blind_until]
        self.unjudged += unread
        return [slot for _, slot in found[len(unread) :]]

    def _restart(self, at: int) -> None:
        self.since = at - at % NS_PER_S
        self._end = self.schedule.due_after(self.since, self.upto)


def timetable_of(contract: Contract, upto: int, since: int = 0, keeps_phase: bool = False) -> Timetable:
    """The timetable that fits a contract's schedule. Raises `ScheduleError`."""
    assert contract.expect is not None
    if schedule_of(contract.expect).is_rolling:
        return Intervals(contract, upto, since, keeps_phase)
    return Timetable(contract, upto)
