"""The routes of the timeline: the runs of all series in a period, and the dependencies of one run."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Annotated, Any, Literal

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.backend.server_backend import ServedBackend
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.error_responses import may_answer
from finality.api.http.timestamps import moment
from finality.api.operations.series import recent_overview
from finality.api.routes.job import Key, visible_job
from finality.api.routes.jobs import MOMENT, Provisional, Word
from finality.api.routes.series import Labels, NamePart, Offset, Owner, Retired, Status
from finality.clock import NS_PER_S
from finality.core.errors import DependencyError, UsageError
from finality.features.run_timeline.documents import RunDependencies, Timeline
from finality.features.run_timeline.linked_runs import dependencies_of_run
from finality.features.run_timeline.problems import problems_by_series
from finality.features.run_timeline.rows import TimelineRows, period_of, time_text
from finality.features.schedules.outage_history import outages_between
from finality.features.series.overview import Selection
from finality.features.series.profile import parse_labels
from finality.index.find_series import SeriesQuery
from finality.index.series_table import STATUS_OF
from finality.site.contract_changes import ContractHistory

_HOUR_NS = 3_600 * NS_PER_S
_MAX_HOURS = 26  # A day is longer than 24 hours when the clocks are set back.
_LATEST_NS = 7_258_118_400 * NS_PER_S  # the year 2200
_ROWS = 50
Ask = Request[Any, Any, Any]
Since = Annotated[
    str | None,
    Parameter(description="The start of the period, by default 24 hours before its end.", schema_extra=MOMENT),
]
Until = Annotated[
    str | None,
    Parameter(description=f"Its end, by default now. A period has at most {_MAX_HOURS} hours.", schema_extra=MOMENT),
]
Problems = Annotated[
    Literal["", "first", "only"],
    Parameter(
        description="Lists the series by name, but those with a run that went wrong in the period first or only."
    ),
]


def timeline_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes `/api/v1/timeline` and `/api/v1/jobs/KEY/dependencies`."""

    @get("/timeline", summary="Get the timeline", responses=may_answer(), sync_to_thread=True)
    def timeline(
        request: Ask,
        *,
        since: Since = None,
        until: Until = None,
        tenant: Word = "",
        status: Status = "",
        text: NamePart = "",
        owner: Owner = "",
        label: Labels = None,
        retired: Retired = False,
        cursor: Offset = None,
        provisional: Provisional = False,
        problems: Problems = "",
    ) -> Timeline:
        """Returns 50 series with their runs, slots and pauses in a period, and the outages of Finality itself."""
        now = backend.now_ns()
        span = _period(since, until, now)
        selection = Selection(owner, parse_labels(filter(None, label or ())), retired)
        query = SeriesQuery(authenticated_principal(request).tenants, tenant, status=status, text=text)
        offset = int(cursor or 0)
        overview = recent_overview(backend, provisional)
        catching_up = overview.jobs.catching_up
        heads = [head for head in overview.heads(query, selection) if status in ("", STATUS_OF[head.state])]
        found = problems_by_series(overview.jobs, query, span)
        troubled = {head[:2]: found[head[:2]] for head in heads if head[:2] in found}
        listed = [head[:2] for head in sorted(heads, key=lambda head: head.rank)]
        if problems:
            listed.sort(key=lambda place: (place not in troubled, place[1].casefold(), place))
            listed = listed[: len(troubled)] if problems == "only" else listed
        series = filter(None, (overview.find(*place) for place in listed[offset : offset + _ROWS]))
        rows = TimelineRows(overview, _contract_history(backend), span, now)
        return Timeline(
            since=time_text(span[0]),
            until=time_text(span[1]),
            now=time_text(now),
            rows=[rows.row(one, troubled.get((one.tenant, one.name), Counter())) for one in series],
            outages=list(map(period_of, outages_between(backend.notes.records, *span, now))),
            next=str(offset + _ROWS) if offset + _ROWS < len(listed) else None,
            owners=overview.owners(query),
            catching_up=catching_up,
            total=len(heads),
            with_problems=len(troubled),
            problems={str(state): count for state, count in sum(troubled.values(), Counter()).items()},
        )

    @get(
        "/jobs/{key:str}/dependencies",
        summary="Get a job's dependencies",
        responses=may_answer(404),
        sync_to_thread=True,
    )
    def job_dependencies(request: Ask, key: Key, provisional: Provisional = False) -> RunDependencies:
        """Returns the upstream runs that a run requires, and up to 60 runs or series that require it."""
        _, row = visible_job(backend, authenticated_principal(request), key)
        return dependencies_of_run(row.run, recent_overview(backend, provisional), backend.now_ns())

    return [timeline, job_dependencies]


def _period(since: str | None, until: str | None, now: int) -> tuple[int, int]:
    first = moment("since", since)
    last = moment("until", until)
    if last is None:
        last = now if first is None else first + 24 * _HOUR_NS
    if first is None:
        first = last - 24 * _HOUR_NS
    if not (first > 0 and last < _LATEST_NS):
        raise UsageError("since, until: the period must lie between the years 1970 and 2200")
    if not NS_PER_S <= last - first <= _MAX_HOURS * _HOUR_NS:
        raise UsageError(
            f"until: the period must last from one second to {_MAX_HOURS} hours; request each day separately"
        )
    return first, last


def _contract_history(backend: ServedBackend) -> ContractHistory:
    """Return the earlier versions of the contracts. While Kafka is unreachable, only the current ones are known."""
    try:
        return backend.contracts.history()
    except DependencyError:
        return ContractHistory({})
