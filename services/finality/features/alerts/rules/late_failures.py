"""Tells a failure whose report was merely late from the old runs of an import.

A late failure matters if nothing has followed it. An import delivers later runs within moments, so the decision waits
until the series has been quiet for a minute.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from finality.clock import NS_PER_DAY, NS_PER_MS
from finality.core.contracts.contract import Contract
from finality.core.jobs.entry_flags import HISTORY
from finality.index.find_runs import RunQuery
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun

_QUIET_MS = 60_000


class LateFailures:
    """`waiting` has the time in ms at which each undecided job must be offered again.

    `is_collected` returns whether a collector reads a job's source. Its old runs are its backfill, because the time of
    its own outages does not count towards a run's age. `applied` returns the contracts that are in force.
    """

    def __init__(
        self, jobs: IndexReader, is_collected: Callable[[str], bool], applied: Callable[[], Sequence[Contract]]
    ) -> None:
        self._applied = applied
        self._jobs = jobs
        self._is_collected = is_collected
        self.waiting: dict[str, int] = {}
        self._places: dict[str, int] = {}  # the latest change of each such job's series when its wait began

    def notifies(self, run: StoredRun, now_ms: int) -> bool:
        """Whether a miss that arrived too late notifies all the same. If that is still open, it joins `waiting`."""
        if run.job in self.waiting:
            return False
        seen = self._places.pop(run.job, None)
        is_recent = bool(run.end) and run.time_ns - int(run.end) <= NS_PER_DAY
        if HISTORY in run.marks or not run.group or not is_recent or self._is_collected(run.job):
            return False
        query = RunQuery(run.tenant, 2, run.group, newest_first=True, member=run.member)
        latest, *earlier = [row.run for row in self._jobs.runs(query)] or [run]
        if latest.job != run.job or not (_is_known(run, earlier) or self._is_monitored(run)):
            return False
        changes, _ = self._jobs.page(JobQuery(tenant=run.tenant, series=run.group), 1)
        place = max((row.place for row in changes), default=0)
        if seen != place:
            self._places[run.job] = place
            self.waiting[run.job] = now_ms + _QUIET_MS
        return seen == place

    def _is_monitored(self, run: StoredRun) -> bool:
        """Whether a contract names the run's series. It does not select a run that reports only a name."""
        selected = (one.series for one in self._applied() if one.tenant == run.tenant)
        names = self._jobs.aliases().names(run.tenant, run.group)
        return any(series is not None and series.name in names for series in selected)


def _is_known(run: StoredRun, earlier: list[StoredRun]) -> bool:
    """Whether the run has a contract, or the previous run did not arrive together with it."""
    arrived_ns = int(run.stored or run.time)
    is_older = (arrived_ns - int(one.stored or one.time) >= _QUIET_MS * NS_PER_MS for one in earlier)
    return bool(run.contract[1]) or any(is_older)
