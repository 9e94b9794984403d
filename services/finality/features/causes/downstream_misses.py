"""Recognises from a run's entry that its miss was caused by another miss.

The search for causes leaves such runs out.
"""

from __future__ import annotations

from finality.index.runs import Run

__all__ = ["is_dependant"]

# The actual values of an `after` requirement when the upstream run itself went wrong.
_UPSTREAM_MISSED = ("FAILED", "VIOLATED", "EXPIRED", "UNPROVEN", "its scheduled run never started")


def is_dependant(run: Run) -> bool:
    """Whether a run's upstream run missed, or the run did not start because of its upstream run or its parent."""
    upstream = [item for item in run.delta if item.startswith("after.")]
    if run.phase == "SKIPPED":
        return bool(upstream or run.parent)
    if run.reason == "NEVER_BEGAN":
        return any(run.delta[item] == "UNMET" for item in upstream)
    return any(run.actual.get(item) in _UPSTREAM_MISSED for item in upstream)
