"""Finds the time at which a run exceeded its first time limit, which is the time of its miss (ADR 75)."""

from __future__ import annotations

from contextlib import suppress

from finality.core.contracts.finish_time import finish_time
from finality.core.contracts.quantity import parse_duration
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.event import ENDED
from finality.index.runs import StoredRun


def missed_limit(run: StoredRun) -> int:
    """The first limit that a run with an outcome or an ending has exceeded, in ns, or else 0.

    Its outcome is later than that if it had to wait for an action, or if it was overdue before it expired. A run
    without limits that Finality has closed as silent counts from its start.
    """
    if (deciding := run.deciding_attempt) is not None and deciding.missed:
        return int(deciding.missed)
    failure = run.standing_failure
    if failure is not None and failure.limit_ns:
        return failure.limit_ns
    if failure is None and run.reported_end_ns is not None:
        return _limit_before_end(run, run.reported_end_ns)
    if not run.outcome or run.end or run.phase in ENDED:
        return 0
    has_run_time = run.phase == "RUNNING" or run.outcome != "EXPIRED"  # A closed run may have paused while overdue.
    times = [time for time in run.duration_limits(has_run_time) if time < run.time_ns]
    if run.outcome == "EXPIRED":
        times.append(_expiry(run) or run.time_ns)
    return min(times, default=run.began if "STALE" in run.marks else 0)


def _limit_before_end(run: StoredRun, end: int) -> int:
    """The first limit that a run exceeded before it ended, or 0. A further attempt cannot miss before it starts."""
    if run.reason == "NEVER_BEGAN":
        return 0
    times = run.duration_limits() if "runTime" in run.delta or "latency" in run.delta else []
    if "deadline" in run.delta:
        with suppress(KeyError, ValueError):
            times.append(end - parse_duration(run.actual["deadline"]) + run.limit_of("deadline"))
    elif run.outcome == "EXPIRED":
        times.append(finish_time(run.metrics.get(FINISH_METRIC)) or 0)
    is_first_attempt = (run.attempts or 1) == 1 and not run.reruns
    earliest = 0 if is_first_attempt else run.start_ns or end
    return min((time for time in times if earliest < time < end), default=0)


def _expiry(run: StoredRun) -> int:
    if "deadline" not in run.delta:
        return finish_time(run.metrics.get(FINISH_METRIC)) or 0
    try:
        limit = run.limit_of("deadline")
        expired = run.time_ns - max(parse_duration(run.actual["deadline"]) - limit, 0)
    except KeyError, ValueError:
        return 0
    is_first_attempt = (run.attempts or 1) == 1 and not run.reruns
    # The timer may have fired late.
    return min(expired, run.created_ns + limit) if run.created and is_first_attempt else expired
