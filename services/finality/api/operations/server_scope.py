"""The scope of an operation that the API runs for a request."""

from __future__ import annotations

from functools import cached_property
from typing import Any

from finality.api.http.given import Given
from finality.api.http.show_contracts import contract_set_of
from finality.api.operations.scope import Scope
from finality.api.visitor import Visitor
from finality.core.contracts.contract_set import ContractSet
from finality.core.errors import Retry
from finality.core.notes import Notes
from finality.index.read_index import IndexReader
from finality.index.running_index import await_index
from finality.settings import Context
from finality.site.open_site import OpenSite

__all__ = ["ServerScope"]


class ServerScope(Scope):
    """Uses the index and the notes that the API already follows."""

    def __init__(self, given: Given, caller: Visitor, site: str = "") -> None:
        super().__init__(caller)
        self._given, self._site = given, site

    @property
    def context(self) -> Context:
        """See `Scope`."""
        return self._given.context()

    @cached_property
    def site(self) -> OpenSite:
        """See `Scope`."""
        return self._given.open_site(self._site)

    @property
    def jobs(self) -> IndexReader:
        """Raises `Retry` while the index is incomplete."""
        if reason := self._given.jobs.catching_up:
            raise Retry(f"{reason}; retry in a moment")
        return self._given.jobs

    def current_jobs(self, limit_s: float) -> IndexReader | None:
        """See `Scope`."""
        jobs = self._given.jobs
        return jobs if not jobs.catching_up and await_index(self.site, jobs, limit_s=limit_s) else None

    @property
    def notes(self) -> Notes:
        """See `Scope`."""
        return self._given.noted.notes

    def recent_contracts(self) -> ContractSet:
        """See `Scope`."""
        return contract_set_of(self._given.contracts())

    def write(self, kind: str, ident: str, fields: dict[str, Any] | None, ends: int) -> None:
        """See `Scope`."""
        self._given.say(kind, ident, fields, ends)
