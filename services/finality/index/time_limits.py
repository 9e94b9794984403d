"""Finds the time at which a run that has reported no ending exceeded its first time limit."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from finality.core.contracts.finish_time import finish_time
from finality.core.contracts.quantity import parse_duration
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.event import ENDED

if TYPE_CHECKING:
    from finality.index.runs import Run

__all__ = ["duration_limits", "missed_limit"]


def duration_limits(run: Run, has_run_time: bool = True) -> list[int]:
    """The times at which the run's limits `runTime` and `latency` end, in ns."""
    times = []
    for item, begin in (("runTime", run.start if has_run_time else ""), ("latency", run.created)):
        with suppress(ValueError):
            if begin and item in run.expected:
                times.append(int(begin) + _limit_of(run, item))
    return times


def missed_limit(run: Run) -> int:
    """The first limit that a run exceeded if it has an outcome but no ending, in ns, or else 0.

    Its outcome is later than that if it had to wait for an action, or if it was overdue before it expired. A run
    without limits that Finality has closed as silent counts from its start.
    """
    if not run.outcome or run.end or run.phase in ENDED:
        return 0
    times = [time for time in duration_limits(run, run.phase == "RUNNING") if time < run.time_ns]
    if run.outcome == "EXPIRED":
        times.append(_expiry(run) or run.time_ns)
    return min(times, default=run.began if "STALE" in run.marks else 0)


def _expiry(run: Run) -> int:
    if "deadline" not in run.delta:
        return finish_time(run.metrics.get(FINISH_METRIC)) or 0
    try:
        limit = _limit_of(run, "deadline")
        expired = run.time_ns - max(parse_duration(run.actual["deadline"]) - limit, 0)
    except (KeyError, ValueError):
        return 0
    is_first_attempt = (run.attempts or 1) == 1 and not run.reruns
    # The timer may have fired late.
    return min(expired, run.created_ns + limit) if run.created and is_first_attempt else expired


def _limit_of(run: Run, item: str) -> int:
    return parse_duration(run.expected[item].removeprefix("<= "))
