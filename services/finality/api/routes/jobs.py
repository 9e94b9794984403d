"""The route that lists jobs, and the filters that it shares with the exports."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Literal

import msgspec
from litestar import Request, get
from litestar.di import NamedDependency, Provide
from litestar.handlers import HTTPRouteHandler
from litestar.openapi.spec import OpenAPIType, Schema
from litestar.params import Parameter, SkipValidation

from finality.api.backend.server_backend import ServedBackend
from finality.api.caller_identity import Principal
from finality.api.documents import JobPage
from finality.api.documents.jobs import RunState
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.error_responses import may_answer
from finality.api.http.job_search import JobFilters, JobSearch
from finality.api.http.limits import MAX_PAGE_SIZE, PAGE
from finality.api.http.timestamps import moment
from finality.core.errors import UsageError
from finality.features.causes.run_table import LABEL
from finality.features.causes.selection import Condition
from finality.index.job_query import CURSOR, CountedRuns, JobQuery, decode_cursor, encode_cursor, text_of
from finality.index.runs import LATEST
from finality.index.search_text import labels_in, searchable

_LABELS = 10
MOMENT = {"format": "date-time"}
Word = Annotated[str, Parameter(max_length=512)]
Outcome = Annotated[
    Literal["", "SATISFIED", "VIOLATED", "EXPIRED", "CANCELLED", "UNPROVEN", "OPEN"],
    Parameter(description="Only jobs with this outcome. OPEN selects jobs that have no outcome yet."),
]
Text = Annotated[
    str,
    Parameter(
        description="Only jobs whose key, name, series or message contains this text, in any case.", max_length=512
    ),
]
Since = Annotated[
    str | None,
    Parameter(
        description="Only jobs that ended at or after this time, in ISO 8601 with a time zone.", schema_extra=MOMENT
    ),
]
Until = Annotated[
    str | None,
    Parameter(description="Only jobs that ended before this time, in ISO 8601 with a time zone.", schema_extra=MOMENT),
]
Owing = Annotated[bool | None, Parameter(description="If true, only open jobs with overdue requirements.")]
InSeries = Annotated[str, Parameter(description="Only the runs of the series with this name.", max_length=512)]
Labels = Annotated[
    list[str] | None,
    Parameter(
        description="Only jobs with this label, written as name=value. Repeat it to require several labels.",
        max_items=_LABELS,
        schema_extra={"items": Schema(type=OpenAPIType.STRING, pattern="=")},
    ),
]
Parent = Annotated[str, Parameter(description="Only the children of the job with this key.", max_length=1_024)]
Ungrouped = Annotated[bool, Parameter(description="If true, only jobs that belong to no series.")]
Unmet = Annotated[bool, Parameter(description="If true, only jobs that are violated, expired, unproven or overdue.")]
Provisional = Annotated[
    bool,
    Parameter(description="If true, an open run that has reported success and met every term has the state succeeded."),
]
Result = Annotated[RunState, Parameter(description="Only jobs with this `state`, which is what the dashboard shows.")]
Counted = Annotated[
    Literal["", "met", "missed"],
    Parameter(
        description="Only the runs that the objective of `contract` in `tenant` counts as met or as missed. `since` "
        "and `until` are then the objective's window."
    ),
]
Cause = Annotated[
    str | None,
    Parameter(
        description="Only the misses that `/causes` counts for a cause. The value is its field `when` as JSON.",
        max_length=4_096,
    ),
]
Details = Annotated[
    bool,
    Parameter(
        description="If true, `text` may also be part of a job's `details`, or labels such as team=data, tier=1."
    ),
]
Order = Annotated[
    Literal["change", "time"],
    Parameter(description="Newest first by latest change, or by event time (normally the start of the run)."),
]
Ask = Request[Any, Any, Any]


def query_of(
    principal: Principal,
    tenant: str,
    source: str,
    contract: str,
    outcome: str,
    owing: bool | None,
    since: str | None,
    until: str | None,
    text: str,
) -> JobQuery:
    """Build the index query from a request's filters, limited to the caller's tenants."""
    times = moment("since", since), moment("until", until)
    return JobQuery(
        principal.tenants, tenant, source, contract, outcome, owing, *times, text_of(text), searchable(text)
    )


def job_filters(
    request: Ask,
    tenant: Word = "",
    source: Word = "",
    contract: Word = "",
    outcome: Outcome = "",
    owing: Owing = None,
    since: Since = None,
    until: Until = None,
    text: Text = "",
    series: InSeries = "",
    label: Labels = None,
    parent: Parent = "",
    ungrouped: Ungrouped = False,
    unmet: Unmet = False,
    order: Order = "change",
    *,
    result: Result = "",
    counted: Counted = "",
    cause: Cause = None,
    details: Details = False,
    provisional: Provisional = False,
) -> JobFilters:
    """The query parameters that lists and exports of jobs share."""
    labels = tuple(label or ())
    for one in labels:
        if "=" not in one:
            raise UsageError(f"label: {one[:40]!r} has no value; write it as name=value, such as team=billing")
    query = query_of(authenticated_principal(request), tenant, source, contract, outcome, owing, since, until, text)
    query = query._replace(series=series, labels=labels, parent=parent, ungrouped=ungrouped, unmet=unmet, order=order)
    query = query._replace(state=result, text_labels=labels_in(text)[:_LABELS] if details else ())
    if counted:
        query = _as_counted(query, counted == "missed")
    return JobFilters(query, None if cause is None else _condition(cause), details, provisional)


def _as_counted(query: JobQuery, is_miss: bool) -> JobQuery:
    if not (query.tenant and query.contract):
        raise UsageError("counted: an objective belongs to one contract; also give tenant and contract")
    span = (query.since or 0, LATEST if query.until is None else query.until)
    counted = CountedRuns((query.tenant, query.contract), span, is_miss)
    return query._replace(counted=counted, contract="", since=None, until=None)


def _condition(text: str) -> Condition:
    advice = 'give the field `when` of a cause as JSON, such as {"labels.node":"n3"}'
    try:
        when = msgspec.json.decode(text.encode(errors="replace"), type=dict[str, str])
    except msgspec.DecodeError:
        raise UsageError(f"cause: this is not a JSON object of texts; {advice}") from None
    since, until = (moment(f"cause: {name}", when.pop(name, None)) for name in ("since", "until"))
    reason = when.pop("reason", None)
    message = when.pop("message", None)
    if unknown := [name for name in when if not name.startswith(LABEL)]:
        raise UsageError(f"cause: {unknown[0][:40]!r} is not a known key; {advice}")
    return Condition({name.removeprefix(LABEL): value for name, value in when.items()}, since, until, reason, message)


FILTERS = {"filters": Provide(job_filters, sync_to_thread=False)}
Filters = NamedDependency[SkipValidation[JobFilters]]


def jobs_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the route `/api/v1/jobs`, which lists jobs."""

    @get("/jobs", summary="List jobs", responses=may_answer(), dependencies=FILTERS, sync_to_thread=True)
    def list_jobs(
        filters: Filters,
        limit: Annotated[int, Parameter(ge=1, le=MAX_PAGE_SIZE)] = PAGE,
        cursor: Annotated[
            str | None, Parameter(description="The value of 'next' from the previous page.", pattern=CURSOR)
        ] = None,
        total: Annotated[bool, Parameter(description="If true, the matching jobs are also counted.")] = False,
    ) -> JobPage:
        """Lists the jobs that match all filters, by default the most recently changed first."""
        search = JobSearch(backend, filters)
        rows, after = backend.runs.index.page(search.query, limit, decode_cursor(cursor) if cursor else None)
        page = JobPage(jobs=list(map(search.document, rows)), next=encode_cursor(after) if after else None)
        if total and (found := search.total()) is not None:
            page.total, page.is_total_exact = found
        return page

    return [list_jobs]
