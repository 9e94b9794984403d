"""The routes for one job: its state, history, action requests, notifications and verification."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Annotated, Any

import msgspec
from litestar import Request, get, post
from litestar.exceptions import NotFoundException, ServiceUnavailableException, TooManyRequestsException
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.backend.freshness import Freshness
from finality.api.backend.server_backend import ServedBackend
from finality.api.caller_identity import Principal
from finality.api.documents import ContractState, HistoryEntry, OrderRow, Verdict
from finality.api.http.auth_guard import authenticated_principal, caller_of
from finality.api.http.error_responses import may_answer
from finality.api.http.job_key_routing import readings_of
from finality.api.http.job_responses import (
    history_entry,
    order_of,
    proof_of,
    proof_of_row,
    state_of,
    unproven_state_of,
    with_excuse,
)
from finality.api.http.tenant_concurrency_limit import SharedSlots
from finality.api.operations.actions import find_action_requests
from finality.api.operations.alerts import explain_notifications
from finality.api.operations.caller import Caller
from finality.api.operations.jobs import find_run
from finality.api.operations.series import recent_overview
from finality.api.routes.jobs import Provisional
from finality.core.errors import UsageError
from finality.core.job_key import parse_job_key
from finality.features.alerts.explain_notifications import JobNotifications
from finality.index.read_index import Row
from finality.index.runs import RUN_ENTRY_KINDS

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
HistoryLimit = Annotated[
    int | None, Parameter(ge=1, le=10_000, description="The number of newest entries to list. The default is all.")
]
Before = Annotated[
    int | None,
    # Litestar leaves a bound of 0 on an optional parameter out of the document.
    Parameter(ge=0, description="List only the entries with a lower `index`.", schema_extra={"minimum": 0}),
]
Ask = Request[Any, Any, Any]


def visible_job(backend: ServedBackend, principal: Principal, segment: str) -> tuple[str, Row]:
    """Return the job that a path segment names. Raises as `job_with_key` does."""
    return job_with_key(backend, principal, *readings_of(segment))


def job_with_key(backend: ServedBackend, principal: Principal, *keys: str) -> tuple[str, Row]:
    """Return the first job with one of these keys. Raises 404 both for an unknown job and for another tenant's.

    While the index is catching up, it raises 503 instead.
    """
    catching_up = backend.runs.index.catching_up  # Read it first, because the index may catch up during the lookup.
    caller = Caller(principal)
    for key in keys:
        with suppress(UsageError):  # This interpretation is not a valid key, or it is another tenant's.
            found = find_run(caller, backend, key, Freshness.RECENT)
            if found is not None and found.row is not None:
                return key, found.row
    require_current(catching_up)
    raise NotFoundException(_NONE)


def require_current(catching_up: str) -> None:
    """Raise 503 while the index is catching up, because it may still find what is missing."""
    if catching_up:
        raise ServiceUnavailableException(f"{catching_up}; retry in a moment", headers={"Retry-After": "2"})


def _with_notes(backend: ServedBackend, row: Row, state: ContractState) -> ContractState:
    if not state.final:
        state.probe = backend.notes.listing.probe(parse_job_key(state.key).tenant, state.contract[0])
    run = row.run
    state.advice = state.advice or backend.runs.clock_hint(run)
    return with_excuse(state, backend.notes.series, run)


def job_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes below `/api/v1/jobs/KEY`."""
    folding = SharedSlots(1)

    @get(
        "/jobs/{key:str}/contract-state",
        summary="Get a job's contract state",
        responses=may_answer(404),
        sync_to_thread=True,
    )
    def contract_state(request: Ask, key: Key, provisional: Provisional = False) -> ContractState:
        """Returns a job's requirements, actual values, unmet requirements and proof."""
        job, row = visible_job(backend, authenticated_principal(request), key)
        if row.chain is not None:
            state = _with_notes(backend, row, state_of(row.entry, proof_of_row(row, backend.site), row.inherited))
            if provisional and state.state == "running":
                state.state = recent_overview(backend, provisional).state_of(row.run, state.state)
            return state
        require_current(backend.runs.index.catching_up)  # It may still find the proof.
        if b'"expected":' in row.entry:  # The index has already searched the retained log for it.
            return _with_notes(backend, row, unproven_state_of(row, backend.site))
        # An earlier release took this row from the saved state, and the retained log may still have its entry.
        partition, history = backend.runs.history(job, row.partition)
        entries = [one for one in history if one.decoded()["kind"] in RUN_ENTRY_KINDS]
        if not entries:
            return _with_notes(backend, row, unproven_state_of(row, backend.site))
        return _with_notes(backend, row, state_of(entries[-1].entry, proof_of(entries[-1], partition, backend.site)))

    @get("/jobs/{key:str}/history", summary="Get a job's history", responses=may_answer(404), sync_to_thread=True)
    def history(request: Ask, key: Key, limit: HistoryLimit = None, before: Before = None) -> list[HistoryEntry]:
        """Lists the certified entries of a job, oldest first.

        With `limit`, it lists only the newest ones. For the page before, set `before` to the first entry's `index`.
        """
        job, row = visible_job(backend, authenticated_principal(request), key)
        entries = backend.runs.history(job, row.partition).entries
        earlier = [one for one in entries if before is None or one.number < before]
        return [history_entry(one) for one in earlier[-(limit or len(entries)) :]]

    @get(
        "/jobs/{key:str}/orders", summary="List a job's action requests", responses=may_answer(404), sync_to_thread=True
    )
    def orders(request: Ask, key: Key) -> list[OrderRow]:
        """Lists a job's action requests from the last 30 days, newest first."""
        job, _ = visible_job(backend, authenticated_principal(request), key)
        return [order_of(*found) for found in find_action_requests(caller_of(request), backend, job)]

    @post(
        "/jobs/{key:str}/verify",
        summary="Verify a job",
        responses=may_answer(404),
        status_code=200,
        sync_to_thread=True,
    )
    def verify(request: Ask, key: Key) -> Verdict:
        """Checks the retained log of the job's partition, and recomputes it as far as its input is retained."""
        _, row = visible_job(backend, authenticated_principal(request), key)
        if not folding.acquire(tenants := authenticated_principal(request).tenants):
            raise TooManyRequestsException("another partition is being verified; retry later", headers=_WAIT)
        try:
            found = backend.verify(row.partition)
        finally:
            folding.release(tenants)
        return msgspec.convert({**found, "partition": row.partition}, Verdict)

    @get(
        "/jobs/{key:str}/notifications",
        summary="Get a job's notifications",
        responses=may_answer(404),
        sync_to_thread=True,
    )
    def notifications(request: Ask, key: Key) -> JobNotifications:
        """Returns who was notified of a miss and when, or why not."""
        job, _ = visible_job(backend, authenticated_principal(request), key)
        return explain_notifications(caller_of(request), backend, job, freshness=Freshness.RECENT)

    return [contract_state, history, orders, verify, notifications]
