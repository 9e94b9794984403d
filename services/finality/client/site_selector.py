"""Chooses among the APIs of several sites, preferring the active site, which has the most recent data.

Each server's health check is polled in the background, so that a lost site delays no call. A site that was cut off may
wrongly report that it is active, so the greatest epoch wins. A server that did not respond moves to the end.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import TypeVar

from finality.client.errors import Unavailable
from finality.client.http_transport import Server
from finality.features.scripts.site_order import SiteOrder

T = TypeVar("T")


class SiteSelector:
    """Orders the servers so that the active site comes first, and falls back to the others."""

    def __init__(self, servers: Sequence[Server], clock: Callable[[], float] = time.monotonic) -> None:
        self._servers = tuple(servers)
        self._order = SiteOrder([server.health for server in servers], clock)

    def order(self) -> Sequence[Server]:
        """Return all servers in the order in which to try them."""
        return [self._servers[place] for place in self._order.places()]

    def ask(self, what: Callable[[Server], T], repeatable: bool = True) -> T:
        """Return the first server's response. Raises its rejection, or `Unavailable` if no server responds.

        A request that is not `repeatable` goes to another server only if it certainly had no effect.
        """
        troubles: list[Unavailable] = []
        for server in self.order():
            try:
                return what(server)
            except Unavailable as error:
                self.avoid(server)
                if error.was_sent and not repeatable:
                    raise
                troubles.append(error)
        if len(troubles) == 1:
            raise troubles[0]
        if (limited := next((error for error in troubles if error.status == 429), None)) is not None:
            raise limited
        raise Unavailable("no site is reachable: " + "; ".join(map(str, troubles)), retry_after=troubles[0].retry_after)

    def avoid(self, server: Server) -> None:
        """Move a server that did not respond to the end, until its next health check."""
        self._order.avoid(self._servers.index(server))
