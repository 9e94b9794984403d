"""Counts a schedule's slots, to size an error budget and to find how many runs were actually due."""

from __future__ import annotations

from msgspec.structs import replace

from finality.core.contracts.document import Expect
from finality.features.schedules.calendar.compiled import schedule_of
from finality.features.schedules.calendar.days_off import local_time
from finality.features.schedules.slot_counts import count_slots
from finality.features.schedules.validation_and_slots import fault_of

__all__ = ["budget_slots", "due_slots"]


def budget_slots(expect: Expect, since: int, until: int) -> int:
    """The slots of a whole period, as if the schedule had also applied before its `startAt`."""
    start = min(max(since, _start_of(expect)), until)
    return count_slots(replace(expect, start_at=None), since, start) + count_slots(expect, start, until)


def due_slots(expect: Expect, since: int, until: int, now: int) -> int:
    """The slots of a period whose grace period has ended."""
    if fault_of(expect)[0]:
        return 0
    return count_slots(expect, max(since, _start_of(expect)), min(until, now - schedule_of(expect).grace))


def _start_of(expect: Expect) -> int:
    if not expect.start_at or fault_of(expect)[0]:
        return 0
    return local_time(expect.start_at, schedule_of(expect).zone, "startAt")
