"""Tells missed slots from those whose report may have been lost in an outage, and records the latest of both."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import pairwise
from typing import Any, NamedTuple

from finality.clock import NS_PER_MS
from finality.core.contracts.contract import Contract
from finality.core.log.ticks import Completeness, Gap
from finality.core.plurals import counted
from finality.features.schedules.expected_runs import Decided, GapSlot, Unjudged, moment
from finality.features.schedules.slot_assignment import SKEW
from finality.features.schedules.timetable import StartedRun, Timetable
from finality.runtime.service_log import SERVICE_LOG

_MAX_GAP_SLOTS = 1_000  # The maximum number of one contract's slots that a late report can still fill.
_MIN_PACES = 3
_SHOWN = 10  # The checkpoint lists this many missed slots, and this many unjudged periods.


class NotJudged(NamedTuple):
    """An unjudged slot to notify receivers of. `event` is the placeholder that a miss would have got."""

    contract: Contract
    event: dict[str, Any]
    gap: Gap
    known_series: str = ""  # A series that has really run. Without one, the event's series may be only an example.


def gap_over(
    timetable: Timetable, slot: int, ticks: Completeness, earlier: Callable[[], Iterable[StartedRun]]
) -> Gap | None:
    """Return the ingest gap in which the report for a slot may have been lost, or None.

    With a rolling interval, the run can come before its slot. It is assumed not to come much sooner than the shortest
    spacing of the `earlier` runs.
    """
    schedule = timetable.schedule
    closes = timetable.closes_at(slot)
    gap = ticks.gap_within(slot - schedule.interval if schedule.is_rolling else slot, closes)
    if gap is None or not schedule.is_rolling:
        return gap
    paces = [after - before for before, after in pairwise(sorted(run.at for run in earlier()))]
    soonest = min(*paces, schedule.interval) * 19 // 20 if len(paces) >= _MIN_PACES else 0
    return ticks.gap_within(slot - schedule.interval + soonest, closes)


def interval_filled_late(timetable: Timetable, waiting: Iterable[int], run: StartedRun) -> int:
    """Return the first of the unjudged ends of rolling intervals that a late-reported run was on time for, or 0."""
    reach = timetable.schedule.interval - timetable.grace
    near = (slot for slot in waiting if slot - reach <= run.at <= timetable.closes_at(slot))
    return 0 if run.is_unscheduled else next(near, 0)


def ends_earlier_slot(timetable: Timetable, waiting: Iterable[int], run: StartedRun) -> bool:
    """Whether a run that reported only its end falls between an unjudged slot and the next slot.

    Such a run proves no punctual start for the first slot, and must not count as an early run for the second.
    """
    if not run.is_ending or run.slot or timetable.follows_endings or timetable.schedule.is_rolling:
        return False
    earlier = [slot for slot in waiting if slot <= run.at]
    return bool(earlier) and run.at + SKEW < next(timetable.schedule.slots(max(earlier)), 0)


class SlotRecord:
    """Keeps one contract's latest missed and unjudged slots for its checkpoint (`Decided`), in ms UTC.

    The methods take ns UTC. `name` identifies the contract in log messages.
    """

    def __init__(self, name: str, note: Decided | None) -> None:
        self.missed = note.missed if note else ()
        self.unjudged = note.unjudged if note else ()
        self.gap_slots = note.gap_slots if note else ()
        self._name = name
        self._gap: int | None = None  # identifies the gap to which the latest unjudged period belongs

    def add_missed(self, slot: int, job: str) -> None:
        """Record a missed slot and its placeholder job."""
        if (slot // NS_PER_MS, job) not in self.missed:
            self.missed = ((slot // NS_PER_MS, job), *self.missed)[:_SHOWN]

    def remove_missed(self, job: str) -> None:
        """Forget a missed slot."""
        self.missed = tuple(row for row in self.missed if row[1] != job)

    def correct_missed(self, derived: Mapping[str, int]) -> bool:
        """Apply what the job index has derived for the placeholders that it knows. Return whether anything changed."""
        slots = {job: slot for slot, job in self.missed} | {job: slot // NS_PER_MS for job, slot in derived.items()}
        missed = sorted(((slot, job) for job, slot in slots.items() if slot), reverse=True)[:_SHOWN]
        if set(missed) == set(self.missed):
            return False
        self.missed = tuple(missed)
        return True

    def missed_by(self, run: StartedRun) -> list[int]:
        """The missed slots that a run may belong to."""
        return [
            slot * NS_PER_MS for slot, job in self.missed if job.endswith("Z") or job.endswith(f"~{run.owner.suffix}")
        ]

    def unjudged_for(self, run: StartedRun) -> dict[int, GapSlot]:
        """The unjudged slots that a run may belong to, by their time."""
        owners = ("", run.owner.suffix) if self.gap_slots else ()
        return {row.slot * NS_PER_MS: row for row in self.gap_slots if row.owner in owners}

    def add_gap_slot(self, slot: int, owner: str, gap: int) -> int:
        """Record a slot that an outage left unjudged and that a late report can still fill.

        Return the number of newly unjudged slots: 0 if it was just recorded for another series, and otherwise 1.
        """
        is_known = bool(self.gap_slots) and self.gap_slots[0].slot == slot // NS_PER_MS
        self.gap_slots = (GapSlot(slot // NS_PER_MS, owner), *self.gap_slots)[:_MAX_GAP_SLOTS]
        return 0 if is_known else self.add_unjudged([slot], gap)

    def remove_gap_slot(self, filled: GapSlot) -> None:
        """Remove an unjudged slot that a late report has filled."""
        self.gap_slots = tuple(row for row in self.gap_slots if row != filled)
        left = [row.slot for row in self.gap_slots]
        if filled.slot not in left:
            periods = (period.without(filled.slot, left) for period in self.unjudged)
            self.unjudged = tuple(period for period in periods if period.slots > 0)

    def runs_lacking(self, slot: int) -> int:
        """Count the series that have not reported a run for a slot that an outage left unjudged."""
        return len({row.owner for row in self.gap_slots if row.slot == slot // NS_PER_MS})

    def add_unjudged(self, slots: list[int], gap: int) -> int:
        """Record and log unjudged slots, and return their number.

        The slots of one outage (`gap`) form one period, even if they are decided in several steps.
        """
        period = Unjudged(slots[0] // NS_PER_MS, slots[-1] // NS_PER_MS, len(slots))
        earlier = self.unjudged
        if earlier and self._gap == gap:
            period = Unjudged(earlier[0].first, period.last, earlier[0].slots + period.slots)
            earlier = earlier[1:]
        self._gap = gap
        self.unjudged = (period, *earlier)[:_SHOWN]
        text = (
            f"{self._name}: {counted(len(slots), 'expected run')} from {moment(slots[0])} to {moment(slots[-1])} "
            "cannot be judged, because reports from that time may be missing; check them with 'finality jobs list'"
        )
        SERVICE_LOG.event("runs_not_judged", text, "warning")
        return len(slots)
