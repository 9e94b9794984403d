"""Applies excuses, pauses, retirements and new settings of series to the misses that are already in the outbox."""

from __future__ import annotations

from collections.abc import Callable

from finality.features.alerts.outbox.state_machine import Outbox
from finality.features.alerts.problem import Problem
from finality.features.alerts.service import Alerting
from finality.features.series.records import SETTINGS, series_id
from finality.index.read_index import IndexReader, Row
from finality.runtime.failed_items import SetAside


class ManagedMisses:
    """Closes or reroutes unresolved misses in the alert outbox when excuses, pauses, retirements or series settings
    change.

    It also runs at startup, and persists no state of its own.
    """

    def __init__(
        self, jobs: IndexReader, alerting: Alerting, problem: Callable[[str, Row], Problem], failed: SetAside
    ) -> None:
        self._jobs = jobs
        self._alerting = alerting
        self._problem = problem
        self._failed = failed
        self._registry = alerting.registry
        self._outbox: Outbox | None = None
        self._dismissals = self._settings = 0

    def review_soon(self) -> None:
        """Make the next step reapply all dismissals.

        An excuse can also close a miss that is reported after it.
        """
        self._dismissals = 0

    def step(self) -> None:
        """Close or reroute the unresolved misses if dismissals or series settings have changed, or the outbox was
        reloaded.
        """
        dismissals = self._registry.dismissals
        settings = SETTINGS.changes(self._registry.notes)
        if not (dismissals or settings):
            return
        outbox = self._alerting.outbox
        if outbox is not self._outbox or dismissals != self._dismissals:
            self._dismiss(outbox)
        if settings and (outbox is not self._outbox or settings != self._settings):
            self._reassign(outbox)
        self._outbox = outbox
        self._dismissals = dismissals
        self._settings = settings

    def _dismiss(self, outbox: Outbox) -> None:
        for miss in outbox.misses.failing():
            if text := self._registry.ending_of(miss.series, miss.facts):
                miss.dismissal = text
                outbox.end([miss], "closed", self._alerting.now_ms())

    def _reassign(self, outbox: Outbox) -> None:
        for miss in outbox.misses.failing():
            keys = self._registry.aliases.keys(miss.tenant, miss.series)
            had_settings = any(SETTINGS.was_written(self._registry.notes, series_id(miss.tenant, key)) for key in keys)
            if had_settings and (row := self._jobs.job(miss.run.job)):
                with self._failed.guard(miss.run.job):
                    problem = self._alerting.routed(self._problem(miss.cause, row))
                    outbox.reassign(miss, problem.profile, problem.receivers)
