"""Everything that can go wrong, and what to do about it.

One root class. Each error carries a *disposition* (what the running service does) and an *exit code* (what the process
tells its caller). Foreign exceptions never cross a room's border: `kafka/` and `redis/` translate theirs by one table
each. An error that nobody classified is never retried.

Messages are one line for people: what, where, what to do.
"""

from __future__ import annotations

from enum import Enum

__all__ = [
    "DependencyError",
    "Disposition",
    "Failed",
    "Fenced",
    "FinalityError",
    "Forbidden",
    "IntegrityFault",
    "NotFound",
    "NotProcessed",
    "OutOfContact",
    "RateLimited",
    "Rejected",
    "Retry",
    "UsageError",
]


_DETAIL = 220  # characters; a message holds a place and a code beside it, and has 300


class Disposition(str, Enum):  # noqa: UP042  # The single file of `finality exec` also runs on Python 3.9.
    """What a service does when it meets the error."""

    __str__ = str.__str__

    RETRY = "retry"  # the same call again, later
    DROP_BATCH = "drop_batch"  # forget what was in flight, go on from what was read back
    REJECT = "reject"  # this record is dead-lettered, its neighbours go on
    FENCE = "fence"  # another process owns this; step down
    HALT = "halt"  # stop, page, never restart automatically


class FinalityError(Exception):
    """Root of all errors. `exit_code`: see the command table (0 done … 5 fenced)."""

    disposition = Disposition.HALT
    exit_code = 1


class Failed(FinalityError):
    """The command did its work and the answer is no (exit 1)."""


class UsageError(FinalityError):
    """Wrong usage, settings or document (exit 2)."""

    exit_code = 2


class Forbidden(UsageError):
    """The caller's role or tenants do not allow this (HTTP 403)."""


class NotFound(UsageError):
    """The object does not exist, or the caller may not see it (HTTP 404)."""


class RateLimited(UsageError):
    """The caller has done this too often, and may do it again after `wait_s` seconds (HTTP 429)."""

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
    """A dependency failed in a way that the same call may survive later."""


class Fenced(FinalityError):
    """Another process took over (exit 5)."""

    disposition = Disposition.FENCE
    exit_code = 5


class Rejected(FinalityError):
    """One record cannot be mapped or folded. `code` is hashed and public; all else is for people only.

    field, found, wanted: which field is wrong, what stood there, what belongs there; "" = not known. detail: one line,
    made of these three where it is not given, and cut where it would not fit into a message.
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
        """What is known beside the code, by name."""
        rows = {"detail": self.detail, "field": self.field, "found": self.found, "wanted": self.wanted}
        return {name: text for name, text in rows.items() if text}

    def __reduce__(self) -> tuple[type[Rejected], tuple[str, str, str, str, str]]:
        """To cross into another process; the message alone would not make one again."""
        return type(self), (self.code, self.detail, self.field, self.found, self.wanted)


class IntegrityFault(FinalityError):
    """Data contradicts what was proved before (exit 4). `name` is stable: LOG_SHRUNK, CHAIN_DIFFERS, …"""

    exit_code = 4

    def __init__(self, name: str, detail: str) -> None:
        super().__init__(f"{name}: {detail}")
        self.name = name
        self.detail = detail

    def __reduce__(self) -> tuple[type[IntegrityFault], tuple[str, str]]:
        """As for `Rejected`."""
        return type(self), (self.name, self.detail)
