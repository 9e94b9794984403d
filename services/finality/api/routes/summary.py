"""The route for the dashboard's overview: current problems, recent outcomes and pipeline health."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Annotated, Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.backend.server_backend import ServedBackend
from finality.api.caller_identity import Principal
from finality.api.documents import BrokenContract, Job, Summary
from finality.api.documents.health import Delay
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.error_responses import may_answer
from finality.api.http.job_responses import job_with_excuse
from finality.api.http.job_search import without_deleted
from finality.api.http.site_responses import alerts_of, sites_for
from finality.clock import rfc3339
from finality.core.errors import DependencyError
from finality.features.alerts.rejected_reports import last_rejection
from finality.index.job_query import JobQuery
from finality.site.readiness import why_nothing_is_certified

_DAY_NS = 86_400 * 10**9
_EACH = 5  # The number of jobs shown for each contract.
_OWING = 20
_TIMEOUT_S = 1.0  # The jobs matter more than the sites' status, so the wait for that is short.
_MAX_CONTRACTS = 100
_BROKEN = ("VIOLATED", "EXPIRED", "CANCELLED")  # Unproven and overdue runs have their own fields.
_WithBroken = Annotated[bool, Parameter(description="If false, the field `broken` is empty, which is much faster.")]


def summary_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes `/api/v1/summary`, which serves the dashboard's overview, and `/api/v1/delay`."""

    @get("/summary", summary="Get a summary", responses=may_answer(), sync_to_thread=True)
    def summary(request: Request[Any, Any, Any], broken: _WithBroken = True) -> Summary:
        """Returns current problems, the outcomes of the last 24 hours, and pipeline health."""
        principal = authenticated_principal(request)
        own = without_deleted(backend, JobQuery(principal.tenants, order="time"))
        now = time.time_ns()
        owing, _ = backend.runs.index.page(own._replace(owing=True), _OWING)
        sites = _sites(backend)
        newest = max([at for _, at in backend.runs.index.marks().values()], default=0)
        counts = backend.runs.index.counts(own)
        rejected_at = last_rejection(backend.notes.records, now)
        return Summary(
            outcomes=dict(backend.runs.index.counts(own._replace(since=now - _DAY_NS))),
            open=counts[""],
            unproven=counts["UNPROVEN"],
            broken=sorted(_broken(backend, principal), key=_newest, reverse=True) if broken else [],
            owing=[job_with_excuse(row, backend.notes.series) for row in owing],
            all_owing=backend.runs.index.counts(own._replace(owing=True)).total(),
            has_receivers=backend.has_receivers(),
            not_told=backend.not_told(),
            report_rejected=rfc3339(rejected_at) if now - rejected_at < _DAY_NS else "",
            alerts=alerts_of(sites, principal),
            sites=sites_for(sites, principal, backend.site),
            behind=max(0, now // 1_000_000 - newest) // 1000 if newest > 0 else None,
        )

    @get("/delay", summary="Get why results are delayed", responses=may_answer(), sync_to_thread=True)
    def delay() -> Delay:
        """Returns why new reports get no results now, as far as the latest status of the sites shows it."""
        return Delay(reason=why_nothing_is_certified(_sites(backend)))

    return [summary, delay]


def _sites(backend: ServedBackend) -> list[dict[str, Any]]:
    try:
        return backend.status.sites(timeout_s=_TIMEOUT_S)
    except DependencyError:  # The servers are unreachable or slow, but the jobs can still be shown.
        return []


def _newest(row: BrokenContract) -> datetime:
    return _time(row.jobs[0])


def _time(job: Job) -> datetime:
    """Parse a job's time for sorting. Timestamps with and without a fraction do not sort correctly as text."""
    return datetime.fromisoformat(job.time or "1970-01-01T00:00:00Z")


def _broken(backend: ServedBackend, principal: Principal) -> Iterator[BrokenContract]:
    """Yield the contracts that have jobs whose latest state is a miss."""
    unmet = without_deleted(backend, JobQuery(principal.tenants, unmet=True, order="time"))
    found = backend.runs.index.contracts(unmet, _BROKEN)
    for (tenant, contract), jobs in found.most_common(_MAX_CONTRACTS):
        rows: list[Job] = []
        for outcome in _BROKEN:
            asked = unmet._replace(tenant=tenant, contract=contract, outcome=outcome)
            rows += [job_with_excuse(row, backend.notes.series) for row in backend.runs.index.page(asked, _EACH)[0]]
        rows.sort(key=_time, reverse=True)
        if rows:
            yield BrokenContract(contract=contract, tenant=tenant, more=jobs, jobs=rows[:_EACH])
