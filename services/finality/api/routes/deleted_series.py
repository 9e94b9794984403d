"""The route that lists the deleted series, which all other lists leave out."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler

from finality.api.backend.server_backend import ServedBackend
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.error_responses import may_answer
from finality.api.http.timestamps import time_of_ms
from finality.features.series.documents import DeletedSeries
from finality.features.series.records import DELETIONS, series_id


def deleted_series_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the route `/api/v1/series/deleted`."""

    @get("/series/deleted", summary="List deleted series", responses=may_answer(), sync_to_thread=True)
    def deleted_series(request: Request[Any, Any, Any]) -> list[DeletedSeries]:
        """Lists the series that were deleted and have not run since, newest first."""
        registry = backend.notes.series
        deleted = registry.deleted(backend.runs.index, authenticated_principal(request).tenants)
        periods = [(place, period) for place, period in registry.open_retirements.items() if place in deleted]
        return [
            DeletedSeries(
                tenant=tenant,
                name=name,
                former_names=list(registry.aliases.names(tenant, name)[1:]),
                by=period.by,
                at=time_of_ms(period.since),
                reason=period.reason,
                is_restorable=DELETIONS.get(registry.notes, series_id(tenant, name), backend.now_ns()) is not None,
            )
            for (tenant, name), period in sorted(periods, key=lambda row: (-row[1].since, row[0]))
        ]

    return [deleted_series]
