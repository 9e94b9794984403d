"""Authenticates and rate-limits each request before its handler runs."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Any

from litestar import Request
from litestar.connection import ASGIConnection
from litestar.exceptions import NotAuthorizedException, PermissionDeniedException, TooManyRequestsException
from litestar.handlers.base import BaseRouteHandler

from finality.api.caller_identity import Access, Role, Visitor
from finality.api.http.error_responses import VISITOR
from finality.api.http.limits import Rate
from finality.api.operations.caller import Caller
from finality.core.errors import DependencyError
from finality.site.audit.actor import acting_as

__all__ = ["acting_for", "caller_of", "doorkeeper", "must_be", "still_counts", "visitor_of"]

_COUNTS = "finality.counts"
Connection = ASGIConnection[Any, Any, Any, Any]


def doorkeeper(access: Access) -> Callable[[Connection, BaseRouteHandler], None]:
    """Return the guard of all data endpoints. It responds with 401 to unknown callers, and 429 above the rate limit."""
    rate = Rate()

    def guard(connection: Connection, handler: BaseRouteHandler) -> None:
        visitor = access.visitor(dict(connection.headers), connection.cookies)
        address = connection.client.host if connection.client else ""
        if not rate.takes(f"visitor {visitor.identity}" if visitor is not None else f"address {address}"):
            raise TooManyRequestsException("rate limit exceeded; send fewer requests", headers={"Retry-After": "1"})
        if visitor is None:
            advice = getattr(access, "advice", "") or "sign in, or send a token as 'Authorization: Bearer TOKEN'"
            raise NotAuthorizedException(
                f"authentication is required; {advice}", headers={"WWW-Authenticate": "Bearer"}
            )
        connection.scope["state"][VISITOR] = visitor
        connection.scope["state"][_COUNTS] = partial(_counts, access, connection, visitor)

    return guard


def _counts(access: Access, connection: Connection, visitor: Visitor) -> bool:
    try:
        return access.visitor(dict(connection.headers), connection.cookies) == visitor
    except DependencyError:  # The credentials cannot be checked at the moment.
        return True


def still_counts(request: Request[Any, Any, Any]) -> Callable[[], bool]:
    """Return a function that authenticates the caller again, for responses that stream for hours."""
    found: Callable[[], bool] = request.scope["state"][_COUNTS]
    return found


def visitor_of(request: Request[Any, Any, Any]) -> Visitor:
    """Return the caller that `doorkeeper` has authenticated."""
    visitor: Visitor = request.scope["state"][VISITOR]
    return visitor


def caller_of(request: Request[Any, Any, Any]) -> Caller:
    """Return the authenticated caller as the `Caller` of an operation."""
    return Caller(visitor_of(request))


def must_be(visitor: Visitor, role: Role) -> None:
    """Raise 403 unless the caller has this role or a higher one."""
    if not visitor.may(role):
        raise PermissionDeniedException(
            f"this request requires the role {role}; {visitor.name} has the role {visitor.role}"
        )


def acting_for(visitor: Visitor) -> AbstractContextManager[None]:
    """Attribute the changes in this block to the caller."""
    return acting_as(visitor.audited_name, visitor.is_verified)
