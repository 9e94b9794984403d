"""The line itself: sites, partitions, alerts, takeovers, and records that could not be used."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler

from finality.api.documents import Alert, DeadLetterRow, Partition, SiteRow, TakeoverRow
from finality.api.http.given import Given
from finality.api.http.limits import LETTERS
from finality.api.http.moments import time_of_ms
from finality.api.http.problems import may_answer
from finality.api.http.show_sites import alerts_of, partition_of_row, sites_for, takeovers_for
from finality.api.http.visitors import must_be, visitor_of
from finality.api.visitor import Visitor
from finality.core.job_key import is_job_key, parse_job_key
from finality.core.results.dead_letter import Letter
from finality.runtime.kept_answers import PATIENCE_S

__all__ = ["site_routes"]

Ask = Request[Any, Any, Any]


def site_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """Addresses under `/api/v1` that say how the line stands."""

    @get("/partitions", summary="List partitions", responses=may_answer(), sync_to_thread=True)
    def partitions() -> list[Partition]:
        """Returns the progress of each partition at this site."""
        none: list[dict[str, Any]] = []
        rows = next((row["partitions"] for row in given.sites(PATIENCE_S) if row["site"] == given.site), none)
        return list(map(partition_of_row, rows))

    @get("/sites", summary="List sites", responses=may_answer(), sync_to_thread=True)
    def sites(request: Ask) -> list[SiteRow]:
        """Returns the status of every configured site."""
        return sites_for(given.sites(PATIENCE_S), visitor_of(request), given.site)

    @get("/alerts", summary="List system alerts", responses=may_answer(), sync_to_thread=True)
    def alerts(request: Ask) -> list[Alert]:
        """Lists open system alerts at all sites, newest first."""
        return alerts_of(given.sites(PATIENCE_S), visitor_of(request))

    @get("/takeovers", summary="List takeovers", responses=may_answer(), sync_to_thread=True)
    def takeovers(request: Ask) -> list[TakeoverRow]:
        """Lists recent takeovers, newest first, with the records that each left at the old site."""
        return takeovers_for(given.takeovers(), visitor_of(request))

    @get("/dead-letters", summary="List dead letters", responses=may_answer(403), sync_to_thread=True)
    def dead_letters(request: Ask) -> list[DeadLetterRow]:
        """Lists the latest dead letters, up to 1,000. Requires the operator role."""
        visitor = visitor_of(request)
        must_be(visitor, "operator")
        found = [row for row in given.letters() if _sees(visitor, row[0])]
        return [
            DeadLetterRow(
                place=letter.place,
                source=source,
                code=letter.code,
                detail=letter.fault["detail"],
                at=time_of_ms(letter.at),
            )
            for letter, source in found[:LETTERS]
        ]

    return [partitions, sites, alerts, takeovers, dead_letters]


def _sees(visitor: Visitor, letter: Letter) -> bool:
    """Nobody knows whose a record is that names no job: only who sees all tenants sees it."""
    if visitor.tenants is None:
        return True
    return is_job_key(letter.job) and visitor.sees(parse_job_key(letter.job).tenant)
