"""The timetable of a contract with `per: series`, in which each series and `splitBy` value must run separately.

A first run that is reported up to an hour late, and is not marked as history, has the slots since then judged too, even
if later runs were reported before it. Under `successEvery`, a series that first runs after the contract was applied
counts its interval from the start of that run, whatever its result.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import islice

from finality.calendar.days_off import NEVER
from finality.core.contracts.contract import Contract
from finality.core.series_aliases import Aliases
from finality.features.schedules.companions import Companions, expects_companions
from finality.features.schedules.intervals import timetable_of
from finality.features.schedules.run_facts import MAX_OWNERS, OwnerNote
from finality.features.schedules.slot_assignment import Rank, claim_of
from finality.features.schedules.timetable import AT_ONCE, Owner, Silence, StartedRun, Timetable
from finality.index.series_members import SILENCE, SILENT_SLOTS

_LATEST_REPORT = 3_600 * 10**9  # An older first run is an import, and makes no decided slot a miss.
_MAX_BYTES = 400_000  # The size limit for the names of a contract's series, which are stored in one record.


@dataclass
class _Owed:
    """The timetable of one series, with its `splitBy` values, under `per: series`.

    `starts` holds its runs' start times in order, from the last one before the undecided slots. `first` is the
    earliest start that it has had.
    """

    owner: Owner
    timetable: Timetable
    starts: list[int]
    first: int


class PerSeries(Timetable):
    """Keeps one timetable for each series. Until a series has run, the schedule applies to the contract as a whole.

    `is_full` means that a series or a `splitBy` value was left out because of the limit.
    """

    def __init__(
        self,
        contract: Contract,
        upto: int,
        since: int = 0,
        owners: Iterable[OwnerNote] = (),
        keeps_phase: bool = False,
    ) -> None:
        super().__init__(contract, upto)
        self._keeps_phase = keeps_phase
        self._whole = timetable_of(contract, upto, since, keeps_phase)
        self._whole.starts = self.starts
        self._owed: dict[object, _Owed] = {}
        self._first_runs: dict[object, StartedRun] = {}  # of each `splitBy` value under an interval
        self.reopens_from = upto  # A late first run must not decide the slots up to this time again.
        self._wake_at = self._whole.wake_time()
        self._bytes = 0
        self.is_full = False
        for owner, last, own_since in owners:
            self._add(owner, last * 10**6, own_since * 10**6, upto)
        self.since = self._earliest_interval()

    def notes(self) -> tuple[OwnerNote, ...]:
        """Return the state of each expected series, for the checkpoint from which another validator can continue."""
        return tuple(
            OwnerNote(owed.owner, owed.starts[0] // 10**6, owed.timetable.since // 10**6)
            for owed in self._owed.values()
        )

    def enrol(self, run: StartedRun) -> None:
        """Start expecting runs of a run's series, unless the run was manual or is too old to show that it is in use.

        A `splitBy` value must also look scheduled, because a script cannot tell that someone has run it by hand.
        A first run that is reported late has the effect that it would have had in time, also on decided slots.
        """
        if run.is_unscheduled or not run.owner.key[0] or run.owner.key in self._owed:
            return
        if run.at < self.upto - SILENCE and self._silent_from(run.at) <= self.upto:
            return
        if (first := self._first_expected(run) if run.labels else run) is not None:
            since = self._expected_from(first)
            self._add(first.owner, first.at, since, min(self.upto, since))
            self.of(first).known_from = since

    def enrol_stored(self, runs: Sequence[StartedRun]) -> None:
        """Enrol stored runs, which are given newest first. The values that have run only once come last."""
        counts = Counter(run.owner.key for run in runs)
        for run in sorted(runs, key=lambda run: run.at if run.labels and counts[run.owner.key] == 1 else 0):
            self.enrol(run)

    def close_past(self) -> None:
        """Keep a late first run from making a miss of any slot that has been decided so far."""
        self.reopens_from = max(self.reopens_from, self.upto)

    def retire(self, owner: Owner) -> None:
        """Stop expecting runs of a series, with these `splitBy` values, until it runs again."""
        if (owed := self._owed.pop(owner.key, None)) is not None:
            self.close_past()
            self._bytes -= len(ascii(owed.owner))
            self.is_changed = True
            self.is_full = False

    def rename(self, aliases: Aliases) -> None:
        """Expect each series under its current name. If it was expected under two, the one that ran last remains."""
        for key, owed in list(self._owed.items()):
            if current := aliases.former.get((self.contract.tenant, owed.owner.key[0])):
                del self._owed[key]
                owed.owner = owed.owner.named(current)
                rival = self._owed.get(owed.owner.key, owed)
                self._owed[owed.owner.key] = max(owed, rival, key=lambda one: one.starts[-1])
                self._bytes = sum(len(ascii(one.owner)) for one in self._owed.values())
                self.is_changed = True

    def keep(self, owner: Owner, slot: int) -> None:
        """Count a paused slot as activity, so that a `splitBy` value does not stop being expected during a
        long pause.
        """
        if (owed := self._owed.get(owner.key)) is not None:
            insort(owed.starts, slot)

    def of(self, run: StartedRun) -> Timetable:
        """Return the timetable of a run's series, or that of the whole contract if the series is not expected."""
        owed = self._owed.get(run.owner.key)
        timetable = self._whole if owed is None else owed.timetable
        timetable.span = self.span
        return timetable

    def began(self, run: StartedRun) -> int | None:
        """Record a run's start in its series' timetable, and return the slot that it fills, or None."""
        if not run.is_unscheduled and self.starts.learn(run):
            self.is_changed = True
            self._wake_at = self._whole.wake_time()
        self.enrol(run)
        timetable = self.of(run)
        if timetable is not self._whole:
            self._whole.span = self.span
            self._whole.began(run)
            self._whole.emptied.clear()
        slot = timetable.began(run)
        if not run.is_unscheduled:
            self._note_start(run)
            if (owed := self._owed.get(run.owner.key)) is not None:
                self._add_start(owed, run)
        self._wake_at = min(self._wake_at, timetable.wake_time())
        return slot

    def use(self, contract: Contract) -> None:
        """Switch all timetables to another version of the contract that expects the same runs."""
        super().use(contract)
        for timetable in (self._whole, *(owed.timetable for owed in self._owed.values())):
            timetable.use(contract)

    def silence_of(self, slot: int) -> Silence:
        """Describe the silence of a slot that the contract as a whole has missed."""
        return self._whole.silence_of(slot)

    def closes_at(self, slot: int) -> int:
        """Return the time at which an empty slot counts as missed."""
        return self._whole.closes_at(slot)

    def start_at(self, first: int) -> None:
        """Start checking the contract at the time `first`, and each series at its own first run."""
        super().start_at(first)
        self._whole.start_at(first)
        for owed in self._owed.values():
            owed.timetable.start_at(owed.first)

    def wake_time(self) -> int:
        """Return the earliest log time at which any series can have a missed slot."""
        return self._wake_at

    def misses(self, log_time: int, blind_until: int = 0) -> list[tuple[int, Owner | None]]:
        """Return the slots that have stayed empty up to `log_time`, each with the series that missed it.

        The series is None if the contract as a whole missed the slot. The more series there are, the fewer slots one
        call decides.
        """
        if self._wake_at <= log_time:
            count = max(1, min(10, AT_ONCE // (1 + len(self._owed))))
            log_time = min(log_time, self.closes_at(self._nth_slot(self.upto, count)))
        self._whole.moved()  # This lets it forget the runs that have a timetable of their own.
        first = min((owed.first for owed in self._owed.values()), default=NEVER)
        found = [miss for miss in self._whole.misses(log_time, blind_until) if miss[0] < first]
        self.reopens_from = max([self.reopens_from, *(slot for slot, _ in found)])
        timetables = [self._whole, *(owed.timetable for owed in self._owed.values())]
        for owed in list(self._owed.values()):
            found += [(slot, owed.owner) for slot in owed.timetable.take_emptied(blind_until)]
            for slot in owed.timetable.decide(log_time, blind_until):
                if slot > owed.first and not self._has_aged(owed, slot):
                    found.append((slot, owed.owner))
                elif slot > owed.starts[-1]:
                    self.retire(owed.owner)
        self.unjudged += sorted({slot for one in timetables for slot in one.unjudged})
        for one in timetables:
            one.unjudged = []
        self.upto, self.since = self._whole.upto, self._earliest_interval()
        for owed in self._owed.values():
            del owed.starts[: max(0, bisect_right(owed.starts, self.upto) - 1)]
        self._wake_at = min(one.wake_time() for one in timetables)
        return sorted(found, key=lambda miss: miss[0])

    def _first_expected(self, run: StartedRun) -> StartedRun | None:
        """Return the run from which a `splitBy` value is expected, now that it has this one, or None.

        That is its first run that is on time for a slot. Under an interval, it is a further value's second run.
        """
        if not self.schedule.is_rolling:
            claim = claim_of(self.contract, self.schedule, run, self.implies_end)
            return run if claim.slots and claim.rank != Rank.ENDED_LATE else None
        other = self._first_runs.setdefault(run.owner.key, run)
        if len(self._first_runs) > 2 * MAX_OWNERS:
            del self._first_runs[next(iter(self._first_runs))]
        if other.job != run.job:
            return max(run, other, key=lambda one: one.at)
        return None if any(owed.owner.key[0] == run.owner.key[0] for owed in self._owed.values()) else run

    def _add(self, owner: Owner, last: int, since: int, upto: int) -> None:
        if len(self._owed) >= MAX_OWNERS or self._bytes > _MAX_BYTES:
            self.is_full = True
            return
        timetable = timetable_of(self.contract, upto, since if upto else 0, self._keeps_phase)
        timetable.starts = self.starts
        self._owed[owner.key] = _Owed(owner, timetable, [last], last)
        self._bytes += len(ascii(owner))
        self._wake_at = min(self._wake_at, timetable.wake_time())
        self.is_changed = True

    def _add_start(self, owed: _Owed, run: StartedRun) -> None:
        """Record a start. If it precedes the series' first known run, the series is expected from then on."""
        insort(owed.starts, run.at)
        if (since := self._expected_from(run)) < owed.first == owed.timetable.known_from:
            owed.timetable.reach_back(since)
            self.is_changed = True
        owed.first = min(owed.first, run.at)

    def _expected_from(self, first: StartedRun) -> int:
        is_import = first.is_history or first.at < self.upto - _LATEST_REPORT
        return max(first.at, self.upto if is_import else min(self.upto, self.reopens_from))

    def _earliest_interval(self) -> int:
        return min((owed.timetable.since for owed in self._owed.values()), default=self._whole.since)

    def _nth_slot(self, after: int, count: int) -> int:
        if self.schedule.is_rolling:
            return after + count * self.schedule.interval
        return next(islice(self.schedule.slots(after), count - 1, None), NEVER)

    def _silent_from(self, last: int) -> int:
        return max(last + SILENCE, self._nth_slot(last + self.grace, SILENT_SLOTS))

    def _has_aged(self, owed: _Owed, slot: int) -> bool:
        """Whether a label value is no longer expected, after a long silence in which its series ran.

        A whole series never expires in this way.
        """
        last = owed.starts[bisect_right(owed.starts, slot) - 1]
        if not owed.owner.labels or slot <= last + SILENCE or slot <= (silent := self._silent_from(last)):
            return False
        others = [one.starts for one in self._owed.values() if one.owner.key[0] == owed.owner.key[0]]
        return any(bisect_right(starts, silent) < bisect_right(starts, self.closes_at(slot)) for starts in others)


def timetable_for(
    contract: Contract, upto: int, since: int = 0, owners: Iterable[OwnerNote] = (), keeps_phase: bool = False
) -> Timetable:
    """Create a contract's timetable. Stored `owners` from a version with other `splitBy` labels are left out."""
    if expects_companions(contract):
        return Companions(contract, upto, owners)
    if contract.expect is None or contract.expect.per != "series":
        return timetable_of(contract, upto, since, keeps_phase)
    kept = [note for note in owners if dict(note.owner.labels).keys() == set(contract.split_by)]
    return PerSeries(contract, upto, since, kept, keeps_phase)


def owners_of(timetable: Timetable) -> tuple[OwnerNote, ...]:
    """Return the state of each series that a timetable follows separately."""
    return timetable.notes() if isinstance(timetable, PerSeries | Companions) else ()
