"""Declares a function as an operation. Its parameters are the fields of the request, and its result is the response."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from typing import Annotated, Any, Concatenate, Generic, ParamSpec, TypeVar, get_type_hints

import msgspec

from finality.api.operations.scope import Scope
from finality.api.visitor import Role
from finality.site.audit.actor import acting_as

__all__ = ["Operation", "Wait", "operation"]

_P = ParamSpec("_P")
_R = TypeVar("_R")
Wait = Annotated[float, msgspec.Meta(ge=0, le=3_600, description="Seconds to wait for the partitions.")]


@dataclass(frozen=True)
class Operation(Generic[_P, _R]):
    """The API serves it as a POST request to `path` below `/api/v1`. `role` is the lowest role that may call it."""

    path: str
    role: Role
    function: Callable[Concatenate[Scope, _P], _R]
    is_heavy: bool = False  # It loads many records, so the API runs only a few of its kind at once.

    def __call__(self, scope: Scope, /, *args: _P.args, **kwargs: _P.kwargs) -> _R:
        """Check the caller's role, and run the function. The audit trail attributes its changes to the caller."""
        scope.require_role(self.role)
        with acting_as(scope.caller.name, scope.is_remote and scope.caller.is_verified):
            return self.function(scope, *args, **kwargs)

    @cached_property
    def request_type(self) -> type[msgspec.Struct]:
        """A struct with the function's parameters, except the scope."""
        hints = get_type_hints(self.function, include_extras=True)
        fields = [
            (row.name, hints[row.name], msgspec.NODEFAULT if row.default is row.empty else row.default)
            for row in list(inspect.signature(self.function).parameters.values())[1:]
        ]
        name = self.function.__name__.title().replace("_", "") + "Request"
        return msgspec.defstruct(name, fields, forbid_unknown_fields=True, omit_defaults=True)

    @cached_property
    def result_type(self) -> Any:
        """The type that the function returns."""
        return get_type_hints(self.function)["return"]


def operation(
    path: str, role: Role, *, is_heavy: bool = False
) -> Callable[[Callable[Concatenate[Scope, _P], _R]], Operation[_P, _R]]:
    """Declare an operation. The function must check the caller's tenants, and `routes.py` must list its module."""
    return lambda function: Operation(path, role, function, is_heavy)
