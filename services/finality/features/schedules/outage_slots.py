"""The empty slots that are not judged, because a run's report may have been lost in an outage."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import pairwise
from typing import Any, NamedTuple

from finality.core.contracts.contract import Contract
from finality.core.log.ticks import Completeness, Gap
from finality.features.schedules.slot_assignment import SKEW
from finality.features.schedules.timetable import Run, Timetable

__all__ = ["MAX_GAP_SLOTS", "GapSlot", "NotJudged", "ends_earlier_slot", "gap_over", "interval_filled_late"]

MAX_GAP_SLOTS = 1_000  # The maximum number of one contract's slots that a late report can still fill.
_MIN_PACES = 3


class GapSlot(NamedTuple):
    """An unjudged slot, in ms UTC. `owner` is the `Owner.suffix` under `per: series`, and otherwise ""."""

    slot: int
    owner: str = ""


class NotJudged(NamedTuple):
    """An unjudged slot to notify receivers of. `event` is the placeholder that a miss would have got."""

    contract: Contract
    event: dict[str, Any]
    gap: Gap
    known_series: str = ""  # A series that has really run. Without one, the event's series may be only an example.


def gap_over(timetable: Timetable, slot: int, ticks: Completeness, earlier: Callable[[], Iterable[Run]]) -> Gap | None:
    """Return the ingest gap in which the report for a slot may have been lost, or None.

    With a rolling interval, the run can come before its slot. It is assumed not to come much sooner than the shortest
    spacing of the `earlier` runs.
    """
    schedule, closes = timetable.schedule, timetable.closes_at(slot)
    gap = ticks.gap_within(slot - schedule.interval if schedule.is_rolling else slot, closes)
    if gap is None or not schedule.is_rolling:
        return gap
    paces = [after - before for before, after in pairwise(sorted(run.at for run in earlier()))]
    soonest = min(*paces, schedule.interval) * 19 // 20 if len(paces) >= _MIN_PACES else 0
    return ticks.gap_within(slot - schedule.interval + soonest, closes)


def interval_filled_late(timetable: Timetable, waiting: Iterable[int], run: Run) -> int:
    """Return the first of the unjudged ends of rolling intervals that a late-reported run was on time for, or 0."""
    reach = timetable.schedule.interval - timetable.grace
    near = (slot for slot in waiting if slot - reach <= run.at <= timetable.closes_at(slot))
    return 0 if run.is_unscheduled else next(near, 0)


def ends_earlier_slot(timetable: Timetable, waiting: Iterable[int], run: Run) -> bool:
    """Whether a run that reported only its end falls between an unjudged slot and the next slot.

    Such a run proves no punctual start for the first slot, and must not count as an early run for the second.
    """
    if not run.is_ending or run.slot or timetable.expect.reports == "end" or timetable.schedule.is_rolling:
        return False
    earlier = [slot for slot in waiting if slot <= run.at]
    return bool(earlier) and run.at + SKEW < next(timetable.schedule.slots(max(earlier)), 0)
