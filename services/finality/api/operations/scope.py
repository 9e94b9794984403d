"""What an operation works with: its caller, the site, the notes and the job index."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any, NoReturn
from urllib.parse import unquote

from finality.api.visitor import Role, Visitor
from finality.core.contracts.contract_set import ContractSet
from finality.core.errors import Forbidden, UsageError
from finality.core.job_key import is_job_key, parse_job_key
from finality.core.note_collections import Write
from finality.core.notes import Notes
from finality.features.contracts.apply import applied_set
from finality.features.redaction.records import redacted_at, redacted_in
from finality.index.read_index import IndexReader
from finality.settings import Context
from finality.site.open_site import OpenSite

__all__ = ["NotesScope", "Scope", "checked_key"]


def checked_key(key: str) -> str:
    """The key of a job as it was typed. Raises `UsageError` when it is none."""
    if not is_job_key(key):
        raise UsageError(f"{key!r} is not a valid job key; use tenant/source/instance/kind/id, percent-encoded")
    return key


class Scope(ABC):
    """The API and the command line each implement this. Every resource is opened on first use.

    `is_remote` is true in the API. The caller then must not make this process read a file or a secret.
    """

    is_remote = True

    def __init__(self, caller: Visitor) -> None:
        self.caller = caller
        self.messages: list[str] = []

    @property
    @abstractmethod
    def context(self) -> Context:
        """The configuration."""

    @property
    @abstractmethod
    def site(self) -> OpenSite:
        """The site that the caller chose, or else the active one."""

    @property
    @abstractmethod
    def jobs(self) -> IndexReader:
        """The job index."""

    def current_jobs(self, limit_s: float) -> IndexReader | None:
        """An index that a service already keeps, if it has the whole log of `site` within this time."""
        return None

    @property
    @abstractmethod
    def notes(self) -> Notes:
        """The notes of all sites. To change them, pass `via=scope.write` to a collection."""

    @abstractmethod
    def write(self, kind: str, ident: str, fields: dict[str, Any] | None, ends: int) -> None:
        """Store a note. Kafka has it before the caller gets the operation's result."""

    def report(self, line: str) -> None:
        """Tell the caller about progress or a warning. The operation returns `messages` with its result."""
        self.messages.append(line)

    def recent_contracts(self) -> ContractSet:
        """The contracts of all tenants. In the API, they may be a few seconds old."""
        return applied_set(self.site)

    def redacted(self) -> frozenset[str]:
        """The keys of the jobs whose free text is hidden. A command does not wait for another site's notes."""
        return redacted_in(self.notes) if self.is_remote else redacted_at(self.site)

    def tenant_of(self, namespace: str) -> str:
        """The tenant of a document's `metadata.namespace`."""
        return self.context.kubernetes.tenant_of(namespace)

    def responsible(self, owner: str) -> str:
        """Who is recorded as having decided something. A remote caller cannot act under another name."""
        return f"{self.caller.name} for {owner}" if owner else self.caller.name

    def tenant(self, name: str) -> str:
        """The given tenant, or else the caller's only one, or else `default`. Raises `Forbidden`."""
        own = self.caller.tenants or frozenset()
        name = name or (next(iter(own)) if len(own) == 1 else "default")
        self.require_tenant(name)
        return name

    def sees_job(self, key: str) -> bool:
        """Whether the job belongs to one of the caller's tenants."""
        return self.caller.tenants is None or self.caller.sees(unquote(key.partition("/")[0]))

    def require_job(self, key: str) -> None:
        """Raises `UsageError` for an invalid key, and `Forbidden` for another tenant's, whether or not it exists."""
        self.require_tenant(parse_job_key(checked_key(key)).tenant)

    def require_role(self, role: Role) -> None:
        """Raises `Forbidden` if the caller has a lower role."""
        if not self.caller.may(role):
            raise Forbidden(
                f"this request requires the role {role}; {self.caller.name} has the role {self.caller.role}"
            )

    def require_tenant(self, tenant: str) -> None:
        """Raises `Forbidden` unless this is one of the caller's tenants."""
        if not self.caller.sees(tenant):
            raise Forbidden(
                f"{self.caller.name} does not have permission for tenant {tenant[:80]!r}; specify one of the token's "
                f"tenants: {', '.join(sorted(self.caller.tenants or ()))[:150]}"
            )

    def require_all_tenants(self, what: str) -> None:
        """Raises `Forbidden` if the caller is limited to some tenants."""
        if self.caller.tenants is not None:
            raise Forbidden(f"{what} concerns the whole site; use a token for all tenants")


class NotesScope(Scope):
    """For the routes that are built from the notes alone. Their operations use nothing else."""

    def __init__(self, caller: Visitor, notes: Notes, write: Write) -> None:
        super().__init__(caller)
        self._notes, self._write = notes, write

    @property
    def notes(self) -> Notes:
        """See `Scope`."""
        return self._notes

    def write(self, kind: str, ident: str, fields: dict[str, Any] | None, ends: int) -> None:
        """See `Scope`."""
        self._write(kind, ident, fields, ends)

    @property
    def context(self) -> NoReturn:
        """Not available."""
        raise NotImplementedError("this route has only the notes")

    site = jobs = context
