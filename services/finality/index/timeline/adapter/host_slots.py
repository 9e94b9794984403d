"""Finds the host of a run and its latest slots, by which `parallel_hosts.py` compares hosts. Times are ns UTC."""

from __future__ import annotations

from bisect import bisect_right
from functools import lru_cache
from itertools import islice, pairwise

from finality.calendar.compiled import Schedule, is_rolling, schedule_of
from finality.calendar.pattern import ScheduleError
from finality.core.contracts.contract import Contract
from finality.core.contracts.quantity import parse_duration
from finality.core.event import PING
from finality.index.runs import LATEST, StoredRun
from finality.index.search_text import tag_of
from finality.index.series_members import DAY, is_placeholder_key
from finality.index.timeline.records import HostSlots

HOST = "host"
_SLOTS = 6  # Hosts are compared in a run's own slot and in the five before it.
_MINUTE = 60 * 10**9
_CACHED = 8_192
_SAMPLED_FROM = 20_000 * DAY  # Any date will do, because it affects only the cost of a search.


def may_have_parallel_hosts(run: StoredRun, contract: Contract | None) -> bool:
    """Whether a run names its host, has slots or intervals, and its contract leaves `splitBy` unset."""
    if contract is not None and (contract.split_by or contract.is_never_split):
        return False
    if not run.labels.get(HOST) or is_placeholder_key(run.job):
        return False
    return _has_fixed_slots(contract) or bool(_interval_ns(run, contract))


def host_of(run: StoredRun) -> str:
    """Return the tag of a run's host, or "" if hosts make no difference under its contract."""
    return host_tag(run.labels.get(HOST, "")) if run.compares_hosts or HOST in run.split else ""


def host_tag(host: str) -> str:
    """Return the tag under which the index finds a host's runs, or "" for no host."""
    return tag_of(f"{HOST}={host}") if host else ""


def host_slots_of(run: StoredRun, contract: Contract | None) -> HostSlots | None:
    """Return a run's host with the slots up to its own, or None if the run has no earlier slot."""
    if not host_of(run):
        return None
    if interval_ns := _interval_ns(run, contract):
        begin = run.appeared - interval_ns // 10  # Hosts that take turns may start a little early.
        begins = (begin + number * interval_ns for number in range(1 - _SLOTS, 2))
        return HostSlots(host_of(run), tuple(max(0, min(at, LATEST)) for at in begins), PING in run.labels)
    if contract is None or contract.expect is None:
        return None
    try:
        bounds = _bounds(schedule_of(contract.expect), run.slot_ns or run.appeared)
    except ScheduleError:
        return None
    return HostSlots(host_of(run), bounds) if len(bounds) > 2 else None


def next_slot_begin(contract: Contract | None, start_ns: int) -> int:
    """Return when the slot or interval after that of a start begins, or `LATEST` without a schedule."""
    if contract is None or (expect := contract.expect) is None:
        return LATEST
    try:
        schedule = schedule_of(expect)
        return start_ns + schedule.interval * 9 // 10 if is_rolling(expect) else _bounds(schedule, start_ns)[-1]
    except ScheduleError:
        return LATEST


def _has_fixed_slots(contract: Contract | None) -> bool:
    return contract is not None and contract.expect is not None and not is_rolling(contract.expect)


def _interval_ns(run: StoredRun, contract: Contract | None) -> int:
    """Return the length of the intervals that stand in for a run's slots, or 0 if there are none.

    Without a schedule, only a ping has intervals, because the wrapper also names each worker of a pool.
    """
    if run.fold < 7 or _has_fixed_slots(contract):
        return 0
    if contract is None or (expect := contract.expect) is None:
        return DAY if PING in run.labels else 0
    return parse_duration(expect.success_every or expect.every or "")


@lru_cache(1_024)  # Each entry of a run needs the same result, and so do the other runs of its slot.
def _bounds(schedule: Schedule, start: int) -> tuple[int, ...]:
    """Return when the latest slots up to that of a start begin, followed by when that one ends.

    A slot begins a little before its time, because a host's clock can be ahead.
    """
    span = _first_span(schedule)
    while True:
        block = _block(schedule, start - start % span, span)
        slots = block[bisect_right(block, start - span) : bisect_right(block, start + _MINUTE) + 1]
        if len(slots) > _SLOTS + 2 or span > 400 * DAY:
            break
        span *= 4
    begins = [later - min((later - earlier) // 10, _MINUTE) for earlier, later in pairwise(slots[:1] + slots)]
    past = [begin for begin in begins if begin <= start]
    end = next((begin for begin in begins if begin > start), start + DAY)
    return (*past[-_SLOTS:], end)


@lru_cache(_CACHED)
def _first_span(schedule: Schedule) -> int:
    """Return how far back to search first, so that a rare schedule is not searched in vain for a few minutes."""
    gap = min((later - earlier for earlier, later in pairwise(islice(schedule.slots(_SAMPLED_FROM), 16))), default=0)
    span = _SLOTS * _MINUTE
    while span < min(_SLOTS * gap, 30 * DAY):
        span *= 4
    return span


@lru_cache(_CACHED)
def _block(schedule: Schedule, middle: int, span: int) -> tuple[int, ...]:
    """Return the slots that the runs from `middle` until `span` later need, so that those runs share one search."""
    slots = []
    for slot in schedule.slots(max(middle - span, 0)):
        slots.append(slot)
        if slot > middle + span + _MINUTE:
            break
    return tuple(slots)
