"""Declares an operation. The parameters of its declaration are the request's fields, and its result is the response."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from importlib import import_module
from pkgutil import iter_modules
from typing import Annotated, Any, get_type_hints

import msgspec

from finality.api import declarations
from finality.api.caller_identity import Role

Wait = Annotated[float, msgspec.Meta(ge=0, le=3_600, description="Seconds to wait for the partitions.")]


def documented(**constraints: object) -> msgspec.Meta:
    """Constraints for the OpenAPI document. The operation checks them, so that commands get the same message."""
    return msgspec.Meta(extra_json_schema={"extra": constraints})  # Litestar copies this key into the schema.


@dataclass(frozen=True)
class Operation[**P, R]:
    """A declared operation, which the API serves as a POST request to `path` below `/api/v1`."""

    path: str
    role: Role  # This is the lowest role that may call it.
    declaration: Callable[P, R]
    is_heavy: bool = False  # It loads many records, so the API runs only a few of its kind at once.

    @property
    def name(self) -> str:
        """The name of its declaration and of its implementation."""
        return self.declaration.__name__

    @property
    def may_be_stale(self) -> bool:
        """Whether the operation may return stale data. A comparison of files may not, because scripts act on it."""
        return self.role == "reader" and "files" not in self.request_type.__struct_fields__

    @property
    def implementation(self) -> str:
        """Where it is implemented, as `MODULE:NAME`."""
        return f"finality.api.operations.{self.declaration.__module__.rpartition('.')[2]}:{self.name}"

    @cached_property
    def request_type(self) -> type[msgspec.Struct]:
        """A struct with the parameters of the declaration."""
        hints = get_type_hints(self.declaration, include_extras=True)
        fields = [
            (row.name, hints[row.name], msgspec.NODEFAULT if row.default is row.empty else row.default)
            for row in inspect.signature(self.declaration).parameters.values()
        ]
        name = self.name.title().replace("_", "") + "Request"
        return msgspec.defstruct(name, fields, forbid_unknown_fields=True, omit_defaults=True)

    @cached_property
    def result_type(self) -> Any:
        """The type of the response."""
        return get_type_hints(self.declaration)["return"]


def operation[**P, R](path: str, role: Role, *, is_heavy: bool = False) -> Callable[[Callable[P, R]], Operation[P, R]]:
    """Declare an operation with a function whose body is only its description for the OpenAPI document."""
    return lambda declaration: Operation(path, role, declaration, is_heavy)


def all_operations() -> list[Operation[..., Any]]:
    """Return every declared operation, ordered by path."""
    modules = [import_module(f"{declarations.__name__}.{row.name}") for row in iter_modules(declarations.__path__)]
    found = {value for module in modules for value in vars(module).values() if isinstance(value, Operation)}
    return sorted(found, key=lambda row: row.path)
