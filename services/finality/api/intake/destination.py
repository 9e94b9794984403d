"""Chooses the site that stores a report, and tells load balancers and clients what this API can do."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Executor
from functools import partial
from typing import Any

from litestar import Response, Router, get
from litestar.openapi import ResponseSpec

from finality.api.backend.kafka_reachability import KafkaContact
from finality.api.documents import Problem
from finality.api.documents.health import Health
from finality.api.http.error_responses import PROBLEM, problem
from finality.core.errors import OutOfContact
from finality.core.names import Names
from finality.host.active_site import ActiveSiteCheck
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets
from finality.settings import Context

_UNCACHED = {"Cache-Control": "no-store"}


class Destination:
    """The site whose source topics get this API's reports. No method blocks, and `watch` must be called regularly."""

    def __init__(self, context: Context, site: str, active: ActiveSiteCheck, pool: Executor) -> None:
        self._site = site
        self._active = active
        topic = Names.of(context.namespace).control
        self._contacts = {
            name: KafkaContact(partial(_ask, KafkaSettings.of(row.kafka), topic), pool)
            for name, row in context.sites.items()
        }

    def watch(self) -> None:
        """Keep track of which sites can be reached."""
        for contact in self._contacts.values():
            contact.watch()

    def site(self) -> str:
        """Return the site that stores reports now. Raises `OutOfContact` if a sender should try another API.

        With one site, there is no other API, so a report waits for Kafka to return.
        """
        name = self._wanted()
        if len(self._contacts) == 1 or self._reaches(name):
            return name
        if name == self._active.name():
            raise OutOfContact(f"this API cannot reach the site {name}, which stores reports; use the other site's API")
        raise OutOfContact(
            f"the active site is not backed, and this API cannot reach the site {name}, which may have taken over; "
            "use the other site's API, or retry later"
        )

    def health(self) -> Health:
        """Return whether reports can be stored, and whether this API's site is active and working."""
        epoch = self._active.epoch()
        is_active = self._active.may_act() and self._reaches(self._site)
        return Health(self._reaches(self._wanted()), is_active, 1 if epoch is None else epoch.active.epoch)

    def _wanted(self) -> str:
        """Return the active site, or the standby while the active site's backing has lapsed."""
        active = self._active.name()
        watch = self._active.backing
        if watch is None or not watch.has_lapsed(active, is_own=active == self._site):
            return active
        return next(name for name in self._contacts if name != active)

    def _reaches(self, name: str) -> bool:
        return name in self._contacts and not self._contacts[name].has_failed


def _ask(kafka: KafkaSettings, topic: str, timeout_s: float) -> None:
    end_offsets(kafka, topic, (0,), timeout_s=timeout_s)


def health_routes(health: Callable[[], Health]) -> Router:
    """Return the routes for health checks. They need no token, and answer from memory."""
    refusal = ResponseSpec(Problem, media_type=PROBLEM, description="The answer is no.", generate_examples=False)
    shared: dict[str, Any] = {"security": [{}], "sync_to_thread": False, "responses": {503: refusal}}

    def answer(found: Health, is_so: bool, denial: str) -> Response[Any]:
        return Response(found, headers=_UNCACHED) if is_so else problem(503, denial, _UNCACHED)

    @get("/accepting", summary="Check whether this API accepts reports", **shared)
    def accepting() -> Response[Health]:
        """Responds with 200 if this API can store reports. It needs no token."""
        return answer(found := health(), found.accepting, "this API cannot reach the site that stores reports")

    @get("/active", summary="Check whether this API's site is active", **shared)
    def active() -> Response[Health]:
        """Responds with 200 if this API's site is active and backed. It needs no token."""
        return answer(found := health(), found.active, "this site is not active, not backed or cannot reach its Kafka")

    return Router("/api/v1/health", route_handlers=[accepting, active], tags=["sites"])
