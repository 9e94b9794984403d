"""Runs that contracts expect."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler

from finality.api.documents import ExpectedRuns
from finality.api.http.given import Given
from finality.api.http.problems import may_answer
from finality.api.http.show_contracts import expected_runs_of
from finality.api.http.visitors import visitor_of
from finality.features.schedules.expected_runs import outlook

__all__ = ["expected_routes"]


def expected_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """`/api/v1/expected`."""

    @get("/expected", summary="List expected runs", responses=may_answer(), sync_to_thread=True)
    def expected(request: Request[Any, Any, Any]) -> list[ExpectedRuns]:
        """Lists upcoming and missed runs for each contract that expects runs, soonest first."""
        visitor = visitor_of(request)
        contracts = [row.contract for row in given.contracts() if visitor.sees(row.contract.tenant)]
        rows = sorted(
            outlook(contracts, given.noted.timetables, time.time_ns(), registry=given.noted.series),
            key=lambda row: (row.next, row.contract),
        )
        return list(map(expected_runs_of, rows))

    return [expected]
