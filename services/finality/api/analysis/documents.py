"""The work on submitted files that a worker process does for the operations."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pkgutil import resolve_name
from typing import Any, NoReturn

from finality.api.operations.scope import Scope
from finality.api.visitor import Visitor
from finality.core.contracts.resource_form import TenantOf
from finality.core.errors import FinalityError
from finality.features.folders.documents import read_documents
from finality.formats.document_files import DocumentFile
from finality.settings import Context
from finality.site.open_site import OpenSite, open_site

__all__ = ["WorkerScope", "run_comparison", "try_parsing"]


class WorkerScope(Scope):
    """Has its own connections to a site. It has neither the job index nor the API's notes, and cannot write."""

    def __init__(self, caller: Visitor, context: Context, site: str) -> None:
        super().__init__(caller)
        self._context, self._site = context, site

    @property
    def context(self) -> Context:
        """See `Scope`."""
        return self._context

    @cached_property
    def site(self) -> OpenSite:
        """See `Scope`."""
        return open_site(self._context, self._site)

    @property
    def jobs(self) -> NoReturn:
        """See the class."""
        raise TypeError("a comparison cannot read the job index")

    @property
    def notes(self) -> NoReturn:
        """See the class."""
        raise TypeError("a comparison must read the notes itself")

    def write(self, kind: str, ident: str, fields: dict[str, Any] | None, ends: int) -> None:
        """See the class."""
        raise TypeError("a comparison cannot change anything")


def run_comparison(name: str, scope: WorkerScope, arguments: Mapping[str, Any]) -> tuple[Any, list[str]]:
    """The result or error of the operation `MODULE:NAME`, and its messages."""
    try:
        return resolve_name(name)(scope, **arguments), scope.messages
    except FinalityError as error:
        return error, scope.messages


def try_parsing(files: Sequence[DocumentFile], tenant_of: TenantOf) -> None:
    """Show that parsing stays within the budget. The operation itself reports the errors in the files."""
    with suppress(FinalityError):
        read_documents(files, tenant_of)
