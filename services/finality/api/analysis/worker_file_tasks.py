"""The functions that a worker process runs to parse and compare submitted files."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pkgutil import resolve_name
from typing import Any

from finality.api.backend.backend import Backend
from finality.api.backend.notes import NoteStore
from finality.api.operations.caller import Caller
from finality.core.contracts.kubernetes_resources import TenantOf
from finality.core.errors import FinalityError
from finality.core.notes import Notes
from finality.features.folders.read_documents import read_documents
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
    """Run a comparison operation on a read-only copy of the notes topic.

    Return its result or error, and its messages.
    """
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
    """Parse the files as a trial, to check that parsing stays within the worker's CPU and memory limits.

    Errors in the files are ignored, because the operation itself reports them.
    """
    with suppress(FinalityError):
        read_documents(files, tenant_of)
