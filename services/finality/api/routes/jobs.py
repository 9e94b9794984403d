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
    Parameter(description="OPEN: it has none yet."),
]
Text = Annotated[str, Parameter(description="Any part of the key.", max_length=512)]
Since = Annotated[
    str | None, Parameter(description="Ended then or later, in ISO 8601 with a zone.", schema_extra=MOMENT)
]
Until = Annotated[str | None, Parameter(description="Ended before, likewise.", schema_extra=MOMENT)]
Owing = Annotated[bool | None, Parameter(description="true: open, and what it lacks is due.")]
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

    @get("/jobs", responses=may_answer(), sync_to_thread=True)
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
        cursor: Annotated[str | None, Parameter(description="'next' of the page before.", pattern=CURSOR)] = None,
    ) -> JobPage:
        """Jobs that meet all conditions, newest change first."""
        wanted = query_of(visitor_of(request), tenant, source, contract, outcome, owing, since, until, text)
        rows, after = given.jobs.page(wanted, limit, decode_cursor(cursor) if cursor else None)
        return JobPage(jobs=[job_of(row) for row in rows], next=encode_cursor(after) if after else None)

    return [list_jobs]
