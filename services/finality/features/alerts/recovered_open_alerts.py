"""Finds the open alerts whose jobs have recovered, and which stay open against flapping or for a related series."""

from __future__ import annotations

from typing import NamedTuple

from finality.core.note_collections import Derived, Index
from finality.core.notes import Notes
from finality.features.alerts.alert_state import ALERTS, StoredAlert
from finality.features.alerts.outbox import grouping
from finality.features.alerts.outbox.miss_records import MISSES
from finality.features.alerts.outbox.miss_table import MissTable

__all__ = ["Recoveries", "Recovery"]

_MISSES_OF_ALERT = Index(MISSES, lambda miss: (miss.alert, miss.turn) if miss.alert else None)
_FAILING = Index(MISSES, lambda miss: not miss.why or None)


class Recovery(NamedTuple):
    """When the last job of an alert recovered, and when the alert closes unless a job fails again, in ms UTC.

    `closes` is 0 while a related series that is failing in another alert holds it open.
    """

    at: int
    closes: int


class Recoveries:
    """Finds open alerts whose jobs have all recovered, using the stored misses and the outbox's rules.

    `attach` must be called for every `Notes` before `find`.
    """

    def __init__(self) -> None:
        self._failing = Derived(_failing_misses, MISSES)

    def attach(self, notes: Notes) -> None:
        """Register the miss indexes that `find` needs with `notes`."""
        _MISSES_OF_ALERT.attach(notes)
        _FAILING.attach(notes)

    def find(self, notes: Notes, key: str, alert: StoredAlert, quiet_ms: int, now_ns: int) -> Recovery | None:
        """Return when the open alert stored under `key` recovered and will close, or None while any of its jobs is
        failing.
        """
        if alert.is_summary:
            return self._of_summary(notes, alert, quiet_ms, now_ns)
        if not alert.has_misses:
            is_waiting = alert.returned and not alert.count
            return Recovery(alert.emptied, alert.emptied + quiet_ms) if is_waiting else None
        own = _MISSES_OF_ALERT.get(notes, (key, alert.turn), now_ns).values()
        # The success of an unrelated job ends the miss of a job without a series, but it does not repair that job.
        if not own or any(not miss.why or (miss.why == "recovered" and not miss.series) for miss in own):
            return None
        last = max(own, key=lambda miss: miss.ended)
        if last.why not in ("recovered", "repaired"):
            return None
        is_held = grouping.is_held(alert, own, self._failing.get(notes, now_ns))
        return Recovery(last.ended, 0 if is_held else max(last.ended, grouping.ends_at(alert, own, quiet_ms)))

    def _of_summary(self, notes: Notes, summary: StoredAlert, quiet_ms: int, now_ns: int) -> Recovery | None:
        found = []
        for key in summary.members:
            member = ALERTS.get(notes, key, now_ns)
            if member is not None and member.is_open:
                if (recovery := self.find(notes, key, member, quiet_ms, now_ns)) is None:
                    return None
                found.append(recovery)
        closings = [one.closes for one in found]
        return Recovery(max(one.at for one in found), max(closings) if all(closings) else 0) if found else None


def _failing_misses(notes: Notes, now_ns: int) -> MissTable:
    table = MissTable()
    for miss in _FAILING.get(notes, True, now_ns).values():
        table.add(miss)
    return table
