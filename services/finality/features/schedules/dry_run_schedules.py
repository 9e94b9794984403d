"""Evaluates `expect` on a recording, as the validator does on the input log.

A contract's slots are checked from its first recorded run to the last event of the recording. The records may come in
any order, so no run is given a slot before the end.

Under `successEvery`, the first interval starts with the first run, even if that run fails.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import islice, pairwise
from typing import Any, NamedTuple

from finality.core.contracts.contract import Contract
from finality.core.event import TRIGGER, Event, is_time
from finality.core.plurals import counted
from finality.features.schedules.example_job import example_job
from finality.features.schedules.expected_runs import moment
from finality.features.schedules.hung_runs import time_limit_event
from finality.features.schedules.missed_run_events import NO_START_ADVICE, missed_run, needs_start
from finality.features.schedules.per_series import PerSeries, timetable_for
from finality.features.schedules.run_facts import MAX_OWNERS
from finality.features.schedules.started_runs import BegunRuns, selectors_of
from finality.features.schedules.timetable import Owner, Placed, StartedRun, Timetable, evidence_for
from finality.features.schedules.unscheduled_triggers import ScheduledSeries
from finality.features.schedules.validation_and_slots import fault_of, schedule_warnings

MAX_MISSED = 1_000  # runs of one contract
_NEVER = 2**62  # No recorded time counts as too far in the future.
_QUARTER = 900 * 10**9  # Time zones differ by multiples of this.
_MAX_QUARTERS = 14 * 4
_LEAST_MISSED = 3
_SHARE = 0.8
_HISTORY_LIMIT = (
    "Kubernetes keeps only the last few runs of a schedule, and the list has no success from that time; "
    "raise successfulJobsHistoryLimit, or record the runs with a watch"
)
_DISCARDED = "the build numbers show that Jenkins has discarded builds from that time; let the job keep more builds"


class RecordedSchedules:
    """Checks the schedules of a dry run.

    `notes` collects one warning for each schedule that was not checked completely, or that may not mean what its author
    intended.
    """

    def __init__(self, contracts: Sequence[Contract]) -> None:
        self._selectors = selectors_of(list(contracts))
        self._timetables = {
            (one.tenant, one.name): timetable_for(one, 0)
            for one in contracts
            if one.expect is not None and not fault_of(one.expect)[0] and example_job(one) is not None
        }
        self._runs = BegunRuns()
        self._started: dict[tuple[str, str], dict[tuple[str, bool], StartedRun]] = {
            place: {} for place in self._timetables
        }
        self._last = 0
        self._pruned = _PrunedHistory()
        self.notes: list[str] = []
        for one in contracts:
            if (one.tenant, one.name) in self._timetables:
                self.notes += [f"{one.name}: {fault.render()}" for fault in schedule_warnings(one)]
            elif one.expect is not None:
                self.notes.append(f"{one.name}: 'expect' was not checked, because no job name fits the selector")
        self.contract_notes = len(self.notes)  # The later notes are about the runs.

    def take(self, event: Event, value: bytes) -> None:
        """Record an event. `value` is its encoding."""
        if not self._timetables:
            return
        self._last = max([self._last, *[int(text) for text in (event.at, event.start, event.end) if is_time(text)]])
        begun = self._runs.take(value, self._selectors, 0, _NEVER)
        self._pruned.take(event)
        if begun is not None and begun[:2] in self._timetables and begun.run.at > 0:
            self._started[begun[:2]][begun.run.job, begun.run.lacks_success] = begun.run

    def events(self) -> Iterator[dict[str, Any]]:
        """Yield the events that the validator would add, such as one for each run that never started.

        Call it once, after the last recorded event.
        """
        for place, timetable in self._timetables.items():
            placed = _placed(timetable, list(self._started[place].values()))
            yield from filter(None, (evidence_for(timetable, one, timetable.contract) for one in placed))
            yield from _time_limits(timetable.contract, [one.run for one in placed])
            counted_runs = [one for one in placed if timetable.expect.success_every or not one.run.is_unscheduled]
            if not counted_runs:
                self.notes.append(
                    f"{place[1]}: 'expect' was not checked, because no scheduled run with a known time was recorded"
                )
                continue
            timetable.start_at(min(one.slot if one.slot and not one.is_overdue else one.run.at for one in counted_runs))
            slots = list(islice(self._missed_slots(place), MAX_MISSED + 1))
            if len(slots) > MAX_MISSED:
                self.notes.append(f"{place[1]}: only the first {MAX_MISSED:,} missed runs are counted")
            if slots and needs_start(timetable):
                self.notes.append(f"{place[1]}: its runs have no start time; {NO_START_ADVICE}")
            without_slot = [one.run.at for one in counted_runs if not one.slot and not one.run.is_ending]
            strays = [] if timetable.schedule.is_rolling else without_slot
            if hint := _zone_hint([slot for slot, _ in slots], strays, timetable.schedule.zone.key):
                self.notes.append(f"{place[1]}: {hint}")
            if isinstance(timetable, PerSeries) and timetable.is_full:
                self.notes.append(f"{place[1]}: at most {MAX_OWNERS:,} series and label values are checked")
            for slot, owner in slots[:MAX_MISSED]:
                yield missed_run(timetable, slot, self._selectors[place[0]], owner)

    def _missed_slots(self, place: tuple[str, str]) -> Iterator[tuple[int, Owner | None]]:
        """Yield a contract's empty slots. Those whose run the source system may have deleted get a warning instead."""
        timetable = self._timetables[place]
        names = sorted({run.series for run in self._started[place].values()})
        periods = {series: self._pruned.periods(place[0], series) for series in names}
        of_all = [period for own in periods.values() for period in own]
        unjudged: dict[str, tuple[int, int, int]] = {}
        for slot, owner in self._empty_slots(timetable):
            own = periods.get(owner.series, []) if owner else of_all
            if reason := next((one.reason for one in own if one.since < slot < one.until), ""):
                count, first, _ = unjudged.get(reason, (0, slot, slot))
                unjudged[reason] = (count + 1, first, slot)
            else:
                yield slot, owner
        for reason, (count, first, last) in unjudged.items():
            when = f"at {moment(first)}" if first == last else f"from {moment(first)} to {moment(last)}"
            self.notes.append(f"{place[1]}: {counted(count, 'expected run')} {when} cannot be judged, because {reason}")

    def _empty_slots(self, timetable: Timetable) -> Iterator[tuple[int, Owner | None]]:
        while timetable.wake_time() <= self._last:
            yield from timetable.misses(self._last)


