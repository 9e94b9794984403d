"""Lists, approves and pauses action requests."""

from __future__ import annotations

import time
from threading import Lock
from typing import Annotated, Any

import msgspec
from msgspec.structs import replace

from finality.api.operations.definition import operation
from finality.api.operations.scope import Scope
from finality.core.errors import NotFound, UsageError
from finality.features.actions.memory import ALL_ACTIONS, PAUSES, Pause, pause_of
from finality.features.actions.orders import (
    APPROVALS,
    decide,
    order_in,
    order_row,
    orders_in,
)
from finality.site.audit.actor import is_verified
from finality.site.audit.notes import record_change

__all__ = ["ActionRequests", "decide_action_request", "list_action_requests", "pause_actions", "resume_actions"]

_LONGEST = 1_000  # characters of the reason or the owner of a pause
_deciding = Lock()  # Two callers must not both find a request undecided.


class ActionRequests(msgspec.Struct):
    """`pause` is set while all actions are paused."""

    orders: list[dict[str, Any]]
    pause: Pause | None


@operation("/operations/actions/list", "reader")
def list_action_requests(
    scope: Scope, job: str = "", limit: Annotated[int, msgspec.Meta(ge=1)] = 50, waiting: bool = False
) -> ActionRequests:
    """Lists the action requests of the last 30 days, newest first."""
    notes, now = scope.notes, time.time_ns()
    found = [
        (ident, done)
        for ident, done in orders_in(notes, now, job).items()
        if scope.caller.sees(done.tenant) and (not waiting or done.is_waiting(now // 10**6))
    ]
    return ActionRequests([order_row(*row) for row in found[:limit]], pause_of(notes, now))


@operation("/operations/actions/decide", "operator")
def decide_action_request(
    scope: Scope, request: str, approve: bool, comment: str = "", owner: str = ""
) -> dict[str, Any]:
    """Approves or rejects a request that waits for approval, and returns the request."""
    with _deciding:
        notes, now = scope.notes, time.time_ns()
        done = order_in(notes, request, now) if request.isprintable() else None
        if done is None or not scope.caller.sees(done.tenant):
            raise NotFound(f"no action request has the ID {request[:60]!r}; run 'finality actions list --waiting'")
        decided = decide(done, approve, scope.responsible(owner), comment, now // 10**6, is_verified())
        shown = {"request": request, "action": done.action, "decision": decided.decision}
        try:
            APPROVALS.put(notes, request, decided, now, via=scope.write)
        finally:  # A decision that Kafka has not confirmed stays queued.
            name = done.job.partition("/")[2]
            record_change(notes, "approval", name, None, shown, tenant=done.tenant, comment=comment, via=scope.write)
    return order_row(request, replace(done, approval=decided))


@operation("/operations/actions/pause", "operator")
def pause_actions(scope: Scope, reason: str, owner: str = "") -> None:
    """Pauses all actions at all sites. The token must be for all tenants."""
    scope.require_all_tenants("pausing all actions")
    if max(len(reason), len(owner)) > _LONGEST:
        raise UsageError(f"the reason and the owner can each have {_LONGEST:,} characters; shorten them")
    notes, now = scope.notes, time.time_ns()
    PAUSES.put(notes, ALL_ACTIONS, Pause(owner or scope.responsible(""), reason, now // 10**6), now, via=scope.write)


@operation("/operations/actions/resume", "operator")
def resume_actions(scope: Scope) -> bool:
    """Resumes all actions, and returns whether they were paused. The token must be for all tenants."""
    scope.require_all_tenants("resuming all actions")
    notes, now = scope.notes, time.time_ns()
    if pause_of(notes, now) is None:
        return False
    PAUSES.delete(notes, ALL_ACTIONS, now, via=scope.write)
    return True
