"""Who asks, and what that one may see and do."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Literal, NamedTuple, Protocol
from unicodedata import normalize
from urllib.parse import unquote

__all__ = ["EVERYBODY", "Access", "Role", "Visitor"]

Role = Literal["reader", "operator", "admin"]
_RANKS: dict[Role, int] = {"reader": 0, "operator": 1, "admin": 2}
_SERVICE_NAME = re.compile(r"^\W*(finality|site)\s|\bin\s+cluster\s", re.IGNORECASE)


class Visitor(NamedTuple):
    """name: for the log, never a secret. tenants: whose jobs exist for this one, None = everybody's."""

    name: str
    role: Role
    tenants: frozenset[str] | None

    @property
    def identity(self) -> str:
        """Distinguishes the callers of different tenants that have the same name."""
        return f"{self.name} {sorted(self.tenants or ())}"

    @property
    def audited_name(self) -> str:
        """The name for the audit trail. One that has the form of a service's name is marked as a caller's."""
        return f"API caller {self.name}" if _SERVICE_NAME.search(normalize("NFKC", self.name)) else self.name

    @property
    def is_verified(self) -> bool:
        """False for the anonymous caller of an installation without tokens."""
        return self is not EVERYBODY

    def may(self, role: Role) -> bool:
        """Has this role, or a higher one."""
        return _RANKS[self.role] >= _RANKS[role]

    def sees(self, tenant: str) -> bool:
        """The jobs of a tenant exist for this one."""
        return self.tenants is None or tenant in self.tenants

    def sees_job(self, key: str) -> bool:
        """Whether the job belongs to one of the caller's tenants."""
        return self.tenants is None or unquote(key.partition("/")[0]) in self.tenants

    def shown_trouble(self, reason: str) -> str:
        """Why the job table was not used. The reason can name servers and other tenants' jobs."""
        return reason if self.tenants is None or not reason else "it is unavailable"


EVERYBODY = Visitor("local", "admin", None)  # on 127.0.0.1, while there are no tokens


class Access(Protocol):
    """Knows visitors by what their requests carry."""

    def visitor(self, headers: Mapping[str, str], cookies: Mapping[str, str]) -> Visitor | None:
        """Who asks; None for who shows nothing that is known. headers: names in lower case."""
