"""Keeps submitted files from using up the API's own process."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any

from finality.api.analysis.documents import WorkerScope, run_comparison, try_parsing
from finality.api.http.given import Given
from finality.api.operations.definition import Operation
from finality.api.operations.scope import Scope
from finality.core.errors import FinalityError

__all__ = ["run_guarded"]

_SMALL_BYTES = 2_000  # Starting a worker costs about as much as the worst documents of this size.


def run_guarded(given: Given, operation: Operation[..., Any], scope: Scope, arguments: Mapping[str, Any]) -> Any:
    """A comparison runs in a worker. A change must not be killed halfway, so a worker only parses its files first."""
    files = [arguments["file"]] if "file" in arguments else arguments.get("files", [])
    if not files or not given.checks.is_isolated:
        return operation(scope, **arguments)
    scope.require_role(operation.role)
    if operation.role != "reader":
        if sum(len(file.content) for file in files) > _SMALL_BYTES:
            given.checks.run(scope.caller.tenants, partial(try_parsing, files, given.tenant_of))
        return operation(scope, **arguments)
    name = f"{operation.function.__module__}:{operation.function.__name__}"
    call = partial(run_comparison, name, WorkerScope(scope.caller, scope.context, scope.site.name), arguments)
    result, scope.messages = given.checks.run(scope.caller.tenants, call)
    if isinstance(result, FinalityError):
        raise result
    return result
