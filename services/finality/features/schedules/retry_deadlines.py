"""Tells the fold that a retry under a new ID has a deadline of its own, although it names its run's slot.

The fold sees each job alone, so it cannot tell such a retry from a first job that started late. The job index can.
"""

from __future__ import annotations

from typing import Any

from finality.clock import NS_PER_DAY
from finality.core.contracts.contract import Contract
from finality.core.contracts.schedule_fields import OWN_DEADLINE
from finality.index.runs import StoredRun


def own_deadline_event(run: StoredRun, contract: Contract | None, now_ns: int) -> dict[str, Any] | None:
    """Return the event for a job that may still be judged by the deadline of its slot, or None."""
    part = run.succession
    if part is None or contract is None or contract.expect is None or not contract.deadline:
        return None
    has_restarted = 0 < run.slot_ns < part.deadline_since_ns
    is_recent = run.time_ns > now_ns - NS_PER_DAY  # An event for a job that the fold has forgotten would start one.
    if not (has_restarted and is_recent) or (run.outcome and not part.is_in_time):
        return None
    return {"job": run.job, "conditions": {OWN_DEADLINE: True}}
