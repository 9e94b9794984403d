"""Defines the caller of an operation, its permissions, and the decorators that check its role."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import wraps
from typing import Any, cast

from finality.api.backend.backend import Backend
from finality.api.caller_identity import Principal, Role
from finality.api.declarations.jobs import checked_key
from finality.api.declarations.operation import Operation
from finality.core.errors import Forbidden
from finality.core.job_key import parse_job_key
from finality.site.audit.actor import acting_as

ShowProgress = Callable[[int, str], None]  # It takes the number of finished items, and the same in words.


class Caller:
    """The caller of one operation, with its permissions and the messages for it.

    A remote caller must not be able to make this process read a file or a secret.
    """

    def __init__(self, principal: Principal, *, is_remote: bool = True) -> None:
        self.principal = principal
        self.is_remote = is_remote
        self.tenants = principal.tenants  # None means all tenants.
        self.messages: list[str] = []

    def sees(self, tenant: str) -> bool:
        """Return whether this is one of the caller's tenants."""
        return self.principal.sees(tenant)

    def report(self, line: str) -> None:
        """Report progress or a warning to the caller. The operation returns `messages` with its result."""
        self.messages.append(line)

    @contextmanager
    def progress(self, title: str) -> Iterator[ShowProgress]:
        """Show the progress of a long task, if the caller has a terminal."""
        yield _show_nothing

    def responsible(self, owner: str) -> str:
        """Return the name to record for a decision.

        It always includes the caller, so a remote caller cannot impersonate `owner`.
        """
        return f"{self.principal.name} for {owner}" if owner else self.principal.name

    def tenant(self, name: str) -> str:
        """Return the given tenant, or else the caller's only one, or else `default`. Raises `Forbidden`."""
        own = self.tenants or frozenset()
        name = name or (next(iter(own)) if len(own) == 1 else "default")
        self.require_tenant(name)
        return name

    def require_job(self, key: str) -> None:
        """Raise `UsageError` for an invalid key, and `Forbidden` for another tenant's, whether or not it exists."""
        self.require_tenant(parse_job_key(checked_key(key)).tenant)

    def require_role(self, role: Role) -> None:
        """Raise `Forbidden` if the caller has a lower role."""
        if not self.principal.may(role):
            raise Forbidden(
                f"this request requires the role {role}; {self.principal.name} has the role {self.principal.role}"
            )

    def require_tenant(self, tenant: str) -> None:
        """Raise `Forbidden` unless this is one of the caller's tenants."""
        if not self.sees(tenant):
            raise Forbidden(
                f"{self.principal.name} does not have permission for tenant {tenant[:80]!r}; specify one of the "
                f"token's tenants: {', '.join(sorted(self.tenants or ()))[:150]}"
            )

    def require_all_tenants(self, what: str) -> None:
        """Raise `Forbidden` if the caller is limited to some tenants."""
        if self.tenants is not None:
            raise Forbidden(f"{what} concerns the whole site; use a token for all tenants")


def requires[F: Callable[..., Any]](role: Role) -> Callable[[F], F]:
    """Return a decorator that checks the caller's role, and attributes the operation's changes to it in the audit
    trail.

    The operation itself must check the caller's tenants. Operations above the reader role are rejected during an
    outage.
    """

    def decorate(function: F) -> F:
        @wraps(function)
        def checked(caller: Caller, backend: Backend, /, *args: Any, **kwargs: Any) -> Any:
            caller.require_role(role)
            if role == "reader":
                return function(caller, backend, *args, **kwargs)
            backend.require_contact()
            name = caller.principal.audited_name if caller.is_remote else caller.principal.name
            try:
                with acting_as(name, caller.is_remote and caller.principal.is_verified):
                    return function(caller, backend, *args, **kwargs)
            finally:
                backend.contracts.expire()

        return cast(F, checked)

    return decorate


def implements[F: Callable[..., Any]](operation: Operation[..., Any]) -> Callable[[F], F]:
    """Return a `requires` decorator with the role of a declared operation.

    The implementation may have additional keyword parameters, which the dashboard's routes use.
    """
    return requires(operation.role)


def _show_nothing(done: int, text: str) -> None:
    """Ignore a progress update. Unlike a lambda, this function can be pickled for a worker process."""
