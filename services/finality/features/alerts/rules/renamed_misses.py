"""Keeps the misses in the outbox under the names that the job index has for their series."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from finality.core.series_aliases import RENAMES, Aliases
from finality.features.alerts.outbox.grouping import absent_link, has_open_alert
from finality.features.alerts.outbox.miss_records import Miss
from finality.features.alerts.outbox.state_machine import Outbox
from finality.features.alerts.problem import ENDINGS
from finality.features.alerts.rules.reconcile import Reconciler
from finality.features.alerts.service import Alerting
from finality.features.series.records import BREAKS
from finality.index.read_index import IndexReader, Row
from finality.index.recoveries import standing_of_job
from finality.index.runs import StoredRun
from finality.index.stored_aliases import settled_aliases


class RenamedMisses:
    """Renames the misses of open alerts. An alert keeps its own `series`, by which Alertmanager identifies it."""

    def __init__(
        self, jobs: IndexReader, alerting: Alerting, reconciler: Reconciler, reopen: Callable[[Row], None]
    ) -> None:
        self._reopen = reopen
        self._jobs = jobs
        self._alerting = alerting
        self._reconciler = reconciler
        self._applied: tuple[Outbox, Aliases] | None = None

    def step(self) -> bool:
        """Follow a change of the index's aliases, and return whether there was one."""
        if not RENAMES.changes(self._alerting.registry.notes) or self._jobs.catching_up:
            return False
        outbox = self._alerting.outbox
        aliases = self._jobs.ask(settled_aliases)
        if aliases is None or self._applied == (outbox, aliases):
            return False
        for miss in list(outbox.misses.all.values()):
            if miss.series and (not miss.end_reason or has_open_alert(outbox.alerts, miss)):
                self._rename(outbox, miss, aliases)
        self._applied = (outbox, aliases)
        outbox.applied_aliases = aliases
        self._reopen_separated(outbox, aliases)
        self._reconciler.sweep_soon()
        return True

    def _reopen_separated(self, outbox: Outbox, aliases: Aliases) -> None:
        """Reopen the misses that a run, a pause or a retirement of what is now another series has ended."""
        registry = self._alerting.registry
        records = BREAKS.all(registry.notes, registry.now_ns()).values()
        periods = [one for record in records for one in (*record.periods, *record.repeating, *record.members)]
        reasons = {one.text for one in periods if not (one.renamed_to or one.is_undone)}
        for miss in list(outbox.misses.all.values()):
            success = (
                self._jobs.job(miss.recovered_by) if miss.end_reason == "recovered" and miss.recovered_by else None
            )
            was_dismissed = miss.end_reason == "closed" and miss.dismissal in reasons
            if not (miss.series and (success or was_dismissed)) or miss.is_key_reused:
                continue
            found = self._jobs.ask(standing_of_job, miss.run.job)
            if found is None or not found.stands or (success and success.run.group in ("", found.row.run.group)):
                continue
            if not registry.ending_of(found.row.run.group, miss.facts):
                self._rename(outbox, miss, aliases)
                self._reopen(found.row)

    def follow_first_slots(self, run: StoredRun) -> None:
        """Rename the missed slots that the index has moved to the series of this miss."""
        outbox = self._alerting.outbox
        failing = outbox.misses.find("failing slot", (run.tenant, run.contract[0]))
        if not (slots := [one for one in failing if one.series not in ("", run.group)]):
            return
        found = self._jobs.ask(standing_of_job, run.job)
        latest = (self._jobs.job(one.run.job) for one in {one.series: one for one in slots}.values())
        have_moved = any(row is not None and row.run.moved_to for row in latest)
        for miss in slots:
            if have_moved or (found is not None and found.verdict.partner == miss.run.job):
                self._rename(outbox, miss, self._alerting.registry.aliases)

    def _rename(self, outbox: Outbox, miss: Miss, aliases: Aliases) -> None:
        row = self._jobs.job(miss.run.job) if miss.cause in ENDINGS else None
        series = (row.run.group if row else "") or aliases.current(miss.tenant, miss.series)
        awaited = miss.upstream.series if miss.upstream else ""
        upstream = aliases.current(miss.tenant, awaited)
        if series == miss.series and upstream == awaited:
            return
        with outbox.misses.editing(miss):
            miss.series = series
            miss.run = replace(miss.run, series=series)
            miss.upstream = miss.upstream and replace(miss.upstream, series=upstream)
            miss.links = tuple(absent_link(upstream) if link == absent_link(awaited) else link for link in miss.links)
        outbox.mark_changed([ident for ident in (miss.alert, miss.delivering_alert) if ident in outbox.alerts])
