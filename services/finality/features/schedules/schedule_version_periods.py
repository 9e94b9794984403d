"""Divides the life of a contract into periods with one schedule each, and gives each slot and each run to one of them.

A period has the slots after its start, up to and including its end. It keeps judging them after it has ended, so an
edit neither drops a slot that was due nor adds one to the past. A removal drops only the slots that were still open.
Times are ns UTC.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from finality.calendar.compiled import schedule_of
from finality.calendar.days_off import NEVER, DaysOff
from finality.clock import NS_PER_DAY, NS_PER_MS
from finality.core.contracts.contract import Contract
from finality.features.schedules.contract_versions import Version
from finality.features.schedules.expected_runs import Decided
from finality.features.schedules.per_series import PerSeries, owners_of, timetable_for
from finality.features.schedules.timetable import StartedRun, Timetable
from finality.features.schedules.validation_and_slots import fault_of

_KEPT_NS = 7 * NS_PER_DAY  # A run of an ended period may still report, for example that it was cancelled.


@dataclass(eq=False)
class Period:
    """The time in which a contract had one schedule. Edits that leave the schedule alone continue it."""

    timetable: Timetable
    since: int
    until: int = NEVER
    withdrawn_at: int = NEVER  # A removal of the contract has withdrawn the slots that close after this time.
    former_graces: tuple[tuple[int, int], ...] = ()  # Each earlier `grace` of its first slot, and when it was replaced.

    @property
    def is_open(self) -> bool:
        """Whether the period may still have a slot to decide."""
        if self.timetable.upto >= self.until:
            return False
        return not self.is_removed or self.timetable.wake_time() <= self.withdrawn_at

    @property
    def is_removed(self) -> bool:
        """Whether the contract was removed after this period, even if it has been applied again since."""
        return self.withdrawn_at != NEVER

    def timetable_of(self, run: StartedRun) -> Timetable:
        """Return the timetable of a run's series, limited to the slots of this period."""
        self.timetable.span = (self.since, self.until)
        return self.timetable.of(run)

    def has_slot(self, slot: int) -> bool:
        """Whether a slot lies in this period."""
        return self.since < slot <= self.until

    def earliest_start(self, slot: int) -> int:
        """Return the earliest start of a run for a slot. A shorter `grace` does not apply to runs before the edit."""
        former = [grace for grace, replaced in self.former_graces if slot - grace < replaced]
        return slot - max([self.timetable.grace, *former])

    def with_former_grace(self, run: StartedRun) -> StartedRun:
        """Move a start from before the edit into the first slot's grace period, if it was in a former one."""
        timetable = self.timetable
        if run.at > self.since or not self.former_graces:
            return run
        first = next(timetable.schedule.slots(self.since), NEVER)
        if not any(first - grace <= run.at <= replaced for grace, replaced in self.former_graces):
            return run
        is_nearest = next(timetable.schedule.slots(2 * run.at - first), NEVER) == first
        return run._replace(at=max(run.at, first - timetable.grace)) if is_nearest else run


