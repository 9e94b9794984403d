"""Defines Finality's exception classes and how services and commands react to each.

All errors share one root class. Each has a *disposition* (what a running service does) and an *exit code*. Exceptions
of third-party libraries never leave their package: `kafka/` and `redis/` each translate theirs with one table. An
unclassified error is never retried.

A message is one line that explains what happened, where, and what to do.
"""

from __future__ import annotations

from enum import Enum

_DETAIL = 220  # characters; a whole message has 300, including a location and a code


class Disposition(str, Enum):  # noqa: UP042  # The single file of `finality exec` also runs on Python 3.9.
    """How a service reacts to an error."""

    __str__ = str.__str__

    RETRY = "retry"  # Repeat the same call later.
    DROP_BATCH = "drop_batch"  # Discard the in-flight records, and resume from what was read back.
    REJECT = "reject"  # Dead-letter this record, and continue with the others.
    FENCE = "fence"  # Another process owns the work, so step down.
    HALT = "halt"  # Stop and alert. Never restart automatically.


class FinalityError(Exception):
    """The base class of all errors. `exit_code` is one of the documented exit codes, from 0 (success) to 5 (fenced)."""

    disposition = Disposition.HALT
    exit_code = 1


class Failed(FinalityError):
    """The command ran to completion, and its result is negative (exit 1)."""


class UsageError(FinalityError):
    """The arguments, the settings or a document are invalid (exit 2)."""

    exit_code = 2


class AccessDenied(UsageError):
    """This process cannot log in to a server, or lacks a permission there. The server itself may be healthy."""


class ResourceUnavailable(UsageError):
    """A folder, program, group or lock is missing or in use. That can pass, so a service exits with 3 (ADR 98)."""


class Forbidden(UsageError):
    """The caller's role or tenants do not allow this (HTTP 403)."""


class NotFound(UsageError):
    """The object does not exist, or the caller may not see it (HTTP 404)."""


class Conflict(UsageError):
    """The object has changed since the caller read it, or it exists although the caller is creating it (HTTP 409)."""


class RateLimited(UsageError):
    """The caller has exceeded a rate limit, and may retry after `wait_s` seconds (HTTP 429)."""

    def __init__(self, limit: str, wait_s: int = 1) -> None:
        super().__init__(limit, wait_s)
        self.wait_s = wait_s

    def __str__(self) -> str:
        return f"{self.args[0]}; retry in {self.wait_s} s"


class DependencyError(FinalityError):
    """Kafka, Redis, Java or a file cannot be reached (exit 3)."""

    disposition = Disposition.RETRY
    exit_code = 3


class NotProcessed(DependencyError):
    """A command is stored, but the partitions did not process it in time. The message names no server."""


class OutOfContact(DependencyError):
    """The API has rejected a request because it cannot reach Kafka. The message names no server."""


class Retry(DependencyError):
    """A dependency had a transient failure, so the same call may succeed later."""


class CacheDamaged(FinalityError):
    """A local cache was damaged while in use. The step cannot be retried, so its component is built again (exit 3)."""

    exit_code = 3


class Fenced(FinalityError):
    """Another process has taken ownership of this work (exit 5)."""

    disposition = Disposition.FENCE
    exit_code = 5


class Rejected(FinalityError):
    """One record cannot be mapped or folded. `code` is hashed and public, and the other fields only explain it.

    `field` names the invalid field, `found` is its value, and `wanted` describes a valid one. Each is "" if unknown.
    `detail` is one line, built from those three by default and truncated to fit into a message.
    """

    disposition = Disposition.REJECT

    def __init__(self, code: str, detail: str = "", field: str = "", found: str = "", wanted: str = "") -> None:
        detail = detail or "; ".join(filter(None, (f"{field} is {found}" if found else field, wanted)))
        detail = detail if len(detail) <= _DETAIL else detail[: _DETAIL - 1] + "…"
        super().__init__(f"{code}: {detail}" if detail else code)
        self.code = code
        self.detail = detail
        self.field = field
        self.found = found
        self.wanted = wanted

    @property
    def told(self) -> dict[str, str]:
        """The non-empty explanatory fields, by name."""
        rows = {"detail": self.detail, "field": self.field, "found": self.found, "wanted": self.wanted}
        return {name: text for name, text in rows.items() if text}

    def __reduce__(self) -> tuple[type[Rejected], tuple[str, str, str, str, str]]:
        """Support pickling to another process. The default would rebuild the error from its message alone."""
        return type(self), (self.code, self.detail, self.field, self.found, self.wanted)


class IntegrityFault(FinalityError):
    """Data contradicts what was verified earlier (exit 4).

    `name` is a stable code such as LOG_SHRUNK or CHAIN_DIFFERS.
    """

    exit_code = 4

    def __init__(self, name: str, detail: str) -> None:
        super().__init__(f"{name}: {detail}")
        self.name = name
        self.detail = detail

    def __reduce__(self) -> tuple[type[IntegrityFault], tuple[str, str]]:
        """Support pickling, as `Rejected` does."""
        return type(self), (self.name, self.detail)
