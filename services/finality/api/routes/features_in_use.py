"""The routes that list which optional pages, fields and tenants the dashboard should show."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler

from finality.api.backend.server_backend import ServedBackend
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.error_responses import may_answer
from finality.core.heartbeat_probe import SYSTEM_TENANT


def navigation_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes `/api/v1/features` and `/api/v1/tenants`."""

    @lru_cache(1)
    def has_drills(minute: int) -> bool:
        """Whether drill reports exist. Every page requests this and it reads all reports, so it is cached."""
        return bool(backend.drills())

    @get("/features", summary="List the features in use", responses=may_answer(), sync_to_thread=True)
    def list_features(request: Request[Any, Any, Any]) -> list[str]:
        """Lists which of `fleets`, `nodes`, `placement` and `drills` the site uses.

        It adds `settings` for operators, `tenants` for a caller who sees several, and `sites` for a second site.
        """
        principal = authenticated_principal(request)
        tenants = backend.runs.index.tenants() - {SYSTEM_TENANT}
        used = {
            "fleets": backend.settings.fleets or backend.notes.fleets,
            "nodes": backend.notes.nodes or backend.notes.interventions,
            "placement": backend.placer is not None,
            "drills": has_drills(int(time.monotonic() // 60)),
            "settings": principal.may("operator"),
            "tenants": len(tenants if principal.tenants is None else principal.tenants) > 1,
            "sites": len(backend.settings.sites) > 1,
        }
        return [name for name, is_used in used.items() if is_used]

    @get("/tenants", summary="List tenants", responses=may_answer(), sync_to_thread=True)
    def list_tenants(request: Request[Any, Any, Any]) -> list[str]:
        """Lists the caller's tenants. For all tenants, it lists those with runs, contracts or an allow list."""
        if (own := authenticated_principal(request).tenants) is not None:
            return sorted(own)
        used = {*backend.runs.index.tenants(), *(tenant for tenant, _ in backend.contracts.as_set())}
        used.update(tenant for receiver in backend.settings.alerts.receivers.values() for tenant in receiver.allow)
        return sorted(used - {SYSTEM_TENANT}) or ["default"]

    return [list_features, list_tenants]
