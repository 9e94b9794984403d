"""Compares a site with a folder of contracts, Sources and policies, and applies the differences."""

from __future__ import annotations

from collections.abc import Sequence

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.backend.notes import private_notes
from finality.api.declarations import folders as declared
from finality.api.declarations.folders import FolderChanges
from finality.api.operations.caller import Caller, implements
from finality.api.operations.sources import check_remote_sources
from finality.core.errors import UsageError
from finality.core.notes import Notes
from finality.core.plurals import counted
from finality.features.folders.plan import Plan
from finality.features.folders.read_documents import Documents, read_documents
from finality.features.kubernetes.owners import owners_in
from finality.formats.document_files import DocumentFiles


@implements(declared.compare_folder)
def compare_folder(caller: Caller, backend: Backend, files: DocumentFiles, prune: bool = False) -> FolderChanges:
    """Return the changes that applying the files would make."""
    documents = _checked_documents(caller, backend, files)
    plan = _plan(caller, backend, documents, prune, backend.notes.read(Freshness.CURRENT))
    return FolderChanges(plan.steps, plan.warnings)


@implements(declared.apply_folder)
def apply_folder(
    caller: Caller, backend: Backend, files: DocumentFiles, prune: bool = False, wait: float = 30
) -> FolderChanges:
    """Apply the files, and wait until the partitions have processed the changes."""
    documents = _checked_documents(caller, backend, files)
    plan = _plan(caller, backend, documents, prune, private_notes(backend.opened()))
    last = plan.carry_out(lambda step: caller.report(step.title))
    unprocessed = 0
    if last is not None and wait:
        unprocessed = backend.commands.partitions - len(backend.commands.wait(last, wait))
    return FolderChanges(plan.steps, plan.warnings, caller.messages, unprocessed)


def _checked_documents(caller: Caller, backend: Backend, files: DocumentFiles) -> Documents:
    documents = read_documents(files, backend.tenant_of)
    _reject(caller, documents.errors)
    for tenant, _ in (*documents.contracts, *documents.sources, *documents.policies):
        caller.require_tenant(tenant)  # A plan shows and prunes only the tenants of its documents.
    check_remote_sources(caller, backend, documents.sources.values())
    return documents


def _plan(caller: Caller, backend: Backend, documents: Documents, prune: bool, notes: Notes) -> Plan:
    site = backend.opened()
    plan = Plan(
        site, documents, prune, owners_in(notes), notes, backend.notes.catalog(backend.settings, Freshness.CURRENT)
    )
    _reject(caller, plan.errors)
    plan.warnings += documents.warnings
    return plan


def _reject(caller: Caller, errors: Sequence[str]) -> None:
    for line in errors:
        caller.report(line)
    if errors:
        raise UsageError(f"nothing was changed; correct {counted(len(errors), 'error')}, and run the command again")
