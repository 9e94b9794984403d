"""The rule for which run fills which slot. The live check, late reports and dry runs all use it. Times are ns UTC.

`claim_of` lists the slots that a run can fill, best first, from the run and its contract alone. `assign` gives each run
the first of them that no run before it has taken. Neither depends on the time or the order of the reports.

A run prefers the next slot only within five seconds of it. Then come the latest slot within its grace period, the next
slot if the run is allowably early, and the older slots whose grace period has not ended, newest first. Only the latest
50 slots are considered.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Mapping
from enum import IntEnum
from functools import lru_cache
from typing import NamedTuple

from finality.calendar.compiled import Schedule
from finality.calendar.days_off import NEVER
from finality.clock import NS_PER_DAY, NS_PER_MINUTE
from finality.core.contracts.contract import Contract
from finality.features.schedules.run_facts import StartedRun

SKEW = 5 * 10**9  # A punctual run can seem to start or end this long before its slot.
_MAX_OLDER = 50  # A run can fill one of this many slots before it, however long the grace period is.


class Rank(IntEnum):
    """Which runs choose first. Runs of one rank choose in the order of their starts."""

    NAMES_SLOT = 0
    STARTED = 1
    ENDED_EARLY = 2  # It reported no start and may be the previous slot's run, or it was early and was cancelled.
    ENDED_LATE = 3  # Under `reports: end`, its time limits count from the slot, but the slot is still missed.


class Claim(NamedTuple):
    """A run with the slots that it can fill, best first. A smaller claim chooses before a greater one."""

    rank: Rank
    at: int
    job: str
    slots: tuple[int, ...]


def assign(claims: Iterable[Claim], filled: Mapping[int, Claim]) -> dict[int, Claim]:
    """Add claims to an assignment, and return the slots that get another run. `filled` is not changed.

    A claim takes a slot from a greater one, which then chooses again. The result is therefore the same as if all runs
    had been sorted first.
    """
    changes: dict[int, Claim] = {}
    waiting = list(claims)
    while waiting:
        claim = waiting.pop()
        for slot in claim.slots:
            holder = changes.get(slot) or filled.get(slot)
            if holder is None or claim < holder:
                changes[slot] = claim
                waiting += [holder] if holder else []
                break
    return changes


def claim_of(contract: Contract, schedule: Schedule, run: StartedRun, implies_end: bool = False) -> Claim:
    """Return the slots that a run can fill. One without a start tries those at its creation first.

    `implies_end` means that `reports: end` applies although the contract does not state it.
    """
    if implies_end and run.is_ending and not run.slot:
        before, following = _around(schedule, run.at, 366 * NS_PER_DAY, 1)
        awaiting = tuple(slot for slot in before if run.at <= closing_time(contract, schedule, slot, True))
        near = slots_for(schedule, run.at)
        slots = (*near, *awaiting) if following - run.at <= SKEW else (*awaiting, *near)
        return Claim(Rank.STARTED if slots else Rank.ENDED_LATE, run.at, run.job, tuple(dict.fromkeys(slots)) or before)
    by_ending = _reports_end(contract)
    starts = [run.created, run.at] if run.created and not by_ending else [run.certified_start or run.at, run.at]
    if run.slot:
        closes = closing_time(contract, schedule, run.slot, implies_end)
        is_on_time = any(run.slot - schedule.grace <= at <= closes for at in starts)
        # A scheduler may report a skip long after the slot. Airflow does so only when the DAG run ends.
        is_on_time |= run.is_skipped and "SKIPPED" in contract.target_phases
        near = slots_for(schedule, run.slot) if is_on_time else ()
        # A scheduler's own times may differ a little from those in the contract.
        named = tuple(slot for slot in near[:1] if slot == run.slot or run.is_scheduled)
        return Claim(Rank.NAMES_SLOT, starts[0], run.job, named)
    if run.is_ending and by_ending:
        longest = max(schedule.grace, contract.deadline or 2 * NS_PER_DAY * bool(contract.finish_by))
        before = _around(schedule, run.at, longest)[0]
        if awaiting := tuple(slot for slot in before if run.at <= closing_time(contract, schedule, slot)):
            return Claim(Rank.STARTED, run.at, run.job, awaiting)
        return Claim(Rank.ENDED_LATE, run.at, run.job, _around(schedule, run.at, 32 * NS_PER_DAY, 1)[0])
    found = [slot for at in dict.fromkeys(starts) for slot in slots_for(schedule, at)]
    slots = tuple(dict.fromkeys(slot for slot in found if slot <= run.at or not run.cannot_be_early))
    is_early_ending = run.is_ending and bool(slots) and run.at < slots[0]
    is_early_ending |= run.is_cancelled and bool(slots) and run.at < slots[0] - SKEW
    return Claim(Rank.ENDED_EARLY if is_early_ending else Rank.STARTED, starts[0], run.job, slots)


def slots_for(schedule: Schedule, at: int) -> tuple[int, ...]:
    """Return the slots for which a run at this time is on time or allowably early, best first.

    A slot that is still in its grace period comes before the next one, because a timer with a random delay would
    otherwise leave it empty.
    """
    before, following = _around(schedule, at, schedule.grace)
    interval = following - before[0] if before else NEVER
    if following - at > min(schedule.grace, interval // 2):
        return before
    return (following, *before) if following - at <= SKEW else (*before[:1], following, *before[1:])


def first_choice_of(schedule: Schedule, slot: int) -> tuple[int, int]:
    """Return the first and the last start for which `slots_for` puts a slot first."""
    before = _around(schedule, slot - 1, 2 * schedule.grace, 1)[0]
    earliest = slot - schedule.grace
    if before:
        earliest = max(earliest, (before[0] + slot) // 2, min(before[0] + schedule.grace + 1, slot - SKEW))
    return earliest, min(slot + schedule.grace, _around(schedule, slot, 0)[1] - SKEW - 1)


def closing_time(contract: Contract, schedule: Schedule, slot: int, implies_end: bool = False) -> int:
    """When an empty slot counts as missed. Under `reports: end`, it waits until its run would have had to end.

    If that is only implied, the slot waits at most until the next one.
    """
    if not (implies_end or _reports_end(contract)):
        return slot + schedule.grace
    limit = max(slot + (contract.deadline or 0), schedule.finish_time(slot, slot) if contract.finish_by else 0)
    if implies_end:
        following = next(schedule.slots(slot), slot + NS_PER_DAY) - SKEW
        limit = min(limit, following) if limit > slot else following
    return max(slot + schedule.grace, limit)


def _reports_end(contract: Contract) -> bool:
    return contract.expect is not None and contract.expect.reports == "end"


def _around(schedule: Schedule, at: int, reach: int, count: int = _MAX_OLDER) -> tuple[tuple[int, ...], int]:
    """Return the latest `count` slots within `reach` up to a time, newest first, and the next slot."""
    span = count * 2 * NS_PER_MINUTE  # A frequent schedule is searched only near the run.
    while True:
        back = min(span, reach)
        width = max(back, NS_PER_MINUTE)
        block = _block(schedule, at - at % width, width)
        end = bisect_right(block, at)
        first = max(bisect_left(block, at - back), end - count)
        if end - first == count or span >= reach:
            return block[first:end][::-1], block[end]
        span *= count // max(1, end - first) + 1


@lru_cache(1_024)
def _block(schedule: Schedule, middle: int, width: int) -> tuple[int, ...]:
    """Return the slots within `width` of a time, and then the next one or `NEVER`. Runs near that time share them."""
    found = []
    for slot in schedule.slots(middle - width - 1):
        found.append(slot)
        if slot >= middle + width:
            return tuple(found)
    return (*found, NEVER)
