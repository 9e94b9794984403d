"""Finds the reruns that their original run does not list among its attempts.

A run with an outcome lists a rerun among its attempts only when that rerun ends. Until then, only the ID of the action
request shows that the two are one run. The same holds for a failed rerun whose request a failover has lost.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from finality.core.contracts.contract import Contract
from finality.core.event import ENDED, ORDER_LABEL
from finality.core.jobs.compensation import command_id
from finality.core.jobs.entry_flags import GAP_IN_REPORTS
from finality.core.jobs.job import Job
from finality.features.objectives.objective_history import version_of
from finality.index.report_queries import PeriodJobs, Place
from finality.index.series_members import DAY
from finality.site.contract_changes import ContractChange

__all__ = ["request_ids", "unlisted_reruns"]

_LONGEST_DELAY = 7 * DAY  # between a run and its rerun


def request_ids(key: str, contract: Contract) -> Iterator[str]:
    """Yield the ID of every action request that the contract's compensations can make for a job."""
    job = Job(key, contract)
    for compensation in contract.compensations:
        for attempt in range(1, compensation.budget + 1):
            yield command_id(job, compensation.action, str(attempt))


def unlisted_reruns(jobs: PeriodJobs, place: Place, changes: Sequence[ContractChange]) -> Iterator[int]:
    """Yield the IDs of a period's jobs that count as part of the miss for which they were started."""
    running = {}
    failed = {}
    for job in jobs.uncounted_reruns(place, jobs.span):
        rerun = job.rows[-1].run
        request = rerun.labels.get(ORDER_LABEL, "")
        if rerun.phase not in ENDED:
            running[request] = job.id
        elif rerun.miss:
            failed[request] = job.id
    if not (unlisted := running | failed):
        return
    since, until = jobs.span
    for job in jobs.unusual(place, (since - _LONGEST_DELAY, until)):
        run = job.rows[-1].run
        if run.miss and (contract := version_of(changes, run.contract[1])) is not None:
            by_request = unlisted if GAP_IN_REPORTS in run.marks else running
            yield from (by_request[request] for request in request_ids(run.job, contract) if request in by_request)
