"""Tells the dashboard which of its optional pages to link."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler

from finality.api.http.given import Given
from finality.api.http.problems import may_answer
from finality.api.http.visitors import visitor_of

__all__ = ["navigation_routes"]


def navigation_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """`/api/v1/features`."""

    @lru_cache(1)
    def has_drills(minute: int) -> bool:
        """Every page asks for this, and it reads all reports from disk."""
        return bool(given.drills())

    @get("/features", summary="List the features in use", responses=may_answer(), sync_to_thread=True)
    def list_features(request: Request[Any, Any, Any]) -> list[str]:
        """Lists which of `fleets`, `nodes`, `placement` and `drills` the site uses, and `settings` for operators."""
        used = {
            "fleets": given.fleets or given.noted.fleets,
            "nodes": given.noted.nodes or given.noted.interventions,
            "placement": given.placer is not None,
            "drills": has_drills(int(time.monotonic() // 60)),
            "settings": visitor_of(request).may("operator"),
        }
        return [name for name, is_used in used.items() if is_used]

    return [list_features]
