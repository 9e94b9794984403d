"""Defines each monitor's liveness record, from which monitors choose who sends alerts and detect stopped components."""

from __future__ import annotations

from collections import abc
from collections.abc import Iterator, Mapping

import msgspec
from msgspec.structs import replace

from finality.clock import MS_PER_DAY
from finality.core.note_collections import Collection, after_days
from finality.core.notes import Notes
from finality.core.partition_slots import slot_of
from finality.features.alerts.last_resort import who_is_not_told
from finality.features.self_monitoring.problem_grouping import MonitorProblem
from finality.options import AlertOptions
from finality.site.changes.process_reports import ProcessReport

_SILENT_MS = 75_000
_REMEMBERED_MS = 7 * MS_PER_DAY
_EFFECTS = {
    "validator": "no validator is working, so misses notify nobody",
    "executor": "no executor is running, so no action is carried out",
    "projector": "a partition has no running projector, so its outcomes and action requests are not published",
    "api": "no API is running or able to store reports, so reports over HTTP cannot arrive",
}
_BUSY = (
    "the validator is busy: {backlog}. Recoveries and the alerts that need earlier runs wait for that; leave it "
    "running, because a restart makes the wait longer"
)


class Presence(msgspec.Struct, frozen=True):
    """A monitor's liveness record.

    Times are ms UTC. `is_notifying` is true for the validator that sends the job alerts. `backlog` describes what
    the lease holder has yet to work through. `not_told` is `who_is_not_told` for its settings. `projector_seen_ms` is
    when a monitor of the site last saw a running projector, or 0.
    """

    site: str
    component: str
    started: int
    at: int
    is_notifying: bool = False
    findings: tuple[MonitorProblem, ...] = ()
    has_stopped: bool = False
    has_receivers: bool = False
    backlog: str = ""
    not_told: str = ""
    projector_seen_ms: int = 0

    def is_alive(self, now: int) -> bool:
        """Whether the monitor still runs."""
        return not self.has_stopped and now - self.at < _SILENT_MS


PRESENCES = Collection(
    "monitor", Presence, key="ID", about="A running validator or API, and what it finds wrong", expiry=after_days(7)
)


class PresenceClock:
    """Dates the liveness records by when this process saw them change.

    Comparing two machines' clocks would make a healthy site look silent to a monitor whose clock is wrong.
    """

    def __init__(self) -> None:
        self._changes: dict[str, tuple[int, int]] = {}  # by monitor: its record's time, and when that was first seen

    def dated(self, presences: Mapping[str, Presence], now: int, monotonic_ms: int) -> dict[str, Presence]:
        """Return the records with `at` on this machine's clock. A record that is new to it keeps a time in the past."""
        changes = {}
        for ident, row in presences.items():
            at, seen_ms = self._changes.get(ident) or (row.at, monotonic_ms - max(now - row.at, 0))
            changes[ident] = (row.at, seen_ms if at == row.at else monotonic_ms)
        self._changes = changes
        return {ident: replace(row, at=now - monotonic_ms + changes[ident][1]) for ident, row in presences.items()}


def sender_of(presences: Mapping[str, Presence], site: str, now: int) -> str:
    """Return the ID of the live monitor that sends a site's system alerts, or "".

    The validator that sends job alerts is preferred, then any validator. Ties go to the newest, which replaces a
    crashed one.
    """
    alive = [
        (row.is_notifying, row.component == "validator", row.started, ident)
        for ident, row in presences.items()
        if row.site == site and row.is_alive(now)
    ]
    return max(alive)[-1] if alive else ""


def has_receivers(options: AlertOptions, notes: Notes, now: int) -> bool:
    """Whether this process or a running validator has a receiver. Their settings may differ. `now` is ns UTC."""
    running = (row for row in PRESENCES.all(notes, now).values() if row.is_alive(now // 10**6))
    return bool(options.receivers) or any(row.is_notifying and row.has_receivers for row in running)


def not_told(options: AlertOptions, notes: Notes, now: int) -> str:
    """Return `who_is_not_told` for the validator that sends the alerts, or else for this process. `now` is ns UTC."""
    running = (row for row in PRESENCES.all(notes, now).values() if row.is_alive(now // 10**6))
    return next((row.not_told for row in running if row.is_notifying), who_is_not_told(options.receivers))


def stopped(component: str) -> MonitorProblem:
    """Build the COMPONENT_STOPPED problem for a component that is not running at the active site."""
    return MonitorProblem("COMPONENT_STOPPED", component, f"{_EFFECTS[component]}; start it, or check its log")


def projected_partitions(reports: abc.Iterable[ProcessReport], partitions: int) -> set[int]:
    """The partitions that have a running projector. Only that component uses the settings of `outputs`."""
    return {one for report in reports if "outputs" in report.sections for one in slot_of(report.slot, partitions)}


def expects_projector(seen_ms: int, now_ms: int) -> bool:
    """Whether the site has had a projector recently. A site whose programs read no output topic may run none."""
    return now_ms - seen_ms < _REMEMBERED_MS


def with_backlog(problems: list[MonitorProblem], alive: abc.Iterable[Presence]) -> list[MonitorProblem]:
    """If the site's validator has a backlog, report that in place of the problems that it explains."""
    backlog = next((row.backlog for row in alive if row.backlog), "")
    if not backlog:
        return problems
    others = [row for row in problems if row != stopped("validator") and row.name != "PROBE_LOST"]
    return [*others, MonitorProblem("COMPONENT_BUSY", "validator", _BUSY.format(backlog=backlog))]


def missing_parts(
    presences: abc.Collection[Presence], site: str, active: str, sites: abc.Collection[str], now: int
) -> Iterator[MonitorProblem]:
    """Yield the sites and components that have stopped. A standby or an API counts only if it has run before."""
    for name in sites:
        rows = [row for row in presences if row.site == name]
        alive = [row for row in rows if row.is_alive(now)]
        if name == site == active:
            if not any(row.is_notifying for row in alive):
                yield stopped("validator")
            if "api" in {row.component for row in rows} - {row.component for row in alive}:
                yield stopped("api")
        elif name == active and not alive:
            text = f"the active site {name} is silent, so misses may notify nobody; check it, or fail over to {site}"
            yield MonitorProblem("SITE_SILENT", name, text)
        elif site == active and rows and not alive:
            yield MonitorProblem(
                "SITE_SILENT", name, f"the site {name} is silent, so it may be unable to take over; check it"
            )
