"""Lists of jobs, and what they are asked by."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Literal

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.documents import JobPage
from finality.api.http.given import Given
from finality.api.http.limits import PAGE, PAGE_MOST
from finality.api.http.moments import moment
from finality.api.http.problems import may_answer
from finality.api.http.show_jobs import job_of
from finality.api.http.visitors import visitor_of
from finality.api.visitor import Visitor
from finality.index.job_query import CURSOR, JobQuery, decode_cursor, encode_cursor, text_of

__all__ = ["MOMENT", "Outcome", "Owing", "Since", "Text", "Until", "Word", "jobs_routes", "query_of"]

MOMENT = {"format": "date-time"}
Word = Annotated[str, Parameter(max_length=512)]
Outcome = Annotated[
    Literal["", "SATISFIED", "VIOLATED", "EXPIRED", "CANCELLED", "UNPROVEN", "OPEN"],
    Parameter(description="Only jobs with this outcome. OPEN selects jobs that have no outcome yet."),
]
Text = Annotated[str, Parameter(description="Only jobs whose key contains this text.", max_length=512)]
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
Ask = Request[Any, Any, Any]


def query_of(
    visitor: Visitor,
    tenant: str,
    source: str,
    contract: str,
    outcome: str,
    owing: bool | None,
    since: str | None,
    until: str | None,
    text: str,
) -> JobQuery:
    """What is asked, within what the visitor sees."""
    found = text_of(text)
    return JobQuery(
        visitor.tenants, tenant, source, contract, outcome, owing, moment("since", since), moment("until", until), found
    )


def jobs_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """`/api/v1/jobs`."""

    @get("/jobs", summary="List jobs", responses=may_answer(), sync_to_thread=True)
    def list_jobs(
        request: Ask,
        tenant: Word = "",
        source: Word = "",
        contract: Word = "",
        outcome: Outcome = "",
        owing: Owing = None,
        since: Since = None,
        until: Until = None,
        text: Text = "",
        limit: Annotated[int, Parameter(ge=1, le=PAGE_MOST)] = PAGE,
        cursor: Annotated[
            str | None, Parameter(description="The value of 'next' from the previous page.", pattern=CURSOR)
        ] = None,
    ) -> JobPage:
        """Lists the jobs that match all filters, most recently changed first."""
        wanted = query_of(visitor_of(request), tenant, source, contract, outcome, owing, since, until, text)
        rows, after = given.jobs.page(wanted, limit, decode_cursor(cursor) if cursor else None)
        return JobPage(jobs=[job_of(row) for row in rows], next=encode_cursor(after) if after else None)

    return [list_jobs]
