"""Recognises a miss that only follows from another one, by its own entry. The search for causes leaves it out."""

from __future__ import annotations

from finality.index.said import Said

__all__ = ["is_dependant"]

# What a finding on `after` says when the upstream run itself went wrong.
_UPSTREAM_MISSED = ("FAILED", "VIOLATED", "EXPIRED", "UNPROVEN", "its scheduled run never started")


def is_dependant(said: Said) -> bool:
    """Whether its upstream run missed, or it did not run because of its upstream run or its parent."""
    upstream = [item for item in said.delta if item.startswith("after.")]
    if said.phase == "SKIPPED":
        return bool(upstream or said.parent)
    if said.reason == "NEVER_BEGAN":
        return any(said.delta[item] == "UNMET" for item in upstream)
    return any(said.actual.get(item) in _UPSTREAM_MISSED for item in upstream)
