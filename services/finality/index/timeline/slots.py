"""Decides which jobs are one run: a missed slot, the run that was reported for it afterwards, and their reruns.

The schedule check assigns runs to the slots of a calendar, and records that in the run's `slot`. Only the runs that it
cannot mark are matched by time here: those of a rolling interval, and those that are still open.
"""

from __future__ import annotations

from collections.abc import Container, Iterable

from finality.core.event import UNSCHEDULED
from finality.index.timeline.records import Execution
from finality.index.timeline.standing import has_other_cause
from finality.index.timeline.verdicts import judge

_MINUTE = 60 * 10**9


def slot_of(run: Execution, slots: Iterable[Execution], requests: Container[str]) -> Execution | None:
    """Return the missed slot that a run belongs to, or None.

    `requests` has the IDs of the requests for make-up runs that the run's own slot can have caused.
    """
    found = [slot for slot in slots if _belongs_to(run, slot, requests)]

    def distance(slot: Execution) -> tuple[bool, bool, int, bool, str]:
        is_shared = slot.empty_slot is not None and not slot.empty_slot.is_of_member
        return bool(slot.request), run.slot != slot.slot, abs(run.first_start - slot.slot), is_shared, slot.job

    return min(found, key=distance, default=None)


def late_run_of(runs: Iterable[Execution]) -> Execution | None:
    """Choose the run that fills a missed slot, among those that belong to it. The others count separately."""
    return min(runs, key=lambda run: (run.first_start, run.job), default=None)


def is_attempt_of(rerun: Execution, original: Execution) -> bool:
    """Whether a rerun counts as a part of the miss for which it was requested, although that job does not list it.

    A job with an outcome lists a rerun only when it ends, and never if a failover has lost the request.
    """
    if judge(original).category not in ("missed", "not_judged"):
        return False
    return not rerun.has_ended or judge(rerun).miss is not None


def _belongs_to(run: Execution, slot: Execution, requests: Container[str]) -> bool:
    empty = slot.empty_slot
    if empty is None or run.empty_slot is not None or run.contract[0] != slot.contract[0]:
        return False
    if empty.is_of_member and not (run.series == slot.series and run.member.overlaps(slot.member)):
        return False
    if empty.rule == "make-up":
        return slot.request in requests
    if empty.rule == "calendar" and run.is_start_reported and run.first_start < empty.since:
        return False  # It is too early, even if it was marked with this slot before its start was known.
    if run.trigger not in UNSCHEDULED and run.slot // _MINUTE == slot.slot // _MINUTE:  # Keys have no seconds either.
        return True
    was_unknown = run.reported > empty.closes
    if empty.rule == "successEvery":
        success = judge(run).success
        return was_unknown and success is not None and empty.since <= success.ended <= empty.closes
    if run.trigger in UNSCHEDULED or (slot.needs_scheduler and has_other_cause(run.trigger)):
        return False
    is_in_time = empty.since <= run.first_start <= empty.closes
    if empty.rule == "every":  # An interval counts from the last start, so the run can name a slightly different slot.
        names_slot = max(empty.since, 2 * slot.slot - empty.closes) <= run.slot <= empty.closes
        return (names_slot and run.first_start >= empty.since) or (is_in_time and was_unknown)
    if slot.own_starts is not None:
        is_in_time = slot.own_starts[0] <= run.first_start <= slot.own_starts[1]
    return is_in_time and not (run.slot or run.has_outcome) and (was_unknown or not run.has_started)
