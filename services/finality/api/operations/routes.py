"""Serves every operation as a route."""

from __future__ import annotations

import inspect
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from importlib import import_module
from typing import Annotated, Any

import msgspec
from litestar import Request, post
from litestar.concurrency import sync_to_thread
from litestar.exceptions import TooManyRequestsException
from litestar.handlers import HTTPRouteHandler
from litestar.params import Body, QueryParameter

from finality.api.http.given import Given
from finality.api.http.limits import HEAVY_OPERATIONS, OPERATION_BODY, OPERATIONS, OPERATIONS_OF_CALLER
from finality.api.http.problems import may_answer, operation_problem
from finality.api.http.visitors import visitor_of
from finality.api.operations.definition import Operation
from finality.api.operations.guarded import run_guarded
from finality.api.operations.server_scope import ServerScope
from finality.core.errors import FinalityError
from finality.core.fair_share import has_room

__all__ = ["all_operations", "operation_routes"]

# The modules of this package that declare operations.
_MODULES: tuple[str, ...] = (
    "actions",
    "alerts",
    "contracts",
    "dead_letters",
    "folders",
    "jobs",
    "open_jobs",
    "redactions",
    "rollouts",
    "site",
    "sources",
    "series",
)
_Site = Annotated[str, QueryParameter(max_length=100, description="Site to use. Default: the active site.")]
_Running = Counter[tuple[str, str | None]]  # by kind of operation and tenant; None counts all
_MESSAGES = 1_000  # that accompany an error


def all_operations() -> list[Operation[..., Any]]:
    """Every declared operation, in the order of their paths."""
    values = [value for name in _MODULES for value in vars(import_module(f"{__package__}.{name}")).values()]
    return sorted({value for value in values if isinstance(value, Operation)}, key=lambda row: row.path)


def operation_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """One POST route for each operation."""
    running: _Running = Counter()
    return [_route(given, operation, running) for operation in all_operations()]


def _route(given: Given, operation: Operation[..., Any], running: _Running) -> HTTPRouteHandler:
    async def handle(request: Request[Any, Any, Any], data: Any, site: str = "") -> Any:
        scope = ServerScope(given, visitor_of(request), site)
        with _admitted(running, scope.caller.tenants, operation.is_heavy):
            try:
                return await sync_to_thread(partial(run_guarded, given, operation, scope, msgspec.structs.asdict(data)))
            except FinalityError as error:
                for line in scope.messages[-_MESSAGES:]:
                    error.add_note(line)
                raise
            finally:
                if operation.role != "reader" and scope.caller.may(operation.role):
                    given.invalidate()

    handle.__name__ = operation.function.__name__
    handle.__annotations__ |= {
        "data": Annotated[operation.request_type, Body()],
        "site": _Site,
        "return": operation.result_type,
    }
    return post(
        operation.path,
        operation_id=operation.path.strip("/").replace("/", "_").replace("-", "_"),
        summary=handle.__name__.replace("_", " ").capitalize(),
        description=f"{inspect.getdoc(operation.function)} Requires the {operation.role} role.",
        status_code=200,
        responses=may_answer(403, 404, 409, 413),
        request_max_body_size=OPERATION_BODY,
        exception_handlers={FinalityError: operation_problem},
    )(handle)


@contextmanager
def _admitted(running: _Running, tenants: frozenset[str] | None, is_heavy: bool) -> Iterator[None]:
    """Operations can wait for a long time, so those of one team must not occupy all of the server's threads."""
    own = tenants or {""}
    keys = [(kind, tenant) for kind in (("any", "heavy") if is_heavy else ("any",)) for tenant in (None, *own)]
    heavy = {tenant: count for (kind, tenant), count in running.items() if kind == "heavy" and tenant is not None}
    is_full = running["any", None] >= OPERATIONS or any(running["any", one] >= OPERATIONS_OF_CALLER for one in own)
    if is_full or (is_heavy and not has_room(HEAVY_OPERATIONS, running["heavy", None], heavy, own)):
        raise TooManyRequestsException("too many operations are running; retry later", headers={"Retry-After": "1"})
    running.update(keys)
    try:
        yield
    finally:
        running.subtract(keys)
