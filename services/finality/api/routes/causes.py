"""Internal. The routes that explain misses: their common causes, and the graph of one run."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Annotated, Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.http.given import Given
from finality.api.http.limits import CAUSES_RUNS, CAUSES_S
from finality.api.http.moments import moment
from finality.api.http.problems import may_answer
from finality.api.http.visitors import visitor_of
from finality.api.routes.job import Key, require_current, visible_job
from finality.api.routes.jobs import InSeries, Since, Until, Word
from finality.core.errors import DependencyError
from finality.features.causes.documents import CauseReport, Explanation
from finality.features.causes.from_index import indexed_report
from finality.features.causes.graph import explain
from finality.features.causes.timing import MOST_THRESHOLD_MS, THRESHOLD
from finality.index.job_query import JobQuery

__all__ = ["cause_routes"]

Ask = Request[Any, Any, Any]
Threshold = Annotated[
    int,
    Parameter(description="A longer wait, in milliseconds, counts as scheduling drift.", ge=0, le=MOST_THRESHOLD_MS),
]
By = Annotated[
    str, Parameter(description="The label of the heat map. By default, that of the top cause.", max_length=128)
]


def cause_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """`/api/v1/causes` and `/api/v1/jobs/KEY/explanation`."""

    @get("/causes", summary="Find common causes of misses", responses=may_answer(), sync_to_thread=True)
    def list_causes(
        request: Ask,
        tenant: Word = "",
        source: Word = "",
        contract: Word = "",
        series: InSeries = "",
        since: Since = None,
        until: Until = None,
        by: By = "",
        drift_threshold_ms: Threshold = THRESHOLD // 10**6,
    ) -> CauseReport:
        """Ranks what is over-represented among the misses of the newest 100,000 matching runs."""
        query = JobQuery(visitor_of(request).tenants, tenant, source, contract, series=series)
        query = query._replace(since=moment("since", since), until=moment("until", until))
        require_current(given.jobs.catching_up)
        call = partial(indexed_report, given.jobs, query, CAUSES_RUNS, CAUSES_S, drift_threshold_ms * 10**6, by)
        return given.analyses.run(query.tenants, call)

    @get("/jobs/{key:str}/explanation", summary="Explain a job", responses=may_answer(404), sync_to_thread=True)
    def explanation(request: Ask, key: Key, drift_threshold_ms: Threshold = THRESHOLD // 10**6) -> Explanation:
        """Returns the graph of what led to a job's outcome, with its critical path and any scheduling drift."""
        job, row = visible_job(given, visitor_of(request), key)
        try:
            history, trouble = [one.entry for one in given.history(job, row.partition)[1]], ""
        except DependencyError as error:
            history, trouble = [], f"Earlier attempts and actions are not shown: {error}"
        found = explain(given.jobs, row, history, drift_threshold_ms * 10**6)
        found.unknown += [trouble] if trouble else []
        try:
            found.placements = given.placer.placements(job, row.said.began) if given.placer and not trouble else []
        except DependencyError:
            found.unknown.append("The placement is not shown, because Kafka did not answer.")
        return found

    return [list_causes, explanation]