def _placed(timetable: Timetable, runs: list[StartedRun]) -> list[Placed]:
    """Match all runs of a contract to their slots."""
    scheduled = ScheduledSeries()
    for run in runs:
        scheduled.classify(run)
    runs = sorted(map(scheduled.classify, runs), key=lambda run: (run.at, run.job))
    for run in runs:
        if not run.is_unscheduled:
            timetable.starts.learn(run)
    for run in runs:
        timetable.began(run)
    return [timetable.of(run).placed(run) for run in runs]


def _time_limits(contract: Contract, runs: Sequence[StartedRun]) -> Iterator[dict[str, Any]]:
    """Yield the limits of the runs that have not ended, if the contract has none."""
    longest: Counter[str] = Counter()
    for run in runs:
        longest[run.series] = max(longest[run.series], (run.end - run.at) * run.has_succeeded)
    for run in runs if contract.implies_time_limit else ():
        if not run.end and not run.is_unscheduled:
            found = time_limit_event(contract, run.job, run.created, run.at, run.slot, longest[run.series])
            yield from found[1:] if found else ()


def _zone_hint(missed: Sequence[int], starts: Sequence[int], zone: str) -> str:
    """Return a hint that the time zone may be wrong if runs start at a constant offset from the missed slots, or "".

    `starts` are the starts of the runs that filled no slot. Times are in ns.
    """
    ordered = sorted(starts)
    counts = Counter[int]()
    for slot in missed:
        at = bisect_left(ordered, slot)
        near = {(start - slot + _QUARTER // 3) // _QUARTER for start in ordered[max(0, at - 1) : at + 1]}
        counts.update(one for one in near if 2 <= abs(one) <= _MAX_QUARTERS)
    # A clock change within the recording moves some of the runs by an hour.
    totals = {one: count + max(counts[one - 4], counts[one + 4]) for one, count in counts.items()}
    best = max(counts, key=lambda one: (totals[one], counts[one], -abs(one)), default=0)
    if not best or totals[best] < max(_LEAST_MISSED, _SHARE * len(missed)):
        return ""
    distance = f"{abs(best) / 4:g} hour{'s' * (abs(best) != 4)} {'after' if best > 0 else 'before'}"
    return f"its runs start about {distance} the missed slots; if the scheduler does not use {zone}, set expect.zone"


class _Pruned(NamedTuple):
    """Runs that were due after `since` and before `until` may be missing. Times are ns UTC."""

    since: int
    until: int
    reason: str


class _PrunedHistory:
    """Finds the periods in which a recording may lack runs because their own system has deleted them.

    Kubernetes and Argo keep the last few successes of a schedule (`successfulJobsHistoryLimit`) and, separately, its
    last failures. A list can therefore have an old failure without the successes that followed it. A gap in the numbers
    of a Jenkins job's builds shows that `hudson.tasks.LogRotator` has discarded some. Only listed states count, because
    a stream of events is complete.
    """

    def __init__(self) -> None:
        self._oldest_success: dict[tuple[str, str], int] = {}
        self._builds: dict[tuple[str, str], dict[int, int]] = defaultdict(dict)

    def take(self, event: Event) -> None:
        """Record the time of a Kubernetes success or a Jenkins build, if the event comes from a listing of runs."""
        if not event.snapshot or not is_time(time := event.slot or event.created or event.start):
            return
        tenant, _, rest = event.job.partition("/")
        place = (tenant, event.series)
        if rest.startswith("kubernetes/") and event.phase == "SUCCEEDED" and event.labels.get(TRIGGER) == "scheduled":
            self._oldest_success[place] = min(int(time), self._oldest_success.get(place, int(time)))
        elif rest.startswith("jenkins/") and (number := rest.rpartition("%2F")[2]).isdecimal():
            self._builds[place][int(number)] = int(time)

    def periods(self, tenant: str, series: str) -> list[_Pruned]:
        """Return the periods in which the imported history may lack runs of this series, because the source system had
        deleted them.
        """
        if oldest := self._oldest_success.get((tenant, series)):
            return [_Pruned(0, oldest, _HISTORY_LIMIT)]
        builds = sorted(self._builds.get((tenant, series), {}).items())
        return [
            _Pruned(since, until, _DISCARDED)
            for (number, since), (following, until) in pairwise(builds)
            if following > number + 1
        ]
