"""One contract's timetable: which slot each run fills, and which slots stay empty. It does no I/O.

A run fills the first free slot whose time has come when it starts, up to `grace` later. It may also start early by up
to `grace`, but no more than halfway back to the previous slot. A run that specifies its slot fills only that one, and
only if it is on time. A slot is missed when log time has passed its grace period, so that all earlier input has been
read. A validator that was down therefore reports a miss later, but never wrongly.

A run that reports no start fills the slot at which it was created, or else the one at which it ended.

Under `reports: end`, an ending without a start fills the slot that it follows, and a slot waits until its run would
have had to end.
"""

from __future__ import annotations

from collections.abc import Container
from hashlib import sha256
from itertools import islice, takewhile
from typing import NamedTuple

from finality.core.contracts.contract import Contract
from finality.core.hashing import encode
from finality.features.schedules.calendar.compiled import schedule_of
from finality.features.schedules.calendar.days_off import NEVER
from finality.features.schedules.validation_and_slots import slots

__all__ = ["AT_ONCE", "Owner", "Run", "Timetable"]

_DAY = 86_400 * 10**9
_KEPT = 1_000  # runs that are tracked individually
AT_ONCE = 1_000  # slots that one call decides


class Owner(NamedTuple):
    """What must run in each slot under `per: series`: a series with its values of the `splitBy` labels.

    `name` is a job name of that series, which the placeholder of a missed run needs in order to be selected.
    """

    series: str = ""
    labels: tuple[tuple[str, str], ...] = ()
    name: str = ""

    @property
    def key(self) -> tuple[str, tuple[tuple[str, str], ...]]:
        """The series (or else the job name) and the `splitBy` labels, which together identify what must run."""
        return self.series or self.name, self.labels

    @property
    def suffix(self) -> str:
        """A short hash of the series and labels, which is appended to the job keys of their missed slots."""
        return sha256(encode(self.key)).hexdigest()[:12]


class Run(NamedTuple):
    """A job that has started.

    - `at`: when it started, in ns UTC.
    - `slot`: the slot that it specifies itself, or 0.
    - `is_scheduled`: its scheduler started it for that slot.
    - `series`: its series, if it has one.
    - `is_unscheduled`: it is a manual run or a backfill.
    - `is_repeat`: an earlier event already showed that it had started.
    - `is_ending`: no start was reported, so `at` is its end.
    - `labels`: its values of the `splitBy` labels.
    - `seen`: when its first event was stored.
    - `has_other_cause`: its trigger is another cause, such as a push; see `unscheduled_triggers.py`.
    - `created`: for a run without a reported start, the time after which it started, or 0.
    - `is_success`: its contract has `successEvery`, so `at` is the time of its success.
    - `has_start_time`: one of its events has the field `start`.
    - `end`: when it ended, or 0.
    - `open_since`: for a run without a reported start, since when the job index has it as open, or 0.
    """

    job: str
    at: int
    slot: int = 0
    is_scheduled: bool = False
    series: str = ""
    is_unscheduled: bool = False
    is_repeat: bool = False
    is_ending: bool = False
    is_cancelled: bool = False
    name: str = ""
    labels: tuple[tuple[str, str], ...] = ()
    seen: int = 0
    has_other_cause: bool = False
    created: int = 0
    is_success: bool = False
    has_start_time: bool = False
    end: int = 0
    open_since: int = 0

    @property
    def owner(self) -> Owner:
        """The run's series and `splitBy` labels, which select its timetable under `per: series`."""
        return Owner(self.series, self.labels, self.name)


