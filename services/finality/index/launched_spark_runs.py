"""Recognizes the Spark applications and queries that ran under `finality exec`."""

from __future__ import annotations

from finality.core.job_key import is_job_key, parse_job_key
from finality.index.runs import Run

__all__ = ["is_launched", "is_left_to_launcher"]


def is_launched(run: Run) -> bool:
    """Whether a run of `finality exec` is its parent."""
    return run.origin[1] == "openlineage" and is_job_key(run.parent) and parse_job_key(run.parent).source == "script"


def is_left_to_launcher(run: Run) -> bool:
    """Whether only the parent run alerts. A run with a contract of its own alerts as that contract says."""
    return not run.contract[1] and is_launched(run)
