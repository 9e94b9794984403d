"""Counts the runs that a schedule expects in a span of time."""

from __future__ import annotations

from functools import lru_cache
from itertools import pairwise, takewhile

from finality.core.contracts.document import Expect
from finality.features.schedules.calendar.compiled import schedule_of
from finality.features.schedules.validation_and_slots import fault_of, slots
from finality.index.series_members import DAY

__all__ = ["count_slots"]


@lru_cache(4_096)
def count_slots(expect: Expect, since: int, until: int) -> int:
    """The slots from `since` until before `until`. A schedule that this machine cannot evaluate has none."""
    if until <= since or fault_of(expect)[0]:
        return 0
    if (schedule := schedule_of(expect)).is_rolling:
        return (until - since) // schedule.interval
    bounds = (since, *range(since - since % DAY + DAY, until, DAY), until)
    return sum(_count_day(expect, *day) for day in pairwise(bounds))


@lru_cache(32_768)  # A rolling window shares its whole days with the previous one.
def _count_day(expect: Expect, since: int, until: int) -> int:
    return sum(1 for _ in takewhile(lambda slot: slot < until, slots(expect, since - 1)))
