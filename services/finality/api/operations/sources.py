"""Applies, shows, suggests and removes Sources, and closes gaps in their topics."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, Any

import msgspec

from finality.api.operations.definition import operation
from finality.api.operations.scope import Scope
from finality.core.errors import Forbidden, NotFound, UsageError
from finality.features.topics.apply import Change, apply_changes, read_catalog
from finality.features.topics.catalog import Applied, Version
from finality.features.topics.clusters import clusters_of, is_allowed, is_pattern_allowed
from finality.features.topics.complete import require_visible
from finality.features.topics.located import ExistingTopics
from finality.features.topics.samples import sample_topic
from finality.formats.document_files import DocumentFiles
from finality.site.close_gap import close_gap
from finality.sources.declared.document import SourceDocument, encode_document, read_source_documents
from finality.sources.suggesting.suggest import name_from, suggest_source

__all__ = [
    "SourceChange",
    "apply_sources",
    "check_remote_sources",
    "close_source_gap",
    "list_sources",
    "remove_source",
    "suggest_from_topic",
]


class SourceChange(msgspec.Struct):
    """The current version of a Source, whether the request created it, and the existing topics that it reads."""

    version: Version
    changed: bool
    topics: list[str]
    warnings: list[str]


@operation("/operations/sources/apply", "operator")
def apply_sources(scope: Scope, files: DocumentFiles) -> list[SourceChange]:
    """Activates the Source documents in the files, and skips those that are unchanged."""
    documents: dict[tuple[str, str], SourceDocument] = {}
    for file in files:
        for document in read_source_documents(file, scope.tenant_of):
            key = document.metadata.tenant, document.metadata.name
            scope.require_tenant(key[0])
            if documents.setdefault(key, document) != document:
                raise UsageError(f"{file}: an earlier file also defines source {'/'.join(key)}; rename one of them")
    check_remote_sources(scope, documents.values())
    return _change(scope, [Change(*key, document) for key, document in documents.items()])


@operation("/operations/sources/remove", "operator")
def remove_source(scope: Scope, name: str, tenant: str = "") -> list[SourceChange]:
    """Stops reading a Source. Its jobs stay."""
    tenant = scope.tenant(tenant)
    if scope.caller.tenants is not None:  # The usual error suggests similar names from all tenants.
        list_sources(scope, name or "/", tenant)
    return _change(scope, [Change(tenant, name, None)])


@operation("/operations/sources/show", "reader")
def list_sources(scope: Scope, name: str = "", tenant: str = "") -> list[Version]:
    """Lists the current Sources, or all versions of those with a name."""
    chosen = [
        rows
        for key, rows in sorted(read_catalog(scope.context).sources.items())
        if scope.caller.sees(key[0]) and tenant in ("", key[0]) and name in ("", key[1])
    ]
    if name and not chosen:
        raise NotFound(f"source {name[:80]!r} has not been applied; run 'finality sources show' to list the Sources")
    return [row.version for rows in chosen for row in (rows if name else rows[-1:]) if name or row.version.document]


@operation("/operations/sources/suggest", "operator")
def suggest_from_topic(
    scope: Scope, topic: str, cluster: str = "", registry: str = "", name: str = "", tenant: str = ""
) -> dict[str, str]:
    """Returns a Source `document` for the newest records of a topic that `topics.allow` grants to the tenant."""
    tenant = scope.tenant(tenant)
    if scope.is_remote:
        where = cluster or scope.site.name
        if not is_allowed(scope.context, tenant, where, topic):
            raise Forbidden(f"tenant {tenant} may not read topic {topic[:250]}; have it added to [topics.allow]")
        owner = read_catalog(scope.context).owner(where, topic)
        if owner is not None and not scope.caller.sees(owner.version.tenant):
            raise Forbidden(f"a Source of another tenant reads topic {topic[:250]}; choose another topic")
    sample, name = sample_topic(scope.context, topic, cluster, registry), name or name_from(topic)
    return {"document": suggest_source(sample.records, name, tenant, [topic], sample.format, cluster, sample.registry)}


@operation("/operations/sources/close-gap", "admin")
def close_source_gap(
    scope: Scope, source: str, partition: Annotated[int, msgspec.Meta(ge=0, le=2**31 - 1)]
) -> dict[str, Any]:
    """Records that retention deleted records before ingest read them. The token must be for all tenants."""
    scope.require_all_tenants("closing a gap")
    existing = ExistingTopics(scope.site)
    if source in existing.names.values():
        return existing.close_gap(source, partition)
    return close_gap(scope.site, source, partition)


def check_remote_sources(scope: Scope, documents: Iterable[SourceDocument]) -> None:
    """Raises `UsageError` for a changed Source that could take other tenants' topics, or that the API cannot see."""
    if not scope.is_remote:
        return
    context, clusters = scope.context, clusters_of(scope.context)
    current = [row.version.document for row in read_catalog(context).current()]
    for document in documents:
        if (tree := msgspec.json.decode(encode_document(document))) in current:
            continue
        tenant, name, spec = document.metadata.tenant, document.metadata.name, document.spec
        cluster, pattern = spec.cluster or scope.site.name, spec.topic_pattern
        if pattern and scope.caller.tenants is not None and not is_pattern_allowed(context, tenant, cluster, pattern):
            raise Forbidden(
                f"source {tenant}/{name}: the pattern {pattern} can match topics that [topics.allow] does not grant "
                "to this tenant; narrow it, or list the topics"
            )
        if cluster in clusters and all(is_allowed(context, tenant, cluster, topic) for topic in spec.topics):
            try:
                require_visible(
                    clusters[cluster], cluster, Applied(Version(tenant, name, 0, 0, 0, tree), frozenset(context.sites))
                )
            except UsageError:
                raise UsageError(
                    f"source {tenant}/{name}: the API's Kafka user may not describe its topics; grant it DESCRIBE "
                    "on them"
                ) from None


def _change(scope: Scope, changes: list[Change]) -> list[SourceChange]:
    return [SourceChange(*row) for row in apply_changes(scope.context, scope.site.name, changes)]
