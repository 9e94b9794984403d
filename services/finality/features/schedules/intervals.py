"""The timetable of a contract whose next run is due at an interval after the previous one.

An added slot has seconds in its job key, and its metric `finality.silent_since` says from when a run would have
prevented it. A late report is compared with the latest 100 runs and empty slots since the schedule changed, or after a
restart with the latest 10 missed slots.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterable, Iterator
from heapq import heappop, heappush
from itertools import islice, pairwise, takewhile

from finality.calendar.compiled import schedule_of
from finality.calendar.days_off import NEVER
from finality.core.contracts.contract import Contract
from finality.features.schedules.timetable import AT_ONCE, Placed, StartedRun, Timetable

__all__ = ["Intervals", "timetable_of"]

_SECOND = 10**9
_MINUTE = 60 * _SECOND
_KEPT = 100  # A late report is compared with this many of the latest runs, and as many empty slots.


class Intervals(Timetable):
    """A timetable with a rolling interval. Runs fill no slots; each run and each miss restarts the interval.

    An interval that has ended by `upto` is not a miss. The next one starts at `upto`, because a shorter interval must
    not apply to the past. With `keeps_phase`, it starts where the last one ended.

    A missed slot cannot be withdrawn, but the job index stops counting it once a run is known in its window. After a
    late report, the timetable therefore only adds the slots that are lacking between two runs. An added slot is out of
    step with the others, so its window begins at the earlier run, and any further run in that time takes it back.
    """

    def __init__(self, contract: Contract, upto: int, since: int = 0, keeps_phase: bool = False) -> None:
        super().__init__(contract, upto)
        self._runs_ahead: list[int] = []  # a heap of the times of runs that `decide` has not reached
        self._run_times: list[int] = []  # sorted
        self._windows: dict[int, int] = {}  # For each empty slot, only a run from this time on can have prevented it.
        self._added: set[int] = set()
        self._counts_from = 0  # the start of the next slot's window, if a late report has moved that slot out of step
        self._reopened = range(0)  # the time by which `reach_back` has moved the start of the first interval
        self._restart(since or upto)
        if self._end <= upto and not keeps_phase:
            self._restart(upto)

    def began(self, run: StartedRun) -> None:
        """Record the start of a run, or its success under `successEvery`, so that it restarts the interval."""
        if run.is_unscheduled and not self.expect.success_every:
            return
        if run.at > self.since:
            self.series = run.series or self.series
            if not run.lacks_success:
                heappush(self._runs_ahead, run.at)
        if not run.lacks_success:
            self._insert(run.at)
            if run.reported > self.resumed_at + self.grace:  # The last validator has dealt with earlier reports.
                self._recount(run.at)

    def recall(self, runs: Iterable[StartedRun]) -> None:
        """Add the stored runs that are not in memory, so that no slot is added where they have run."""
        for run in runs:
            at = run.succeeded if self.expect.success_every else 0 if run.is_unscheduled else run.at
            if at:
                self._insert(at)

    def recall_slots(self, slots: Iterable[int]) -> None:
        """Add the empty slots from the checkpoint."""
        for slot in slots:
            self._windows.setdefault(slot, slot - self.schedule.interval + _SECOND)

    def unknown_period(self, run: StartedRun) -> tuple[int, int] | None:
        """Return the time from a late run until the runs in memory begin, or None."""
        if run.at >= self.known_from or not self._is_in_a_window(run.at):
            return None
        return run.at - self.schedule.interval, self.upto + self.grace  # An earlier start can have a later success.

    def added_since(self, slot: int) -> int:
        """Return the start of a slot's window if the slot is out of step with the others, or else 0."""
        return self._windows[slot] if slot in self._added else 0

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
        """Start the first interval at the time `first` instead of `known_from`, and add the slots that are lacking."""
        self._reopened = range(first, self._reopened.stop or self.known_from + 1)
        self.known_from = first
        self.resumed_at = min(self.resumed_at, first)
        self._runs_ahead = sorted({*self._runs_ahead, *self._run_times})
        self._recount(first)

    def wake_time(self) -> int:
        """Return the log time at which the current interval is missed, or at which the next recorded run
        restarts it.
        """
        return min([self._end + self.grace, *self._runs_ahead[:1], *map(self.closes_at, self.emptied)])

    def take_emptied(self, blind_until: int) -> list[int]:
        """Return and forget the slots that late reports have revealed, unless input of their interval is missing."""
        return super().take_emptied(blind_until + self.schedule.interval)

    def decide(self, log_time: int, blind_until: int = 0) -> list[int]:
        """Return the ends of the intervals that passed without a run up to `log_time`; see `Timetable.decide`."""
        missed: list[int] = []
        for _ in range(AT_ONCE):
            while self._runs_ahead and self._runs_ahead[0] <= min(log_time, self._end + self.grace):
                self._restart(max(self.since, heappop(self._runs_ahead)))
            if self._end + self.grace > log_time:
                self.upto = max(self.upto, log_time - self.grace)
                break
            if self._end > self.resumed_at or self._counts_from:
                slot = self._record(self._end, self._counts_from)
                (self.unjudged if 0 < self.since <= blind_until else missed).append(slot)
            self.upto = max(self.upto, self._end)
            self._restart(self._end)
        return missed

    def _insert(self, at: int) -> None:
        if at not in self._run_times:
            insort(self._run_times, at)
        if len(self._run_times) > _KEPT:
            self.known_from = max(self.known_from, self._run_times.pop(0))
        for slot in [slot for slot in self.emptied if self._is_in_window(at, slot)]:
            self.emptied.remove(slot)
            del self._windows[slot]

    def _recount(self, at: int) -> None:
        """Add the slots that are lacking on either side of a run that was reported after its slot."""
        starts = self._run_times
        if self.known_from in self._reopened:
            starts = [self.known_from, *(time for time in starts if time > self.known_from)]
        place = bisect_left(starts, at)
        times = [*starts, NEVER][max(0, place - 1) : place + 2]
        is_late = at in times and (self._is_in_a_window(at) or 0 < self._counts_from <= at < self.since)
        for before, after in pairwise(times) if is_late else ():
            if before in self._reopened:
                self._add_leading(before - before % _SECOND, after)
            if before == at or self._is_in_a_window(before):
                self._add_lacking(before - before % _SECOND, after)

    def _standing(self, before: int, after: int) -> list[int]:
        return [slot for slot, since in self._windows.items() if before < since and slot + self.grace < after]

    def _add_leading(self, before: int, after: int) -> None:
        """Add the slots between two runs that are at least a whole interval before the first one that stands."""
        last = min(self._standing(before, after), default=0) - self.schedule.interval
        for slot in takewhile(lambda end: end <= last, islice(self._bounds(before), 1, 1 + _KEPT)):
            self.emptied.add(self._record(slot, before + _SECOND))

    def _add_lacking(self, before: int, after: int) -> None:
        standing = len(self._standing(before, after))
        bounds = islice(self._bounds(before), standing, standing + 1 + _KEPT)
        start = next(bounds)
        if after > self.upto + self.grace:  # `decide` has not reached the next run, and will find the remaining slots.
            if self.since != start or self._counts_from:
                self._restart(start)
                self._counts_from = before + _SECOND if standing or self._end <= self.resumed_at else 0
            return
        for slot in takewhile(lambda end: end + self.grace < after, bounds):
            self.emptied.add(self._record(slot, before + _SECOND))

    def _bounds(self, start: int) -> Iterator[int]:
        """Yield `start`, and then the end of each further interval without a run."""
        while True:
            yield start
            start = self.schedule.due_after(start)

    def _record(self, slot: int, since: int) -> int:
        """Remember an empty slot, and return its time, which is a little earlier if another slot has that time.

        `since` is the start of its window if it is out of step, and otherwise 0.
        """
        while slot in self._windows:
            since = since or slot - self.schedule.interval + _SECOND
            slot -= _SECOND
        if since or any(other // _MINUTE == slot // _MINUTE for other in self._windows):
            self._added.add(slot)
        self._windows[slot] = since or slot - self.schedule.interval + _SECOND
        for oldest in sorted(self._windows.keys() - self.emptied - {slot})[: max(0, len(self._windows) - _KEPT)]:
            self._reopened = range(0)
            self._added.discard(oldest)
            del self._windows[oldest]
        return slot

    def _is_in_a_window(self, at: int) -> bool:
        return at in self._reopened or any(self._is_in_window(at, slot) for slot in self._windows)

    def _is_in_window(self, at: int, slot: int) -> bool:
        return self._windows[slot] <= at <= slot + self.grace

    def _restart(self, at: int) -> None:
        # The checkpoint stores it in ms, and a resumed timetable must compute the same slots.
        self.since = at - at % _SECOND
        self._counts_from = 0
        self._end = self.schedule.due_after(self.since)


def timetable_of(contract: Contract, upto: int, since: int = 0, keeps_phase: bool = False) -> Timetable:
    """The timetable that fits a contract's schedule. Raises `ScheduleError`."""
    assert contract.expect is not None
    if schedule_of(contract.expect).is_rolling:
        return Intervals(contract, upto, since, keeps_phase)
    return Timetable(contract, upto)
