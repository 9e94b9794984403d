"""Turns errors into RFC 9457 responses, which never reveal a stack trace, a secret or another tenant's name."""

from __future__ import annotations

from http import HTTPStatus
from typing import Any

import msgspec
from litestar import Request, Response
from litestar.exceptions import HTTPException, ValidationException
from litestar.openapi.datastructures import ResponseSpec

from finality.api.documents import Problem
from finality.core.errors import (
    Conflict,
    DependencyError,
    Disposition,
    Failed,
    FinalityError,
    Forbidden,
    NotFound,
    NotProcessed,
    OutOfContact,
    RateLimited,
    Rejected,
    UsageError,
)
from finality.runtime.service_log import SERVICE_LOG

PROBLEM = "application/problem+json"
PRINCIPAL = "finality.principal"  # The key of the caller in a request's state.
_QUIET_PERIOD_S = 60.0
_AWAY = "a service that this request depends on is unavailable; retry in a moment"
_WORDS = {
    400: "The request is invalid. The detail field explains why.",
    401: "Authentication is missing or invalid.",
    403: "The caller does not have permission for this request.",
    404: "The resource does not exist, or the caller may not see it.",
    405: "This endpoint does not support the method.",
    409: "The request conflicts with the current state.",
    413: "The request body is too large.",
    429: "Too many requests. Retry after the time given in Retry-After.",
    503: "A service that this request depends on is unavailable. Retry later.",
}


def may_answer(*codes: int) -> dict[int, ResponseSpec]:
    """Return an endpoint's error responses for OpenAPI, including those that every endpoint has."""
    return {
        code: ResponseSpec(Problem, generate_examples=False, description=_WORDS[code], media_type=PROBLEM)
        for code in sorted({400, 401, 429, 503, *codes})
    }


def problem(status: int, detail: str, headers: dict[str, str] | None = None) -> Response[bytes]:
    """Return an `application/problem+json` response."""
    body = Problem(title=HTTPStatus(status).phrase, status=status, detail=detail)
    return Response(msgspec.json.encode(body), status_code=status, headers=headers or {}, media_type=PROBLEM)


def operation_problem(request: Request[Any, Any, Any], error: FinalityError) -> Response[bytes]:
    """Return the error response of an operation, with the exit code and messages that the CLI needs to report it."""
    if isinstance(error, UsageError | Rejected | DependencyError):
        response = _of_ours(request, error)
    elif isinstance(error, Failed) or request.scope["state"][PRINCIPAL].tenants is None:
        response = problem(409, str(error))
    else:
        response = _of_any(request, error)
    body = msgspec.json.decode(response.content, type=Problem)
    body.exit_code, body.notes = error.exit_code, getattr(error, "__notes__", [])
    response.content = msgspec.json.encode(body)
    return response


def _of_http(request: Request[Any, Any, Any], error: HTTPException) -> Response[bytes]:
    detail = error.detail if error.detail != HTTPStatus(error.status_code).phrase else ""
    if isinstance(error, ValidationException) and isinstance(error.extra, list):
        parts = [f"{row.get('key', '')}: {row.get('message', '')}" for row in error.extra if isinstance(row, dict)]
        detail = "; ".join(parts) or detail
    return problem(error.status_code, detail, dict(error.headers or {}))


def _of_ours(request: Request[Any, Any, Any], error: FinalityError) -> Response[bytes]:
    if isinstance(error, Forbidden | NotFound):
        return problem(403 if isinstance(error, Forbidden) else 404, str(error))
    if isinstance(error, Conflict):
        return problem(409, str(error))
    if isinstance(error, RateLimited):
        return problem(429, str(error), {"Retry-After": str(error.wait_s)})
    if isinstance(error, NotProcessed | OutOfContact):
        return problem(503, str(error), {"Retry-After": "2"})
    if isinstance(error, UsageError | Rejected):
        return problem(400, str(error))
    if isinstance(error, DependencyError) or error.disposition is Disposition.RETRY:
        principal = request.scope["state"].get(PRINCIPAL)
        detail = (
            str(error) if principal is not None and principal.tenants is None else _AWAY
        )  # The error may name servers.
        return problem(503, detail, {"Retry-After": "2"})
    return _of_any(request, error)


def _of_nesting(request: Request[Any, Any, Any], error: RecursionError) -> Response[bytes]:
    """Return a 400 response for a `RecursionError`.

    JSON parsers raise it for deep nesting, and no handler is recursive.
    """
    return problem(400, "the JSON in this request is nested too deeply; send a flatter document")


def _of_any(request: Request[Any, Any, Any], error: Exception) -> Response[bytes]:
    """Log an internal error for the operator, and return a 500 response without details."""
    text = f"{request.method} {request.scope.get('path_template', '')}: {type(error).__name__}: {error}"
    SERVICE_LOG.begins("request_failed", text[:500], quiet_period_s=_QUIET_PERIOD_S, level="error")
    return problem(500, "internal error; see the log of the API service")


HANDLERS: dict[int | type[Exception], Any] = {
    HTTPException: _of_http,
    FinalityError: _of_ours,
    RecursionError: _of_nesting,
    Exception: _of_any,
}