class Timetable:
    """Matches runs to a contract's slots (scheduled start times). Raises `ScheduleError` for an unusable schedule.

    - `upto`: all slots at or before this time (ns UTC) are decided.
    - `unjudged`: see `decide`. The caller empties it.
    - `series`: the series of the last run that filled a slot.
    - `since`: when the current interval of `Intervals` started, or else 0.
    - `lacks_starts`: the last run reported no start.
    - `is_changed`: the stored checkpoint is outdated. The caller resets this.
    """

    def __init__(self, contract: Contract, upto: int) -> None:
        assert contract.expect is not None
        self.contract = contract
        self.upto = self._resumed_at = upto
        self._expect = contract.expect
        self.schedule = schedule_of(contract.expect)
        self.grace = self.schedule.grace
        self.since = 0
        self._filled: dict[int, str] = {}
        self._runs: dict[str, int] = {}
        self._by_ending: dict[int, Run | None] = {}  # slots filled without a start, and another run for each
        self._early: set[int] = set()  # those of them whose ending came before the slot
        self._due: int | None = None  # the first slot after `upto`, once it is known
        self.unjudged: list[int] = []
        self.series = ""
        self.lacks_starts = self.is_changed = False

    def use(self, contract: Contract) -> None:
        """Continue under another version of the contract that expects the same runs."""
        self.contract = contract

    def next(self, count: int) -> list[int]:
        """Return the next `count` slots that are not decided yet."""
        return [slot for slot, _ in zip(slots(self._expect, self.upto), range(count), strict=False)]

    def began(self, run: Run) -> int | None:
        """Record a run's start, and return the slot that it fills. Return None if it fills none or already has one."""
        if run.is_unscheduled:
            return None
        if run.created and self._expect.reports != "end" and run.job not in self._runs:
            by_creation = self.began(run._replace(at=run.created, created=0))
            if by_creation is not None:
                return by_creation
        self._note_start(run)
        if (taken := self._runs.get(run.job)) in self._by_ending and not run.is_ending:
            return self._place_again(run, taken or 0)
        if run.job in self._runs or not self.upto < (run.slot or run.at + self.grace) <= run.at + self.grace:
            return None
        if run.slot and run.at > self.closes_at(run.slot):
            return None  # The slot is missed, whether or not it has been decided yet.
        if not run.slot and run.is_ending and self._expect.reports == "end":
            slot = self._last_free(run.at)
        elif not run.slot:
            slot = self._first_free(run.at)
        elif self._is_slot(run.slot):
            slot = None if run.slot in self._filled else run.slot
        else:  # The scheduler's times may differ a little from those in the contract.
            slot = self._first_free(run.slot) if run.is_scheduled else None
        if slot is None and self._by_ending and (own := self.own_slot(run)) in self._by_ending:
            slot = self._contest(own, run)
        if slot is not None:
            if run.is_ending and not run.slot and self._expect.reports != "end":
                self._by_ending[slot] = None
                self._early |= {slot} if run.at < slot else set()
            self._filled[slot] = run.job
            self._runs[run.job] = slot
            self.series = run.series or self.series
            for job in list(islice(self._runs, max(0, len(self._runs) - _KEPT))):
                del self._runs[job]
        return slot

    def own_slot(self, run: Run) -> int:
        """Return the slot that a run belongs to, whether or not it is already filled, or 0.

        That is the last slot for which the run's declared slot or its start was on time, or else the next one if the
        run was early for it.
        """
        at = run.slot or run.at
        is_end = run.is_ending and self._expect.reports == "end"
        found = 0
        for slot in slots(self._expect, at - (self._longest_wait() if is_end else self.grace) - 1):
            if slot > at:
                return found or (slot if slot - self.grace <= at and not is_end else 0)
            found = slot
        return found

    def fill_late(self, run: Run, slot: int) -> None:
        """Assign a late-reported run to a slot that was recorded as not judged, so that the run fills no later one."""
        self.began(run._replace(slot=slot))
        if not self.schedule.is_rolling:
            self._runs[run.job] = slot

    def filled_by(self, run: Run) -> int | None:
        """The slot that `began` has given to a run."""
        return self._runs.get(run.job)

    def slot_of(self, run: Run) -> int | None:
        """Return the slot that a run has filled, or None. A run from before a restart is matched by its start time."""
        if run.job in self._runs or run.is_unscheduled:
            return self._runs.get(run.job)
        slot = next(slots(self._expect, run.at - self.grace - 1), NEVER)
        return slot if slot <= min(self._resumed_at, run.at + self.grace) else None

    def overdue_slot(self, run: Run, missed: Container[int] = ()) -> int | None:
        """Under `reports: end`, return the empty slot for which a run ended too late, or None.

        The run's time limits count from that slot. `missed` holds the slots that are known to have stayed empty,
        perhaps before this timetable was resumed.
        """
        is_candidate = run.is_ending and not (run.slot or run.is_unscheduled or run.job in self._runs)
        if self._expect.reports != "end" or self.schedule.is_rolling or not is_candidate:
            return None
        for span in (_DAY // 24, _DAY, 32 * _DAY):  # A frequent schedule is searched only near the run.
            earlier = slots(self._expect, run.at - span)
            if slot := max(takewhile(lambda slot: slot <= run.at, earlier), default=0):
                is_empty = slot not in self._runs.values() and (slot > self._resumed_at or slot in missed)
                return slot if self.closes_at(slot) < run.at and is_empty else None
        return None

    def closes_at(self, slot: int) -> int:
        """When an empty slot counts as missed."""
        if self._expect.reports != "end":
            return slot + self.grace
        finish = self.schedule.finish_time(slot, slot) if self.contract.finish_by else 0
        return max(slot + self.grace, slot + (self.contract.deadline or 0), finish)

    def misses(self, log_time: int, blind_until: int = 0) -> list[tuple[int, Owner | None]]:
        """Return the slots that have stayed empty up to `log_time`, each paired with None for the contract as a whole.

        `PerSeries` overrides this to return the series that missed each slot.
        """
        return [(slot, None) for slot in self.decide(log_time, blind_until)]

    def start_at(self, first: int) -> None:
        """Start checking slots at the time `first`. A dry run knows that time only after it has read all runs."""
        self.upto, self._due = first - 1, None

    def wake_time(self) -> int:
        """Return the earliest log time at which the next slot can count as missed."""
        if self._due is None:
            self._due = next(slots(self._expect, self.upto), NEVER)
        return self.closes_at(self._due)

    def decide(self, log_time: int, blind_until: int = 0) -> list[int]:
        """Return the slots that have stayed empty up to `log_time`.

        All input before `log_time` has been read, except for input from before `blind_until`. An empty slot whose run
        may have been in that input goes to `unjudged` instead. One call decides a bounded number of slots, and later
        calls continue.
        """
        over = log_time - self.grace
        if over <= self.upto:
            return []
        due: list[int] = []
        if self._due is None or self._due <= over:
            self._due = NEVER
            for slot in slots(self._expect, self.upto):
                if self.closes_at(slot) > log_time or len(due) == AT_ONCE:
                    self._due, over = slot, min(over, slot - 1)
                    break
                due.append(slot)
        self.upto = over
        empty = [slot for slot in due if self._filled.pop(slot, None) is None]
        self._by_ending = {slot: run for slot, run in self._by_ending.items() if slot > over}
        self._early &= self._by_ending.keys()
        hidden = [slot for slot in empty if blind_until and slot - self.grace <= blind_until]
        self.unjudged += hidden
        return empty[len(hidden) :]

    def _note_start(self, run: Run) -> None:
        self.is_changed |= self.lacks_starts != run.is_ending
        self.lacks_starts = run.is_ending

    def _contest(self, slot: int, run: Run) -> int | None:
        """Resolve two runs that compete for a slot filled by a run without a reported start. Return the slot if `run`
        wins.

        A punctual start wins against an ending that came before the slot, because that may belong to the previous run.
        """
        if run.is_ending or slot not in self._early:
            self._by_ending[slot] = run
            return None
        self._runs.pop(self._filled[slot], None)
        self._early.remove(slot)
        del self._by_ending[slot]
        return slot

    def _place_again(self, run: Run, taken: int) -> int | None:
        """Match a run to a slot again because its start arrived after its ending, which may have taken the next run's
        slot.
        """
        del self._filled[taken], self._runs[run.job]
        waiting = self._by_ending.pop(taken)
        self._early.discard(taken)
        slot = self.began(run)
        if waiting is not None and slot != taken:
            self.began(waiting)
        return None if slot == taken else slot

    def _longest_wait(self) -> int:
        return max(self.grace, self.contract.deadline or 2 * _DAY * bool(self.contract.finish_by))

    def _last_free(self, end: int) -> int | None:
        longest = self._longest_wait()
        before = takewhile(lambda slot: slot <= end, slots(self._expect, max(self.upto, end - longest - 1)))
        slot = max((slot for slot in before if slot not in self._filled), default=None)
        return slot if slot is not None and end <= self.closes_at(slot) else None

    def _is_slot(self, time: int) -> bool:
        return next(slots(self._expect, time - 1), None) == time

    def _first_free(self, at: int) -> int | None:
        """Return the first free slot that a run at this time can fill. Only the slots around it are computed."""
        before: int | None = None
        for slot in slots(self._expect, max(at - self.grace - 1, self.upto - _DAY)):
            early = self.grace if before is None else min(self.grace, (slot - before) // 2)
            if slot - early > at:
                break
            if slot > self.upto and slot not in self._filled:
                return slot
            before = slot
        return None
