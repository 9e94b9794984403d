"""The routes for Finality's own state: sites, partitions, system alerts, failovers and dead letters."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice
from typing import Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler

from finality.api.backend.freshness import Freshness
from finality.api.backend.server_backend import ServedBackend
from finality.api.documents import Alert, DeadLetterRow, Partition, SiteRow, TakeoverRow
from finality.api.http.auth_guard import authenticated_principal, caller_of
from finality.api.http.error_responses import may_answer
from finality.api.http.limits import LETTERS
from finality.api.http.site_responses import alerts_of, partition_of_row, sites_for, takeovers_for
from finality.api.http.timestamps import time_of_ms
from finality.api.operations.dead_letters import jobs_of, topic_name, visible_dead_letters
from finality.api.operations.site import show_site_status
from finality.core.results.dead_letter import ways_out

Ask = Request[Any, Any, Any]


def site_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes for sites, partitions, system alerts, failovers and dead letters."""

    @get("/partitions", summary="List partitions", responses=may_answer(), sync_to_thread=True)
    def partitions() -> list[Partition]:
        """Returns the progress of each partition at this site."""
        none: list[dict[str, Any]] = []
        rows = next((row["partitions"] for row in backend.status.sites() if row["site"] == backend.site), none)
        return list(map(partition_of_row, rows))

    @get("/sites", summary="List sites", responses=may_answer(), sync_to_thread=True)
    def sites(request: Ask) -> list[SiteRow]:
        """Returns the status of every configured site."""
        caller = caller_of(request)
        statuses = show_site_status(caller, backend, freshness=Freshness.RECENT)
        return sites_for(statuses, caller.principal, backend.site)

    @get("/alerts", summary="List system alerts", responses=may_answer(), sync_to_thread=True)
    def alerts(request: Ask) -> list[Alert]:
        """Lists open system alerts at all sites, newest first."""
        return alerts_of(backend.status.sites(), authenticated_principal(request))

    @get("/takeovers", summary="List takeovers", responses=may_answer(), sync_to_thread=True)
    def takeovers(request: Ask) -> list[TakeoverRow]:
        """Lists recent takeovers, newest first, with the records that each left at the old site."""
        return takeovers_for(backend.status.takeovers(), authenticated_principal(request))

    @get("/dead-letters", summary="List dead letters", responses=may_answer(403), sync_to_thread=True)
    def dead_letters(request: Ask) -> list[DeadLetterRow]:
        """Lists the latest dead letters, up to 1,000. Requires the operator role."""
        letters, topics = visible_dead_letters(caller_of(request), backend, Freshness.RECENT)
        return [
            DeadLetterRow(
                place=letter.place,
                source=topic_name(letter, topics).removeprefix(topics.prefix),
                code=letter.code,
                detail=letter.fault["detail"],
                at=time_of_ms(letter.at),
                job=next(iter(jobs_of(letter, topics)), ""),
                needs_repair=bool(ways_out(letter)),
            )
            for letter in islice(letters, LETTERS)
        ]

    return [partitions, sites, alerts, takeovers, dead_letters]
