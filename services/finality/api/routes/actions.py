"""The routes for reruns and approvals. A caller sees and changes only those of its own tenants."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Annotated, Any

from litestar import Request, get, post, put
from litestar.exceptions import NotFoundException
from litestar.handlers import HTTPRouteHandler
from litestar.params import JSONBody, Parameter

from finality.api.backend.server_backend import ServedBackend
from finality.api.documents import ActionRow, ApprovalAsked, Job, OrderRow, RerunAsked
from finality.api.http.auth_guard import authenticated_principal, caller_of, must_be
from finality.api.http.error_responses import may_answer
from finality.api.http.job_responses import job_of, order_of
from finality.api.http.team_filter import of_team
from finality.api.operations.actions import decide_action_request, find_action_requests
from finality.api.operations.jobs import request_rerun
from finality.api.routes.job import Key, job_with_key, visible_job
from finality.api.routes.jobs import Word
from finality.api.routes.series import Labels, Owner
from finality.core.event import ORDER_LABEL
from finality.features.actions.request_history import order_in
from finality.features.actions.rerun_choices import would_rerun
from finality.index.job_query import JobQuery
from finality.index.read_index import Row

_APPROVALS = 500
_RERUN_WAIT_S = 20.0  # The dashboard waits 30 s for a response.
_RECENT = 3  # requests whose rerun is searched for by label
Ask = Request[Any, Any, Any]
_RerunOf = Annotated[
    str, Parameter(description="Only actions that would rerun the job with this key.", max_length=4096)
]


def rerun_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes that list actions, list a job's reruns, and request a rerun."""

    @get("/actions", summary="List actions", responses=may_answer(404), sync_to_thread=True)
    def actions(request: Ask, job: _RerunOf = "") -> list[ActionRow]:
        """Lists the actions that the executor has loaded."""
        known = backend.notes.actions
        principal = authenticated_principal(request)
        run = job_with_key(backend, principal, job)[1].run if job else None
        return [
            ActionRow(tenant=tenant, name=name, needs_approval=bool(action.approval_s))
            for tenant, own in sorted(known.tenants.items() if known else ())
            if principal.sees(tenant) and (run is None or run.tenant == tenant)
            for name, action in sorted(own.items())
            if run is None or would_rerun(name, action, run)
        ]

    @get("/jobs/{key:str}/reruns", summary="List a job's reruns", responses=may_answer(404), sync_to_thread=True)
    def reruns(request: Ask, key: Key) -> list[Job]:
        """Lists the jobs that count as later attempts of this one, oldest first."""
        job, row = visible_job(backend, authenticated_principal(request), key)
        return [job_of(found) for found in _reruns(backend, job, row)]

    @post(
        "/jobs/{key:str}/rerun",
        summary="Rerun a job",
        responses=may_answer(403, 404, 413),
        status_code=204,
        sync_to_thread=True,
    )
    def rerun(request: Ask, key: Key, data: JSONBody[RerunAsked]) -> None:
        """Requests an action for a finished job, and returns when that is certified. Requires the operator role."""
        caller = caller_of(request)
        caller.require_role("operator")
        job, _ = visible_job(backend, caller.principal, key)
        request_rerun(caller, backend, job, data.action, wait_s=_RERUN_WAIT_S)

    return [actions, reruns, rerun]


def approval_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes of `/api/v1/approvals`, which list and decide action requests that need approval."""

    @get("/approvals", summary="List requests that wait for approval", responses=may_answer(), sync_to_thread=True)
    def approvals(request: Ask, tenant: Word = "", *, owner: Owner = "", label: Labels = None) -> list[OrderRow]:
        """Lists the newest 500 action requests that a person can still approve or reject."""
        waiting = find_action_requests(caller_of(request), backend, waiting=True)
        waiting = [(ident, done) for ident, done in waiting if tenant in ("", done.tenant)]
        waiting = of_team(backend, waiting, lambda row: _series_of(backend, row[1].job), owner, label)
        return [order_of(*row) for row in waiting[:_APPROVALS]]

    @put(
        "/approvals/{ident:str}",
        summary="Approve or reject an action request",
        responses=may_answer(403, 404, 413),
        sync_to_thread=True,
    )
    def decide_request(
        request: Ask, ident: Annotated[str, Parameter(max_length=200)], data: JSONBody[ApprovalAsked]
    ) -> OrderRow:
        """Records the caller's decision, on which the executor then acts. Requires the operator role."""
        principal = authenticated_principal(request)
        must_be(principal, "operator")
        done = order_in(backend.notes.records, ident, time.time_ns())
        if done is None or done.approval is None or not principal.sees(done.tenant):
            raise NotFoundException("no action request with this ID needs approval")
        decide_action_request(caller_of(request), backend, ident, data.decision == "approved", data.comment)
        return order_of(ident, order_in(backend.notes.records, ident, time.time_ns()) or done)

    return [approvals, decide_request]


def _series_of(backend: ServedBackend, job: str) -> tuple[str, str]:
    row = backend.runs.index.job(job)
    return ("", "") if row is None else (row.run.tenant, row.run.group)


def _reruns(backend: ServedBackend, job: str, row: Row) -> list[Row]:
    """Return a job's reruns. Its log entries list only finished reruns, so running ones are found by their request
    label.
    """
    found = {key: known for key in row.run.reruns if (known := backend.runs.index.job(key)) is not None}
    for ident, done in reversed(backend.notes.orders(job)[:_RECENT]):
        query = JobQuery(tenant=done.tenant, labels=(f"{ORDER_LABEL}={ident}",), outcome="OPEN")
        for known in backend.runs.index.page(query, 100)[0]:
            if not known.run.parent:
                found.setdefault(known.run.job, known)
    return list(found.values())
