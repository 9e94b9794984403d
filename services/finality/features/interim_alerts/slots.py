"""Reports empty slots from the input log alone.

The checker works on a private copy of the schedules' checkpoints, and sends only placeholders. The next checker
therefore decides the same slots again with the job index, as it does after a crash, and sends runs their slots then.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.interfaces import Clock
from finality.core.notes import Notes
from finality.features.collectors.collector_lag import CollectorLag
from finality.features.schedules.checker import ScheduleChecker
from finality.features.schedules.expected_runs import TIMETABLES
from finality.features.schedules.slot_pauses_and_labels import SeriesSlots
from finality.features.series.settings_lookup import Registry
from finality.index.read_index import IndexReader
from finality.site.internal_events import OwnEvents
from finality.site.open_site import OpenSite


def interim_checker(
    site: OpenSite, jobs: IndexReader, registry: Registry, collectors: CollectorLag, clock: Clock
) -> ScheduleChecker:
    """Create a schedule checker that stores nothing, and that sends no placeholder which needs earlier runs."""
    checkpoints = _PrivateNotes()
    now_ns = clock.wall_ns()
    for ident, checkpoint in TIMETABLES.all(registry.notes, now_ns).items():
        TIMETABLES.put(checkpoints.notes, ident, checkpoint, now_ns)
    approved: set[str] = set()
    return ScheduleChecker(
        site,
        checkpoints,
        clock,
        collectors.known_until,
        collectors.held_by,
        series=_SlotsWithoutHistory(jobs, registry, approved),
        events=_ApprovedEvents(site, approved),
    )


class _PrivateNotes:
    """A `Followed` whose notes never reach the notes topic."""

    trouble = ""
    position = 0

    def __init__(self) -> None:
        self.notes = Notes()

    def follow(self) -> None:
        """Do nothing."""

    def settle(self, timeout_s: float) -> None:
        """Do nothing."""

    def close(self) -> None:
        """Do nothing."""


class _SlotsWithoutHistory(SeriesSlots):
    """Adds to `approved` the key of each placeholder that needs neither the series nor the labels of earlier runs."""

    def __init__(self, jobs: IndexReader, registry: Registry, approved: set[str]) -> None:
        super().__init__(jobs, registry)
        self._approved = approved

    def labelled(self, contract: Contract, event: dict[str, Any], others: SelectorIndex) -> dict[str, Any]:
        """Return the event as it is. An incomplete index has only the labels of old runs."""
        is_per_series = contract.expect is not None and contract.expect.per == "series"
        is_named = is_per_series or (contract.series is not None and bool(contract.series.name))
        is_renamed = len(self.aliases.names(contract.tenant, event.get("series") or event["name"])) > 1
        uses_labels = contract.compensations or (contract.alerts is not None and contract.alerts.routes)
        if is_named and not (is_renamed or uses_labels):
            self._approved.add(event["job"])
        return event

    def retire_if_silent(self, tenant: str, name: str, now_ns: int) -> None:
        """Do nothing, because every series looks silent in an incomplete index."""


class _ApprovedEvents(OwnEvents):
    """Sends only the events of the jobs in `approved`."""

    def __init__(self, site: OpenSite, approved: set[str]) -> None:
        super().__init__(site)
        self._approved = approved

    def send(self, events: Sequence[Mapping[str, Any]]) -> None:
        """See `OwnEvents`."""
        super().send([event for event in events if event["job"] in self._approved])
        self._approved.clear()
