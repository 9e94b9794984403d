"""Sign-in of browsers: a token is exchanged for a cookie that scripts cannot read and other sites cannot use."""

from __future__ import annotations

from typing import Any

import msgspec
from litestar import Request, Response, Router, delete, get, post
from litestar.datastructures import Cookie
from litestar.exceptions import NotAuthorizedException, PermissionDeniedException
from litestar.openapi.datastructures import ResponseSpec
from litestar.params import JSONBody

from finality.api.access.authenticator import COOKIE, Gate
from finality.api.access.origins import is_direct, is_foreign
from finality.api.caller_identity import Principal, Role
from finality.api.http.error_responses import may_answer
from finality.api.http.options_method import with_options
from finality.api.http.security_schemes import ANYBODY

_BEARER = {"WWW-Authenticate": "Bearer"}
_INVALID = "this token is not valid, or it has expired"
_PRODUCER = "this is a producer token, which can only send events; sign in with a reader, operator or admin token"
_SIGNED_OUT = may_answer(403) | {204: ResponseSpec(None, description="The session has ended.")}
SIGNED_IN = "finality_signed_in"  # A cookie that lets the dashboard's scripts see that a session exists.


class SignIn(msgspec.Struct, forbid_unknown_fields=True):
    """An API token, or a token from the OpenID Connect issuer."""

    token: str


class Me(msgspec.Struct):
    """The caller's name, role and tenants. `tenants` is null for access to all tenants."""

    name: str
    role: Role
    tenants: list[str] | None


def session_routes(gate: Gate) -> Router:
    """Return the routes of `/api/v1/session`: POST signs in, GET returns the caller, and DELETE signs out."""

    @post(
        "/", summary="Sign in", sync_to_thread=True, status_code=201, responses=may_answer(403, 413), security=ANYBODY
    )
    def sign_in(request: Request[Any, Any, Any], data: JSONBody[SignIn]) -> Response[Me]:
        """Exchanges a token for a session cookie."""
        if is_foreign(request.headers):
            raise PermissionDeniedException("cross-origin sign-in is not allowed; sign in on this server's dashboard")
        found = gate.sign_in(data.token)
        if found is None:
            raise NotAuthorizedException(_PRODUCER if gate.is_producer(data.token) else _INVALID, headers=_BEARER)
        return Response(_me(found.principal), status_code=201, cookies=cookies_of(request, found.text, found.lasts_s))

    @get("/", summary="Get the current user", sync_to_thread=False, responses=may_answer())
    def who(request: Request[Any, Any, Any]) -> Me:
        """Returns the caller's name, role and tenants."""
        principal = gate.principal(request.headers, request.cookies)
        if principal is None:
            raise NotAuthorizedException("authentication is required; sign in, or send a token", headers=_BEARER)
        return _me(principal)

    @delete("/", summary="Sign out", sync_to_thread=True, status_code=204, responses=_SIGNED_OUT, security=ANYBODY)
    def sign_out(request: Request[Any, Any, Any]) -> Response[None]:
        """Ends the session, which invalidates every copy of its cookie."""
        if is_foreign(request.headers):
            raise PermissionDeniedException("cross-origin sign-out is not allowed; sign out on this server's dashboard")
        gate.sign_out(request.cookies.get(COOKIE, ""))
        return Response(None, status_code=204, cookies=cookies_of(request, "", 0))

    return Router("/api/v1/session", route_handlers=with_options(sign_in, who, sign_out), tags=["access"])


def _me(principal: Principal) -> Me:
    return Me(principal.name, principal.role, None if principal.tenants is None else sorted(principal.tenants))


def is_local(request: Request[Any, Any, Any]) -> bool:
    """Whether the browser is on this machine and uses plain HTTP without a proxy, so it might not return a `Secure`
    cookie.
    """
    is_encrypted = request.scope["scheme"] == "https" or request.headers.get("origin", "").startswith("https:")
    return is_direct(request.headers) and not is_encrypted


def cookies_of(request: Request[Any, Any, Any], text: str, age: int, secure: bool = False) -> list[Cookie]:
    """Return the session cookie and the dashboard's marker cookie.

    Both are `Secure`, except for a local request over plain HTTP when `secure` is false.
    """
    secure = secure or not is_local(request)
    return [
        Cookie(COOKIE, value=text, max_age=age, secure=secure, httponly=True, samesite="strict"),
        Cookie(SIGNED_IN, value="1" if text else "", max_age=age, secure=secure, httponly=False, samesite="strict"),
    ]
