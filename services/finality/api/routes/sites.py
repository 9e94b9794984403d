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

    @get("/partitions", responses=may_answer(), sync_to_thread=True)
    def partitions() -> list[Partition]:
        """How far each partition of this site is."""
        none: list[dict[str, Any]] = []
        rows = next((row["partitions"] for row in given.sites(PATIENCE_S) if row["site"] == given.site), none)
        return list(map(partition_of_row, rows))

    @get("/sites", responses=may_answer(), sync_to_thread=True)
    def sites(request: Ask) -> list[SiteRow]:
        """All sites of the configuration, as they say themselves."""
        return sites_for(given.sites(PATIENCE_S), visitor_of(request), given.site)

    @get("/alerts", responses=may_answer(), sync_to_thread=True)
    def alerts(request: Ask) -> list[Alert]:
        """Open alerts of all sites, the newest first."""
        return alerts_of(given.sites(PATIENCE_S), visitor_of(request))

    @get("/takeovers", responses=may_answer(), sync_to_thread=True)
    def takeovers(request: Ask) -> list[TakeoverRow]:
        """The last takeovers, the newest first, and what each left behind at the site that led before."""
        return takeovers_for(given.takeovers(), visitor_of(request))

    @get("/dead-letters", responses=may_answer(403), sync_to_thread=True)
    def dead_letters(request: Ask) -> list[DeadLetterRow]:
        """The newest records that could not be used, at most a thousand. For operators."""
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
