"""Evaluates `expect` on a recording, as the validator does on the input log.

A contract's slots are checked from its first recorded run to the last event of the recording. The records may come in
any order, so nothing is decided before the end. A run with another cause than the schedule is placed only then, when it
is known whether its series has scheduled runs.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any

from msgspec.json import encode

from finality.core.contracts.contract import Contract
from finality.core.event import Event, is_time
from finality.core.plurals import counted
from finality.features.schedules.example_job import example_job
from finality.features.schedules.expected_runs import moment
from finality.features.schedules.missed_run_events import NO_START_ADVICE, missed_run, needs_start
from finality.features.schedules.per_series import MOST_OWNERS, PerSeries, timetable_for
from finality.features.schedules.pruned_history import PrunedHistory
from finality.features.schedules.started_runs import Begun, BegunRuns, evidence_for, selectors_of
from finality.features.schedules.timetable import Owner, Run, Timetable
from finality.features.schedules.unscheduled_triggers import ScheduledSeries
from finality.features.schedules.validation_and_slots import fault_of, schedule_warnings
from finality.features.schedules.zone_hint import zone_hint

__all__ = ["MOST_MISSED", "RecordedSchedules"]

MOST_MISSED = 1_000  # runs of one contract
_NEVER = 2**62  # No recorded time counts as too far in the future.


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
        self._first: dict[tuple[str, str], int] = {}
        self._last = 0
        self._strays: dict[tuple[str, str], dict[str, int]] = {}  # the starts of runs that filled no slot
        self._scheduled = {place: ScheduledSeries() for place in self._timetables}
        self._with_other_cause: list[Begun] = []
        self._series: dict[tuple[str, str], set[str]] = defaultdict(set)
        self._pruned = PrunedHistory()
        self.notes: list[str] = []
        for one in contracts:
            if (one.tenant, one.name) in self._timetables:
                self.notes += [f"{one.name}: {fault.render()}" for fault in schedule_warnings(one)]
            elif one.expect is not None:
                self.notes.append(f"{one.name}: 'expect' was not checked, because no job name fits the selector")

    def take(self, event: Event, value: bytes) -> list[bytes]:
        """Record an event, and return the encoded events to evaluate: `value` itself, and any that the validator would
        add.
        """
        if not self._timetables:
            return [value]
        self._last = max([self._last, *[int(text) for text in (event.at, event.start, event.end) if is_time(text)]])
        begun = self._runs.take(value, self._selectors, 0, _NEVER)
        self._pruned.take(event)
        if begun is None or begun[:2] not in self._timetables or begun.run.at <= 0:
            return [value]
        self._series[begun[:2]].add(begun.run.series)
        run = self._scheduled[begun[:2]].classify(begun.run)
        if run.has_other_cause and not run.is_unscheduled:
            self._with_other_cause.append(begun)
            return [value]
        after = self._place(begun[:2], run)
        return [value, *([encode(after)] if after else [])]

    def _place(self, place: tuple[str, str], run: Run) -> dict[str, Any] | None:
        """Let a run fill its slot, and return the event that the validator would add."""
        timetable = self._timetables[place]
        slot = timetable.began(run)
        if not run.is_unscheduled or timetable.schedule.field == "successEvery":
            first = run.at if slot is None else slot
            self._first[place] = min(self._first.get(place, first), first)
        if slot is None and not (run.is_unscheduled or run.is_ending or run.is_repeat):
            self._strays.setdefault(place, {}).setdefault(run.job, run.at)
        return evidence_for(timetable, run, slot)

    def missed(self) -> Iterator[dict[str, Any]]:
        """Yield the events that remain to be evaluated, such as one for each run that never started.

        Call it once, after the last recorded event.
        """
        for begun in self._with_other_cause:
            if after := self._place(begun[:2], self._scheduled[begun[:2]].classify(begun.run)):
                yield after
        for place, timetable in self._timetables.items():
            if place not in self._first:
                self.notes.append(f"{place[1]}: 'expect' was not checked, because the recording has no scheduled run")
                continue
            timetable.start_at(self._first[place])
            slots = list(islice(self._missed_slots(place), MOST_MISSED + 1))
            if len(slots) > MOST_MISSED:
                self.notes.append(f"{place[1]}: only the first {MOST_MISSED:,} missed runs are counted")
            if slots and needs_start(timetable):
                self.notes.append(f"{place[1]}: its runs have no start time; {NO_START_ADVICE}")
            strays = [] if timetable.schedule.is_rolling else list(self._strays.get(place, {}).values())
            if hint := zone_hint([slot for slot, _ in slots], strays, timetable.schedule.zone.key):
                self.notes.append(f"{place[1]}: {hint}")
            if isinstance(timetable, PerSeries) and timetable.is_full:
                self.notes.append(f"{place[1]}: at most {MOST_OWNERS:,} series and label values are checked")
            for slot, owner in slots[:MOST_MISSED]:
                yield missed_run(timetable, slot, self._selectors[place[0]], owner)

    def _missed_slots(self, place: tuple[str, str]) -> Iterator[tuple[int, Owner | None]]:
        """Yield a contract's empty slots. Those whose run the source system may have deleted get a warning instead."""
        timetable = self._timetables[place]
        periods = {series: self._pruned.periods(place[0], series) for series in sorted(self._series[place])}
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