class Periods:
    """The successive schedules of one contract, as periods, oldest first.

    `note` is the stored checkpoint, which records how far their slots have been decided.
    """

    def __init__(self, versions: Sequence[Version], note: Decided | None, now_ns: int) -> None:
        self.all: list[Period] = []
        self._versions: list[Version] = []
        progress = now_ns if note is None else (note.earlier[0] if note.earlier else note.upto) * NS_PER_MS
        for version, following in zip(versions, [*versions[1:], None], strict=True):
            if following is None or following.since > progress - _KEPT_NS:
                self.add(version)
        for previous, period in zip([None, *self.all], self.all, strict=False):
            if note is None:
                period.timetable = timetable_for(period.timetable.contract, _first_check(period, now_ns))
            else:
                period.timetable = _resumed(period, previous, note)

    @property
    def latest(self) -> Version:
        """The newest contract version that was added."""
        return self._versions[-1]

    def open(self) -> list[Period]:
        """The periods that may still have a slot to decide."""
        return [period for period in self.all if period.is_open]

    def add(self, version: Version, leeway_ns: int = 0) -> None:
        """Add the contract's next version. A changed schedule starts a new period.

        A removal withdraws the undecided slots, except those that had closed `leeway_ns` before it.
        """
        contract = version.contract
        last = self.all[-1] if self.all and self.all[-1].until == NEVER else None
        self._versions.append(version)
        if contract is not None and last is not None and _has_same_slots(contract, last.timetable.contract):
            if isinstance(last.timetable, PerSeries) and _selection(contract) != _selection(last.timetable.contract):
                last.timetable.close_past()  # The earlier runs of a newly selected series have not been read.
            last.timetable.use(contract)
            return
        if last is not None:
            last.until = version.since
        if contract is None:
            for period in self.all:
                period.withdrawn_at = min(period.withdrawn_at, version.since - leeway_ns)
        elif contract.expect is not None and not fault_of(contract.expect)[0]:
            timetable = _following(contract, version.since, last)
            self.all.append(Period(timetable, version.since, former_graces=_former_graces(last, timetable)))
        while len(self.all) > 1 and not self.all[0].is_open and self.all[0].until < version.since - _KEPT_NS:
            del self.all[0]
        while len(self._versions) > 1 and self._versions[1].since < version.since - _KEPT_NS:
            del self._versions[0]

    def first_run_time(self) -> int:
        """The earliest time at which a run can have started that fills an undecided slot."""
        return min((period.earliest_start(period.timetable.upto) for period in self.open()), default=NEVER)

    def early_start(self) -> int:
        """Return the earliest start of a run that could fill the next slot, if that predates the newest
        version, or 0.
        """
        timetable = self.all[-1].timetable
        earliest = self.all[-1].earliest_start(next(timetable.schedule.slots(timetable.upto), NEVER))
        return earliest if self.all[-1].until == NEVER and earliest < self.latest.since else 0

    def unsettled_since(self) -> int:
        """Return the time from which runs may have been read but not yet applied to the rolling interval, or
        `NEVER`.
        """
        timetable = self.all[-1].timetable
        return timetable.upto + timetable.grace if timetable.schedule.is_rolling else NEVER

    def former_selection(self) -> Contract | None:
        """Return a version with undecided slots that was removed or selects other runs than the newest, or None."""
        newest = self.latest.contract
        for period in self.open():
            contract = period.timetable.contract
            is_replaced = newest is not None and period.until != NEVER and _selection(contract) != _selection(newest)
            if is_replaced or period.is_removed:
                return contract
        return None

    def contract_at(self, time: int) -> Contract | None:
        """Return the contract version that the fold assigns to a run whose first event was stored at `time`."""
        return next((version.contract for version in reversed(self._versions) if version.since <= time), None)

    def of_slot(self, slot: int) -> Period:
        """The period that has a slot, or else the nearest one."""
        return next((period for period in self.all if slot <= period.until), self.all[-1])

    def of_run(self, run: StartedRun) -> Period:
        """The period whose schedule a run follows. The result does not depend on other runs or on a restart.

        That is the period in which the run was first reported, unless the run had started shortly before that period,
        or is on time for a slot that was open at the edit while the new schedule has had none.
        """
        if len(self.all) == 1:
            return self.all[0]
        index = max((index for index, period in enumerate(self.all) if period.since <= run.seen), default=0)
        while index > 0 and _is_from_before(run, self.all[index], self.all[index - 1]):
            index -= 1
        for earlier in reversed(range(index)):  # Several edits can fall into the grace period of one slot.
            following = self.all[earlier + 1]
            if self.all[earlier].until != following.since or _has_slot_for(run, following):
                break
            if _awaits(run, self.all[earlier], self.all[index].since):
                return self.all[earlier]
        return self.all[index]


def _first_check(period: Period, now_ns: int) -> int:
    """Return the time from which to expect runs of a contract that has no checkpoint yet.

    A schedule that is more than a day old is checked only from now on, so that past slots do not flood the receivers.
    """
    return period.since if now_ns - period.since < NS_PER_DAY else min(now_ns, period.until)


