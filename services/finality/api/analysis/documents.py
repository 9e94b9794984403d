"""The work on submitted files that a worker process does for the operations."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pkgutil import resolve_name
from typing import Any

from finality.api.backend.backend import Backend
from finality.api.backend.notes import NoteStore
from finality.api.operations.caller import Caller
from finality.core.contracts.resource_form import TenantOf
from finality.core.errors import FinalityError
from finality.core.notes import Notes
from finality.features.folders.documents import read_documents
from finality.formats.document_files import DocumentFile
from finality.settings import Context

__all__ = ["run_comparison", "try_parsing"]


def run_comparison(
    implementation: str,
    caller: Caller,
    settings: Context,
    site: str,
    notes: Mapping[bytes, bytes],
    arguments: Mapping[str, Any],
) -> tuple[Any, list[str]]:
    """Return the result or the error of an operation, and its messages. It gets a read-only copy of the API's notes."""
    records = Notes()
    for key, value in notes.items():
        records.read(site, key, value)
    backend = Backend(lambda: settings, site)
    backend.notes = NoteStore()
    backend.notes.take(records, time.time_ns())
    try:
        return resolve_name(implementation)(caller, backend, **arguments), caller.messages
    except FinalityError as error:
        return error, caller.messages


def try_parsing(files: Sequence[DocumentFile], tenant_of: TenantOf) -> None:
    """Show that parsing stays within the budget. The operation itself reports the errors in the files."""
    with suppress(FinalityError):
        read_documents(files, tenant_of)
