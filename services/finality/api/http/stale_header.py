"""Adds a header to an authenticated caller's response if its data could not be refreshed."""

from __future__ import annotations

from collections.abc import Callable
from math import ceil
from typing import Any

from finality.api.backend.freshness import track_staleness
from finality.api.documents import STALE_HEADER
from finality.api.http.error_responses import VISITOR

__all__ = ["StaleHeader"]


class StaleHeader:
    """ASGI middleware that adds the `Finality-Stale-Seconds` header to responses that use stale data.

    During an outage, every response gets it, because neither the job index nor the notes topic is updated.
    """

    def __init__(self, app: Any, outage_s: Callable[[], float]) -> None:
        self._app = app
        self._outage_s = outage_s

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        """Pass the request on, and add the header to its response if that is needed."""

        async def send_with_age(message: Any) -> None:
            if message["type"] == "http.response.start" and VISITOR in scope["state"]:
                outage_s = self._outage_s()
                if outage_s or staleness.age_s is not None:
                    age_s = ceil(max(outage_s, staleness.age_s or 0.0))
                    header = (STALE_HEADER.lower().encode(), str(age_s).encode())
                    message = {**message, "headers": [*message["headers"], header]}
            await send(message)

        with track_staleness() as staleness:
            await self._app(scope, receive, send_with_age)