def _former_graces(previous: Period | None, following: Timetable) -> tuple[tuple[int, int], ...]:
    """Return how early the replaced schedules let the run for the next slot start, unless the edit moved that slot."""
    if previous is None or previous.timetable.schedule.is_rolling or following.schedule.is_rolling:
        return ()
    before, after = (next(one.schedule.slots(previous.until), NEVER) for one in (previous.timetable, following))
    if before != after:
        return ()
    graces = (*previous.former_graces, (previous.timetable.grace, previous.until))
    return tuple((grace, replaced) for grace, replaced in graces if after - grace < replaced)


def _has_same_slots(one: Contract, other: Contract) -> bool:
    """Whether two versions expect the same runs, and wait for them equally long."""
    if one.expect is None or one.expect != other.expect:
        return False
    if one.expect.per == "series" and one.split_by != other.split_by:
        return False
    return one.expect.reports != "end" or one.deadline == other.deadline


def _selection(contract: Contract) -> object:
    """Return a comparable key of the settings that decide which events are a contract's runs, and of which series."""
    if contract.expect is None:
        return None
    patterns = [glob.pattern if glob else None for glob in (contract.names, contract.series)]
    selector = (contract.source, contract.kind, contract.instance, contract.labels, patterns)
    return selector, contract.split_by, bool(contract.expect.success_every)


def _is_from_before(run: StartedRun, period: Period, previous: Period) -> bool:
    if previous.until != period.since:
        return False
    if period.since - NS_PER_DAY < (run.slot or run.at) <= period.since:
        return True
    return _awaits(run, previous, period.since) and not _has_slot_for(run, period)


def _awaits(run: StartedRun, period: Period, edit: int) -> bool:
    """Whether the run is on time for a slot of the period that was still open at the time of an edit."""
    slot = period.timetable.own_slot(run)
    return period.has_slot(slot) and period.timetable.closes_at(slot) >= edit


def _has_slot_for(run: StartedRun, period: Period) -> bool:
    return period.since < period.timetable.own_slot(run) <= run.at


def _following(contract: Contract, since: int, previous: Period | None) -> Timetable:
    """Return the timetable after an edit. It keeps the series that must run, and the starts of their intervals.

    An interval still starts again after a pause that the edit removes or ends.
    """
    if previous is None or previous.until != since:
        return timetable_for(contract, since)
    before = previous.timetable
    upto = max(since, before.upto)
    resumed = _end_of_former_pauses(contract, since, before)
    start = before.since and max(before.since, resumed)
    owners = [note._replace(since=note.since and max(note.since, resumed // NS_PER_MS)) for note in owners_of(before)]
    timetable = timetable_for(contract, upto, start, owners, _has_same_interval(contract, previous))
    timetable.lacks_starts = before.lacks_starts
    timetable.starts.state = before.starts.state
    return timetable


def _end_of_former_pauses(contract: Contract, edit: int, before: Timetable) -> int:
    """Return the last time up to an edit at which the replaced schedule was paused, or 0 if its pauses still apply."""
    assert contract.expect is not None
    if (contract.expect.pauses, contract.expect.zone) == (before.expect.pauses, before.expect.zone):
        return 0
    return min(edit, DaysOff(before.expect, before.schedule.zone).last_pause_end(0, edit))


def _has_same_interval(contract: Contract, previous: Period | None) -> bool:
    assert contract.expect is not None
    return previous is not None and schedule_of(contract.expect).interval == previous.timetable.schedule.interval


def _resumed(period: Period, previous: Period | None, note: Decided) -> Timetable:
    """Restore a period's timetable from the stored checkpoint `note`."""
    upto_ms = note.upto
    start_ms = note.since
    if period.until <= upto_ms * NS_PER_MS:
        upto_ms, start_ms = note.earlier or (period.until // NS_PER_MS, 0)
    contract = period.timetable.contract
    if upto_ms * NS_PER_MS < period.since:
        return _following(contract, period.since, previous)
    upto = min(upto_ms * NS_PER_MS, period.until)
    keeps_phase = upto > period.since or _has_same_interval(contract, previous)
    timetable = timetable_for(contract, upto, start_ms * NS_PER_MS, note.owners, keeps_phase)
    timetable.lacks_starts = note.lacks_starts
    timetable.starts.state = note.reporting
    if isinstance(timetable, PerSeries) and period.since <= note.reopens_from * NS_PER_MS < upto:
        timetable.reopens_from = note.reopens_from * NS_PER_MS
    return timetable
