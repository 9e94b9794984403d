"""Defines what a miss is, for status, alerts, objectives, rollouts and dry runs alike."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from finality.core.contracts.document import BUILT_IN
from finality.core.jobs.entry_flags import CUT_SHORT, LAUNCH_ONLY, OVERDUE
from finality.index.job_query import OPEN

MISS_CAUSES = ("VIOLATED", "EXPIRED", "UNPROVEN")


def miss_cause(outcome: str, phase: str, contract: str, marks: Collection[str]) -> str:
    """Return why a run is a miss (VIOLATED, EXPIRED or UNPROVEN), or "" if it is not one."""
    if outcome in ("", OPEN):
        return "EXPIRED" if OVERDUE in marks else ""
    if outcome == "CANCELLED":
        return "VIOLATED" if CUT_SHORT in marks else ""
    if LAUNCH_ONLY in marks:
        return ""
    if outcome == "SATISFIED" or (outcome, phase, contract) == ("VIOLATED", "SKIPPED", BUILT_IN):
        return ""
    return outcome if outcome in MISS_CAUSES else "UNPROVEN"  # A later release may add outcomes.


def miss_of_entry(entry: Mapping[str, Any]) -> str:
    """Return why a decoded delta, outcome or amendment is a miss, or "" if it is not one."""
    return miss_cause(entry.get("outcome", ""), entry.get("phase", ""), entry["contract"][0], entry.get("marks", ()))


def miss_of_result(row: Mapping[str, Any]) -> str:
    """Return why a dry run's result is a miss, or "" if it is not one."""
    return miss_cause(row["outcome"], row["phase"], row["contract"], row.get("marks", ()))
