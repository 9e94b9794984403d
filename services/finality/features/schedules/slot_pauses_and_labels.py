"""Decides which empty slots fall into a pause or a retirement, and gives the others the labels of their series."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache
from typing import Any

from finality.clock import NS_PER_S
from finality.core.contracts.contract import Contract
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.errors import Retry
from finality.core.job_key import parse_job_key
from finality.core.jobs.describing.description import MAX_LABELS
from finality.core.series_aliases import RENAMES, REPORTED_AS, Aliases
from finality.features.schedules.example_job import example_series
from finality.features.schedules.known_runs import series_of_earlier_run
from finality.features.schedules.missed_run_events import is_selected
from finality.features.schedules.per_series import PerSeries
from finality.features.schedules.timetable import Owner, StartedRun, Timetable
from finality.features.series.editor import Editor
from finality.features.series.labels import recent_labels
from finality.features.series.records import BREAKS, Break
from finality.features.series.repeating_pauses import covers_slot
from finality.features.series.settings_lookup import Registry
from finality.index.past_entries import complete_since
from finality.index.read_index import IndexReader
from finality.index.runs import LATEST
from finality.index.series_members import SILENCE
from finality.index.series_queries import latest_real_run_of_contract, latest_real_runs
from finality.site.audit.actor import acting_as

_Empty = list[tuple[int, Owner | None]]
_Runs = Callable[[], Iterable[StartedRun]]


class SeriesSlots:
    """Drops the empty slots of paused or retired series, and adds series labels to the events of the other empty slots.

    Times are ns UTC.
    """

    def __init__(self, jobs: IndexReader, registry: Registry) -> None:
        self._jobs = jobs
        self._registry = registry

    @property
    def aliases(self) -> Aliases:
        """The former names of series."""
        return self._registry.aliases

    def reported_name(self, tenant: str, series: str) -> str:
        """Return the name under which the latest run of a series was reported, or "" if it has no run."""
        keys = self._jobs.ask(latest_real_runs, tenant, self.aliases.current(tenant, series), LATEST, {}, 1)
        return next((row.run.reported_series for row in map(self._jobs.job, keys) if row), "")

    def has_lost_its_runs(self, tenant: str, series: str, last_run_ms: int) -> bool:
        """Whether the undo of a rename has taken the runs of a name, so that no series has that name any more."""
        if not RENAMES.changes(self._registry.notes) or self._jobs.catching_up:
            return False
        return last_run_ms > self._jobs.ask(complete_since) and not self.reported_name(tenant, series)

    def has_moved(self, contract: Contract, event: dict[str, Any], others: SelectorIndex) -> bool:
        """Whether another contract gets the runs of a missed slot's series, because it selects another of its names."""
        name = event["name"]
        series = event.get("series", "")
        if len(self.aliases.names(contract.tenant, series or name)) == 1:
            return False
        key = parse_job_key(event["job"])
        chosen = others.select(key.source, key.kind, name, event["labels"], series, key.instance)
        return chosen is not None and chosen.name != contract.name

    def expected(self, timetable: Timetable, empty: _Empty, stored_runs: _Runs) -> _Empty:
        """Filter empty slots down to those not covered by a pause or a retirement.

        `stored_runs` returns the contract's runs.
        """
        if empty and not timetable.series and not isinstance(timetable, PerSeries):
            self._recall_series(timetable, empty[0][0])
        if not empty or not BREAKS.changes(self._registry.notes):
            return empty
        owners = cache(lambda: [run.owner for run in sorted(stored_runs(), key=lambda run: -run.at)])
        return [
            (slot, owner)
            for slot, owner in empty
            if (self._owes(timetable, slot, owner) if owner else self._any_owes(timetable, slot, owners))
        ]

    def retire_if_silent(self, tenant: str, name: str, now_ns: int) -> None:
        """Retire a series that is no longer expected, unless it still runs at other times. That ends its alert."""
        name = self.aliases.current(tenant, name)
        keys = self._jobs.ask(latest_real_runs, tenant, name, LATEST, {}, 1)
        is_running = any(row.run.began > now_ns - SILENCE for row in map(self._jobs.job, keys) if row)
        if not is_running and self._registry.current_break(tenant, name, self._jobs) is None:
            reason = "it has not run for a week, while the other series of its schedule have"
            with acting_as("finality validator"):
                Editor(self._registry, self._jobs, reason).retire(tenant, name)

    def is_withdrawn_for(self, timetable: Timetable, slot: int, run: StartedRun) -> bool:
        """Whether a pause or a retirement had withdrawn a slot when a run started, so that the run does not fill it.

        A job that keeps running during a pause still fills its nearest slot.
        """
        if not BREAKS.changes(self._registry.notes):
            return False
        period = self._break_over(timetable, slot, *run.owner.key)
        if period is None or run.at < period.since * 10**6:
            return False
        return slot != timetable.own_slot(run) or not period.outlasts(run.at // 10**6)

    def labelled(self, contract: Contract, event: dict[str, Any], others: SelectorIndex) -> dict[str, Any]:
        """Add to a missed run's event the labels that its series' last two runs agree on, and those that alert routes
        use.

        Any other label may identify a single run, which an action for the missed run must not act on.
        """
        own = event["labels"]
        series = event.get("series", "")
        name = series or event["name"]
        is_renamed = len(self.aliases.names(contract.tenant, name)) > 1
        reported = self.reported_name(contract.tenant, name) if is_renamed else ""
        if reported not in ("", name) and len(own) < MAX_LABELS:
            own = own | {REPORTED_AS: reported}  # If the rename is undone, the miss returns with its job's runs.
            event = event | {"labels": own}
        recent = recent_labels(
            self._jobs,
            contract.tenant,
            contract.name,
            name,
            int(event["slot"]),
            contract.split_by,
            own,
        )
        if not recent:
            return event
        routed = {name for labels, _ in contract.alerts.routes for name in labels} if contract.alerts else set()
        kept = [pair for pair in recent[0].items() if pair[0] in routed or (recent[1:] and pair in recent[1].items())]
        labels = dict(kept[: MAX_LABELS - len(own)]) | own
        is_own = is_selected(contract, Owner(series, tuple(labels.items()), event["name"]), others)
        return event | {"labels": labels} if is_own else event

    def _recall_series(self, timetable: Timetable, until: int) -> None:
        """Look up the series of the last run, which a timetable does not know at first or after a restart."""
        contract = timetable.contract
        if contract.series is None or not contract.series.exact:
            with suppress(Retry):
                row = self._jobs.job(self._jobs.ask(latest_real_run_of_contract, contract.tenant, contract.name, until))
                timetable.series = row.run.series if row else series_of_earlier_run(self._jobs, contract)

    def _owes(self, timetable: Timetable, slot: int, owner: Owner) -> bool:
        period = self._break_over(timetable, slot, owner.key[0], owner.labels)
        if period is not None and isinstance(timetable, PerSeries):
            if period.kind == "paused":
                timetable.keep(owner, slot)
            elif timetable.is_full and not period.until:
                timetable.retire(owner)
        return period is None

    def _any_owes(self, timetable: Timetable, slot: int, owners: Callable[[], list[Owner]]) -> bool:
        """Whether a slot that any of several series can fill is expected.

        It is expected while one of them is active, and then counts as that series' miss.
        """
        contract = timetable.contract
        if contract.series is not None and contract.series.name:
            return not self._break_over(timetable, slot, contract.series.name)
        if timetable.series and not self._break_over(timetable, slot, timetable.series):
            return True
        example = Owner(
            timetable.series or example_series(contract), (), contract.names.example() if contract.names else ""
        )
        active = next((one for one in owners() or [example] if not self._break_over(timetable, slot, one.key[0])), None)
        if active is not None and self._break_over(timetable, slot, example.key[0]):
            timetable.series = active.key[0]
        return active is not None

    def _break_over(
        self, timetable: Timetable, slot: int, series: str, labels: Iterable[tuple[str, str]] = ()
    ) -> Break | None:
        """Return the pause or retirement that covers a slot of a series, or of its member with these labels.

        After a pause or a retirement, a rolling schedule gets a whole interval.
        """
        closes = timetable.closes_at(slot)
        interval = timetable.schedule.interval if timetable.schedule.is_rolling else 0
        tenant = timetable.contract.tenant
        breaks = self._registry.all_breaks(tenant, series)
        for period in reversed([*(one for one in breaks.members if one.applies_to(dict(labels))), *breaks.periods]):
            # A run can end a retirement, and its interval starts at the whole second before it.
            opens = slot - interval if period.kind == "paused" else min(slot, slot - interval + NS_PER_S)
            if period.since * 10**6 <= closes and period.outlasts(opens // 10**6):
                return period
        pauses = (one for one in breaks.repeating if one.since * 10**6 <= closes)
        return next((one for one in pauses if covers_slot(one, slot // 10**6, interval // 10**6)), None)
