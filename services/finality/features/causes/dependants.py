"""Recognises a miss that only follows from another one, by its own entry. The search for causes leaves it out."""

from __future__ import annotations

from finality.index.runs import Run

__all__ = ["is_dependant"]

# What a finding on `after` says when the upstream run itself went wrong.
_UPSTREAM_MISSED = ("FAILED", "VIOLATED", "EXPIRED", "UNPROVEN", "its scheduled run never started")


def is_dependant(run: Run) -> bool:
    """Whether its upstream run missed, or it did not run because of its upstream run or its parent."""
    upstream = [item for item in run.delta if item.startswith("after.")]
    if run.phase == "SKIPPED":
        return bool(upstream or run.parent)
    if run.reason == "NEVER_BEGAN":
        return any(run.delta[item] == "UNMET" for item in upstream)
    return any(run.actual.get(item) in _UPSTREAM_MISSED for item in upstream)
