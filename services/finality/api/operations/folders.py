"""Compares a site with a folder of contracts, Sources and policies, and makes it match."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from finality.api.operations.definition import Wait, operation
from finality.api.operations.scope import Scope
from finality.api.operations.sources import check_remote_sources
from finality.core.errors import UsageError
from finality.core.names import Names
from finality.core.plurals import counted
from finality.features.folders.documents import read_documents
from finality.features.folders.plan import Plan, Step
from finality.features.kubernetes.owners import owners_in
from finality.formats.document_files import DocumentFiles
from finality.kafka.notes_topic import read_notes
from finality.site.await_command import await_command

__all__ = ["FolderChanges", "apply_folder", "compare_folder"]


class FolderChanges(msgspec.Struct):
    """`unprocessed` counts the partitions that did not process the changes in time."""

    documents: list[Step]
    warnings: list[str]
    notes: list[str] = []
    unprocessed: int = 0


@operation("/operations/folders/diff", "reader")
def compare_folder(scope: Scope, files: DocumentFiles, prune: bool = False) -> FolderChanges:
    """Returns what applying the files would change."""
    plan = _plan(scope, files, prune)
    return FolderChanges(plan.steps, plan.warnings)


@operation("/operations/folders/apply", "operator")
def apply_folder(scope: Scope, files: DocumentFiles, prune: bool = False, wait: Wait = 30) -> FolderChanges:
    """Applies the documents if all are valid. With `prune`, it removes the other documents of their tenants."""
    plan, site = _plan(scope, files, prune), scope.site
    last = plan.carry_out(lambda step: scope.report(step.title))
    missing = site.genesis.partitions - len(await_command(site, last, wait)) if last is not None and wait else 0
    return FolderChanges(plan.steps, plan.warnings, scope.messages, missing)


def _plan(scope: Scope, files: DocumentFiles, prune: bool) -> Plan:
    documents = read_documents(files, scope.tenant_of)
    _reject(scope, documents.errors)
    for key in (*documents.contracts, *documents.sources, *documents.policies):
        scope.require_tenant(key[0])  # A plan shows and prunes only the tenants of its documents.
    check_remote_sources(scope, documents.sources.values())
    site = scope.site
    notes, _ = read_notes({site.name: site.kafka}, Names.of(site.context.namespace))
    plan = Plan(site, documents, prune, owners_in(notes), notes)
    _reject(scope, plan.errors)
    plan.warnings += documents.warnings
    return plan


def _reject(scope: Scope, errors: Sequence[str]) -> None:
    for line in errors:
        scope.report(line)
    if errors:
        raise UsageError(f"nothing was changed; correct {counted(len(errors), 'error')}, and run the command again")
