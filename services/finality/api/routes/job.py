"""One job: how it stands, its history, what was done about it, its proof."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Annotated, Any

import msgspec
from litestar import Request, get, post
from litestar.exceptions import NotFoundException, ServiceUnavailableException, TooManyRequestsException
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.documents import ContractState, HistoryEntry, OrderRow, Verdict
from finality.api.http.given import Given
from finality.api.http.key_paths import readings_of
from finality.api.http.problems import may_answer
from finality.api.http.shared_slots import SharedSlots
from finality.api.http.show_jobs import (
    history_entry,
    order_of,
    proof_of,
    proof_of_row,
    state_of,
    unproven_state_of,
    with_excuse,
)
from finality.api.http.visitors import visitor_of
from finality.api.visitor import Visitor
from finality.core.job_key import is_job_key, parse_job_key
from finality.features.alerts.progress import position_of
from finality.features.alerts.why import JobNotifications, notifications_of
from finality.index.read_index import Row

__all__ = ["job_routes", "require_current"]

_NONE = "no job has this key"
_WAIT = {"Retry-After": "10"}
Key = Annotated[
    str,
    Parameter(
        description=(
            "The job key. Encode % as %25 and leave slashes as they are. Write a segment . or .. as %252E or "
            "%252E%252E."
        )
    ),
]
Ask = Request[Any, Any, Any]


def visible_job(given: Given, visitor: Visitor, segment: str) -> tuple[str, Row]:
    """The job that an address names. Raises 404, the same for what is not there and what is another tenant's.

    While the index is catching up, it raises 503 instead.
    """
    catching_up = given.jobs.catching_up  # Read it first, because the index may catch up during the lookup.
    for key in readings_of(segment):
        if is_job_key(key) and visitor.sees(parse_job_key(key).tenant):
            row = given.jobs.job(key)
            if row is not None:
                return key, row
    require_current(catching_up)
    raise NotFoundException(_NONE)


def require_current(catching_up: str) -> None:
    """Raise 503 while the index is catching up, because it may still find what is missing."""
    if catching_up:
        raise ServiceUnavailableException(f"{catching_up}; retry in a moment", headers={"Retry-After": "2"})


def _with_probe(given: Given, state: ContractState) -> ContractState:
    if not state.final:
        state.probe = given.noted.listing.probe(parse_job_key(state.key).tenant, state.contract[0])
    return with_excuse(state, given.noted.series)


def job_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """The addresses under `/api/v1/jobs/KEY`."""
    folding = SharedSlots(1)

    @get(
        "/jobs/{key:str}/contract-state",
        summary="Get a job's contract state",
        responses=may_answer(404),
        sync_to_thread=True,
    )
    def contract_state(request: Ask, key: Key) -> ContractState:
        """Returns a job's requirements, actual values, unmet requirements and proof."""
        job, row = visible_job(given, visitor_of(request), key)
        if row.chain is not None:
            return _with_probe(given, state_of(row.entry, proof_of_row(row, given.site), row.inherited))
        require_current(given.jobs.catching_up)  # It may still find the proof.
        if b'"expected":' in row.entry:  # The index has already searched the retained log for it.
            return _with_probe(given, unproven_state_of(row, given.site))
        # An earlier release took this row from the saved state, and the retained log may still have its entry.
        partition, entries = given.history(job, row.partition)
        said = [one for one in entries if one.decoded()["kind"] in ("delta", "outcome", "amendment")]
        if not said:
            return _with_probe(given, unproven_state_of(row, given.site))
        return _with_probe(given, state_of(said[-1].entry, proof_of(said[-1], partition, given.site)))

    @get("/jobs/{key:str}/history", summary="Get a job's history", responses=may_answer(404), sync_to_thread=True)
    def history(request: Ask, key: Key) -> list[HistoryEntry]:
        """Lists all certified entries of a job, oldest first."""
        job, row = visible_job(given, visitor_of(request), key)
        return [history_entry(one) for one in given.history(job, row.partition)[1]]

    @get(
        "/jobs/{key:str}/orders", summary="List a job's action requests", responses=may_answer(404), sync_to_thread=True
    )
    def orders(request: Ask, key: Key) -> list[OrderRow]:
        """Lists a job's action requests from the last 30 days, newest first."""
        job, _ = visible_job(given, visitor_of(request), key)
        return [order_of(*found) for found in given.noted.orders(job)]

    @post(
        "/jobs/{key:str}/verify",
        summary="Verify a job",
        responses=may_answer(404),
        status_code=200,
        sync_to_thread=True,
    )
    def verify(request: Ask, key: Key) -> Verdict:
        """Checks the retained log of the job's partition, and recomputes it as far as its input is retained."""
        _, row = visible_job(given, visitor_of(request), key)
        if not folding.acquire(tenants := visitor_of(request).tenants):
            raise TooManyRequestsException("another partition is being verified; retry later", headers=_WAIT)
        try:
            found = given.verify(row.partition)
        finally:
            folding.release(tenants)
        return msgspec.convert({**found, "partition": row.partition}, Verdict)

    return [contract_state, history, orders, verify, _notifications_route(given)]


def _notifications_route(given: Given) -> HTTPRouteHandler:
    path = "/jobs/{key:str}/notifications"

    @get(path, summary="Get a job's notifications", responses=may_answer(404), sync_to_thread=True)
    def notifications(request: Ask, key: Key) -> JobNotifications:
        """Says who was notified of a miss and when, or why not."""
        _, row = visible_job(given, visitor_of(request), key)
        position = position_of(row.epoch or 0, row.number)
        return notifications_of(row.said, row.partition, position, given.noted.notes, given.max_age, time.time_ns())

    return notifications
