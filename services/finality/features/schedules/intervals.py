"""The timetable of a contract whose next run is due at an interval after the previous one."""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from heapq import heappop, heappush
from itertools import pairwise

from finality.core.contracts.contract import Contract
from finality.features.schedules.calendar.compiled import schedule_of
from finality.features.schedules.timetable import AT_ONCE, Placed, Run, Timetable

__all__ = ["Intervals", "timetable_of"]

_MINUTE = 60 * 10**9
_KEPT = 100  # A late report is compared with this many of the latest runs, and as many empty slots.


class Intervals(Timetable):
    """A timetable with a rolling interval. Runs fill no slots; each run and each miss restarts the interval.

    An interval that has ended by `upto` is not a miss. The next one starts at `upto`, because a shorter interval must
    not apply to the past. With `keeps_rhythm`, it starts where the last one ended.
    """

    def __init__(self, contract: Contract, upto: int, since: int = 0, keeps_rhythm: bool = False) -> None:
        super().__init__(contract, upto)
        self._runs_ahead: list[int] = []  # a heap of the times of runs that `decide` has not reached
        self._run_times: list[int] = []  # sorted
        self._empty: deque[int] = deque(maxlen=_KEPT)  # in the order in which they were decided
        self._restart(since or upto)
        if self._end <= upto and not keeps_rhythm:
            self._restart(upto)

    def began(self, run: Run) -> None:
        """Record the start of a run, or its success under `successEvery`, so that it restarts the interval."""
        if run.is_unscheduled and not self.expect.success_every:
            return
        if run.at > self.since:
            self.series = run.series or self.series
            if not run.lacks_success:
                heappush(self._runs_ahead, run.at)
        if not run.lacks_success and run.at not in self._run_times:
            self._insert(run.at)

    def count_from(self, run: Run, slot: int) -> None:
        """Count the next interval from a run that was reported after its slot, and not from the slot."""
        slot = self._repaired_by(run.at) or slot
        is_its_run = run.at < slot < self.schedule.due_after(run.at - run.at % 10**9)
        if self.since == slot and is_its_run and (self.expect.success_every or not run.is_unscheduled):
            self._restart(run.at)
            next_minute = slot - slot % _MINUTE + _MINUTE  # Two slots in one minute would get the same job key.
            self._restart(self.since + max(0, next_minute - self._end))

    def placed(self, run: Run) -> Placed:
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

    def wake_time(self) -> int:
        """Return the log time at which the current interval is missed, or at which the next recorded run
        restarts it.
        """
        return min([self._end + self.grace, *self._runs_ahead[:1], *map(self.closes_at, self.emptied)])

    def take_emptied(self, blind_until: int) -> list[int]:
        """Return and forget the slots that late reports have revealed, unless input of their interval is missing."""
        slots = super().take_emptied(blind_until + self.schedule.interval)
        self._empty.extend(slots)
        return slots

    def decide(self, log_time: int, blind_until: int = 0) -> list[int]:
        """Return the ends of the intervals that passed without a run up to `log_time`; see `Timetable.decide`."""
        missed: list[int] = []
        for _ in range(AT_ONCE):
            while self._runs_ahead and self._runs_ahead[0] <= min(log_time, self._end + self.grace):
                self._restart(max(self.since, heappop(self._runs_ahead)))
            if self._end + self.grace > log_time:
                self.upto = max(self.upto, log_time - self.grace)
                break
            if self._end > self.resumed_at:
                (self.unjudged if 0 < self.since <= blind_until else missed).append(self._end)
                self._empty.append(self._end)
            self.upto = max(self.upto, self._end)
            self._restart(self._end)
        return missed

    def _insert(self, at: int) -> None:
        """Record the time of a run, and look for a miss on either side of it that `decide` has passed over."""
        self.emptied = {slot for slot in self.emptied if not self._is_in_time(at, slot)}
        place = bisect_left(self._run_times, at)
        self._run_times.insert(place, at)
        is_too_old = place == 0 and len(self._run_times) > _KEPT  # The run that followed it may be forgotten.
        for before, after in pairwise([] if is_too_old else self._run_times[max(0, place - 1) : place + 2]):
            if after - before > self.schedule.interval and (repaired := self._repaired_by(before)):
                due = self.schedule.due_after(before - before % 10**9)
                # A miss cannot be withdrawn, so one that still stands between the two runs takes the place of `due`.
                has_miss = any(max(before, repaired) < slot < after - self.grace for slot in self._empty)
                has_same_key = any(slot // _MINUTE == due // _MINUTE for slot in self._empty)
                if due < min(self.since, after - self.grace) and not (has_miss or has_same_key):
                    self.emptied.add(due)
        del self._run_times[:-_KEPT]

    def _repaired_by(self, at: int) -> int:
        """Return the empty slot to which the job index gives a run at this time (see `slot_of`), or 0."""
        slots = [slot for slot in self._empty if self._is_in_time(at, slot)]
        in_step = (slot for slot in slots if (slots[-1] - slot) % self.schedule.interval == 0)
        return min(in_step, key=lambda slot: abs(slot - at), default=0)

    def _is_in_time(self, at: int, slot: int) -> bool:
        return slot - self.schedule.interval + 10**9 <= at <= slot + self.grace

    def _restart(self, at: int) -> None:
        # The checkpoint stores it in ms, and a resumed timetable must compute the same slots.
        self.since = at - at % 10**9
        self._end = self.schedule.due_after(self.since)


def timetable_of(contract: Contract, upto: int, since: int = 0, keeps_rhythm: bool = False) -> Timetable:
    """The timetable that fits a contract's schedule. Raises `ScheduleError`."""
    assert contract.expect is not None
    if schedule_of(contract.expect).is_rolling:
        return Intervals(contract, upto, since, keeps_rhythm)
    return Timetable(contract, upto)
