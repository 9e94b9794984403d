"""Decides which runs the report on causes counts, and which of them have a given cause."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from finality.core.event import DELAYED, ORDER_LABEL
from finality.features.causes.host_lists import is_host_label, members_of
from finality.features.causes.run_table import NO_TIME, Miss, Observation, message_pattern
from finality.index.runs import StoredRun

# The actual values of an `after` requirement when the upstream run itself went wrong.
_UPSTREAM_MISSED = ("FAILED", "VIOLATED", "EXPIRED", "UNPROVEN", "its scheduled run never started")


@dataclass(frozen=True)
class Condition:
    """The condition of a cause or of a heat map's cell. Times are ns, and None matches any value."""

    labels: Mapping[str, str]
    since: int | None = None
    until: int | None = None
    reason: str | None = None
    message: str | None = None

    def counts(self, run: StoredRun) -> bool:
        """Whether the report counts this run among the misses that meet the condition."""
        found = observation_of(run)
        if found is None or found.miss is None or is_dependant(run):
            return False
        if self.reason not in (None, found.miss.reason) or self.message not in (None, found.miss.message):
            return False
        is_early = self.since is not None and found.ended < self.since
        is_late = self.until is not None and found.ended >= self.until
        return not (is_early or is_late) and all(_has_label(found, *label) for label in self.labels.items())


def series_name(run: StoredRun) -> str:
    """Return the name under which the report groups a run, without its tenant."""
    return run.group or f"contract {run.contract[0]}"


def observation_of(run: StoredRun) -> Observation | None:
    """Return what the report compares of a run, or None if it is a rerun, or has neither met nor missed."""
    is_miss = run.outcome != "SATISFIED"
    if (is_miss and not run.miss) or run.is_rerun:
        return None
    miss = Miss(run.job, run.reason, message_pattern(run.message), not run.outcome) if is_miss else None
    labels = run.all_labels
    ended = run.late_since or run.ended
    if DELAYED in labels or ORDER_LABEL in labels:  # Finality's own labels follow from what happened to a run.
        labels = {name: value for name, value in labels.items() if name not in (DELAYED, ORDER_LABEL)}
    return Observation(NO_TIME if ended is None else ended, f"{series_name(run)} ({run.tenant})", labels, miss)


def is_dependant(run: StoredRun) -> bool:
    """Whether a run's upstream run missed, or the run did not start because of its upstream run or its parent.

    The search for causes leaves such runs out.
    """
    upstream = [item for item in run.delta if item.startswith("after.")]
    if run.phase == "SKIPPED":
        return bool(upstream or run.parent)
    if run.reason == "NEVER_BEGAN":
        return any(run.delta[item] == "UNMET" for item in upstream)
    return any(run.actual.get(item) in _UPSTREAM_MISSED for item in upstream)


def _has_label(run: Observation, name: str, value: str) -> bool:
    own = run.labels.get(name)
    return own is not None and (value in members_of(own) if is_host_label(name) else value == own)
