"""Decides in which instance a run looks for its upstream and follow-up runs."""

from __future__ import annotations

from collections.abc import Sequence

from finality.index.runs import History, Run
from finality.index.series_members import PACE_RUNS, Activity, Member, counts_until

__all__ = ["preferred_member"]

_MOST = 1_000  # runs and missed slots


def preferred_member(run: Run, series: str, history: History) -> Member | None:
    """Return the run's own instance if `series` was also running there when the run started, and otherwise None."""
    own = Member(run.member.instance)
    for limit in (PACE_RUNS, _MOST):
        runs = history.member_runs(run.tenant, series, own, (run.began, 0), limit) if own.instance else ()
        starts = _starts([other for other in runs if other.member.instance and other.job != run.job])
        if starts or len(runs) < limit:
            break
    if not starts:
        return own if any(other.member.instance and other.job != run.job for other in runs) else None
    if run.began < counts_until(starts):
        return own

    def latest_start(until: int) -> int:
        return max(_starts(history.runs(run.tenant, series, (until, 0), 20)), default=0)

    return None if Activity.of(latest_start, run.began).has_aged(starts[0], counts_until(starts)) else own


def _starts(runs: Sequence[Run]) -> list[int]:
    return [run.began for run in runs if run.reason != "NEVER_BEGAN"]
