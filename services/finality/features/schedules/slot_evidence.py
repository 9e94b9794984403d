"""Builds the event that tells a run its slot or its finish time.

The fold keeps the latest slot and the earliest finish time that a run was sent, so neither can be taken back.
"""

from __future__ import annotations

from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.features.schedules.timetable import Placed, Timetable

__all__ = ["evidence_for"]


def evidence_for(timetable: Timetable, placed: Placed, contract: Contract, since: int = 0) -> dict[str, Any] | None:
    """Return the event with what a run needs under `contract`, its own version, or None.

    `since` is when the timetable's schedule was applied. A finish time from before that does not apply to a later run.
    """
    found: dict[str, Any] = {}
    if contract.finish_by:
        found["metrics"] = {FINISH_METRIC: str(_finish_time(timetable, placed, since) // 10**9)}
    if placed.slot > placed.run.slot and _needs_slot(timetable, placed, contract):
        found["slot"] = str(placed.slot)
    return {"job": placed.run.job, **found} if found else None


def _needs_slot(timetable: Timetable, placed: Placed, contract: Contract) -> bool:
    """A slot joins a late run to its placeholder, makes a cancelled run a miss, and starts a deadline."""
    run = placed.run
    if placed.is_overdue or placed.is_reported_late:
        return True
    if run.slot or run.is_cancelled:
        return not run.slot
    # A deadline from a slot after the end is always met, whatever start is reported later.
    ends_before = run.is_ending and run.at < placed.slot
    return contract.deadline is not None and placed.slot > timetable.upto and not ends_before


def _finish_time(timetable: Timetable, placed: Placed, since: int) -> int:
    """Return when a run must have ended, or 0. One that fills no slot and starts after that time has none."""
    run = placed.run
    finish = 0 if run.is_unscheduled else timetable.schedule.finish_time(run.at, run.slot or placed.slot)
    is_extra = not placed.slot and finish < run.at
    return 0 if is_extra or finish <= since <= run.at else finish
