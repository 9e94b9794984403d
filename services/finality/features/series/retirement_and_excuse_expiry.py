"""The validator's periodic maintenance of retirements and excuses."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache

from finality.core.contracts.contract_set import outline_of
from finality.core.note_collections import CollectionFull
from finality.core.series_aliases import Rename
from finality.features.series.editor import Editor
from finality.features.series.records import BREAKS, EXCUSES
from finality.features.series.settings_lookup import Registry
from finality.index.read_index import IndexReader
from finality.index.series_queries import first_runs_after
from finality.site.audit.actor import acting_as
from finality.site.contract_changes import ContractHistory

_SPARE_DAYS = 30
_REMOVAL_NS = 300 * 10**9  # A contract that outlives a deletion by this long is new, whatever the clocks say.
_outline = lru_cache(16_384)(outline_of)


def end_retirements(jobs: IndexReader, registry: Registry, contracts: ContractHistory | None = None) -> None:
    """End the retirement of each series and member that has run again, and of a deleted series with a new contract."""
    if not BREAKS.changes(registry.notes):
        return
    with acting_as("finality validator"):
        editor = Editor(registry, jobs, "it has run again")
        for tenant, name in jobs.ask(first_runs_after, registry.retirements()):
            editor.resume(tenant, name)
        if not jobs.catching_up:
            _adopt_renames(jobs, registry)
        for breaks in BREAKS.all(registry.notes, registry.now_ns()).values():
            if breaks.members:
                editor.restore_members(breaks.tenant, registry.aliases.current(breaks.tenant, breaks.name))
        for tenant, name in _monitored_again(registry, contracts) if contracts else ():
            Editor(registry, jobs, "a new contract selects it").resume(tenant, name)


def _adopt_renames(jobs: IndexReader, registry: Registry) -> None:
    """Turn each rename of release 1.2 into an alias. It stored one as a retirement, which a later run has ended."""
    editor = Editor(registry, jobs, "an earlier release has renamed it")
    for (tenant, name), period in registry.open_retirements.items():
        if period.renamed_to and registry.aliases.current(tenant, period.renamed_to) != name:
            with suppress(CollectionFull):
                editor.store_rename(tenant, name, Rename(tenant, name, period.renamed_to, period.since))


def _monitored_again(registry: Registry, contracts: ContractHistory) -> set[tuple[str, str]]:
    """Return the deleted series that a later contract selects by name. Its slots would otherwise never be expected."""
    deleted = {place: period.since * 10**6 for place, period in registry.open_retirements.items() if period.is_deleted}
    tenants = {tenant for tenant, _ in deleted}
    latest = [(tenant, changes[-1]) for (tenant, _), changes in contracts.changes.items() if tenant in tenants]
    named = [((tenant, _outline(change.document).named), change.at) for tenant, change in latest if change.document]
    settled = registry.now_ns() - _REMOVAL_NS
    named = [((tenant, registry.aliases.current(tenant, name)), applied) for (tenant, name), applied in named]
    return {place for place, applied in named if place in deleted and deleted[place] <= max(applied, settled)}


def expire_excuses(jobs: IndexReader, registry: Registry, retention_days: int) -> None:
    """Expire the excuses of runs that no report can show any more.

    Another index may keep more history than this one.
    """
    now_ns = registry.now_ns()
    oldest = now_ns // 10**6 - (retention_days + _SPARE_DAYS) * 86_400_000
    for job, excuse in EXCUSES.all(registry.notes, now_ns).items():
        if excuse.at < oldest and not jobs.catching_up and jobs.job(job) is None:
            EXCUSES.put(registry.notes, job, excuse, now_ns, ends=now_ns)
