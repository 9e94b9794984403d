"""Decides in which period of a report a run counts."""

from __future__ import annotations

from finality.core.event import TRIGGER, UNSCHEDULED
from finality.index.runs import StoredRun

_SKEW = 3_600 * 10**9


def period_time(run: StoredRun) -> int:
    """Return the time that assigns a run to a report period according to one entry: its slot, or else its ending.

    A time well after the entry itself is ignored, because it would hide the run from the current period.
    """
    if inherited_ns := inherited_period_time(run):
        return inherited_ns
    time = run.ended or run.late_since or run.began
    if run.time and time > run.time_ns + _SKEW:
        time = run.time_ns
    # A backfill names an old slot, but does not fill it.
    if 0 < run.slot_ns <= time + _SKEW and run.labels.get(TRIGGER) not in UNSCHEDULED:
        time = run.slot_ns
    return max(0, min(time, 2**62))


def inherited_period_time(run: StoredRun) -> int:
    """Return the time at which a run counted before it was retried under this job's ID, or 0."""
    return run.succession.period_ns if run.succession else 0
