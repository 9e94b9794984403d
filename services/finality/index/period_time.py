"""Decides in which period of a report a run counts."""

from __future__ import annotations

from msgspec.structs import replace

from finality.core.event import ENDED, TRIGGER, UNSCHEDULED
from finality.index.runs import StoredRun
from finality.index.timeline.adapter.time_limits import missed_limit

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


def belated_expiry(run: StoredRun) -> int:
    """Return when a run exceeded its limit if it never ended and Finality learned of that much later, or else 0."""
    if run.outcome != "EXPIRED" or run.end or run.phase in ENDED:
        return 0
    limit = missed_limit(run)
    return limit if limit < run.time_ns - _SKEW else 0


def report_time(first: StoredRun, last: StoredRun) -> int:
    """Return the time at which a run counts in reports, given its first kept entry and its latest one.

    The index stores `period_time`, which earlier releases must be able to compute too. This time is earlier only after
    a belated expiry, and `PeriodJobs.belated` finds those runs.
    """
    limit = belated_expiry(first)
    if limit and last.began <= limit:
        ended = last.ended if last.outcome == "SATISFIED" else None
        first = replace(first, end=str(max(last.began, min(limit, ended or limit))))
    return period_time(first)
