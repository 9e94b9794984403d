"""Lists alerts and silences for the command line and the API, from the latest snapshot of the notes topic.

An open alert whose jobs have recovered is listed as such. It stays open against flapping or for a related series.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import msgspec

from finality.core.contracts.format_durations import rounded_duration
from finality.core.contracts.quantity import format_duration
from finality.core.note_collections import Derived, Index
from finality.core.notes import Notes
from finality.core.series_aliases import aliases_of
from finality.features.alerts.alert_state import ALERTS, BrokenJob, StoredAlert
from finality.features.alerts.ended_alerts import ended_alerts
from finality.features.alerts.explain_notifications import MISSES_OF_JOB
from finality.features.alerts.notification import iso, news_of
from finality.features.alerts.outbox import grouping
from finality.features.alerts.outbox.miss_records import CLOSINGS, MISSES
from finality.features.alerts.outbox.miss_table import MissTable
from finality.features.alerts.redacted import redacted_alert
from finality.features.alerts.run_description import in_past_tense
from finality.features.alerts.silences import SILENCES, Silence, silence_of_alert
from finality.features.alerts.title import title_of
from finality.features.series.profile import Profile
from finality.features.series.settings_lookup import Registry
from finality.index.series_members import is_placeholder_key
from finality.index.slot_keys import contract_of_slot

_OPEN = Index(ALERTS, lambda row: row.is_open or None)
_PROBES = Index(
    ALERTS, lambda row: (row.tenant, row.contract) if row.is_open and row.cause == "PROBE" and row.worst else None
)
_MISSES_OF_ALERT = Index(MISSES, lambda miss: (miss.alert, miss.turn) if miss.alert else None)
_FAILING = Index(MISSES, lambda miss: not miss.end_reason or None)


class Listed(NamedTuple):
    """An alert in a list. `silence` is the ID of its active silence, or "". `key` is its storage key, if it is open.

    `failing_ms` is as in `EndedAlert`.
    """

    alert: StoredAlert
    silence: str
    key: str = ""
    failing_ms: int | None = None

    @property
    def is_closable(self) -> bool:
        """Whether a user can close the alert. An alert about an ongoing condition would reopen at once."""
        return self.alert.has_misses


class Listing:
    """Queries the alerts and silences in the notes topic. One thread updates it, and others may read concurrently."""

    def __init__(self) -> None:
        self._recoveries = Recoveries()
        self.take(Notes(), 0)

    def take(self, notes: Notes, now_ns: int) -> None:
        """Use `notes` for later queries, and treat records that expire by `now_ns` as gone."""
        _OPEN.attach(notes)
        _PROBES.attach(notes)
        MISSES_OF_JOB.attach(notes)
        self._recoveries.attach(notes)
        self._notes = notes
        self._now_ns = now_ns
        self.silences = SILENCES.view(notes, now_ns)

    def probe(self, tenant: str, contract: str) -> str:
        """Return the response of a contract's liveness probe while it fails, and otherwise ""."""
        found = _newest_first(_PROBES.get(self._notes, (tenant, contract), self._now_ns))
        return found[-1].worst[0].text if found else ""

    def profiles(self, tenant: str, series: str) -> list[Profile]:
        """Return the known profiles (owner and labels) of a series, from its settings and from its open alerts."""
        alerts = [row for row in _OPEN.get(self._notes, True, self._now_ns).values() if row.tenant == tenant]
        own, _ = Registry(self._notes, lambda: self._now_ns).describe(tenant, series, None, {})
        return [own, *(row.profile for row in alerts if series and series in (row.series, *row.affected))]

    def alerts(self, now_ms: int) -> list[Listed]:
        """Return the open alerts, newest first."""
        silences = dict(self.silences.items())
        found = _OPEN.get(self._notes, True, self._now_ns)
        requests = {(ident, one.opened) for ident, one in CLOSINGS.all(self._notes, self._now_ns).items()}
        closed = {row.id for row in found.values() if (row.id, row.opened) in requests}
        rows = [row for row in _newest_first(found) if row.id not in closed and row.summary not in closed]
        keys = {row.id: key for key, row in found.items()}
        aliases = aliases_of(self._notes, self._now_ns)
        return [
            Listed(
                redacted_alert(row, self._notes, now_ms),
                silence_of_alert(silences, row, now_ms, (row.id, row.summary), aliases),
                keys[row.id],
            )
            for row in rows
        ]

    def recovery(self, row: Listed, quiet_ms: int) -> Recovery | None:
        """Return the recovery of an alert that is still open although its jobs have recovered, or None."""
        if not row.alert.is_open:
            return None
        return self._recoveries.find(self._notes, row.key, row.alert, quiet_ms, self._now_ns)

    def ended(self, now_ms: int, quiet_ms: int, sees: Callable[[str], bool], ident: str = "") -> list[Listed]:
        """Return the alerts that ended in the seven days before `now_ms`, as `ended_alerts` selects them."""
        found = ended_alerts(self._notes, now_ms, quiet_ms, sees, ident)
        return [Listed(redacted_alert(one.alert, self._notes, now_ms), "", failing_ms=one.failing_ms) for one in found]


def _newest_first(alerts: Mapping[str, StoredAlert]) -> list[StoredAlert]:
    return sorted(alerts.values(), key=lambda row: (-row.opened, row.id))


def alert_row(row: Listed) -> dict[str, Any]:
    """Return an alert as a JSON document, with ISO times."""
    alert = row.alert
    notification = news_of(alert, alert.turn, True, "")._replace(
        affected=alert.affected, affected_count=alert.affected_count
    )
    count = alert.count
    if alert.is_summary:  # One member can hold thousands of series, and a summary can outlast its last member.
        count = count and max(count, alert.affected_count)
        notification = notification._replace(number=count or alert.affected_count or alert.most)
    notification = notification.led_by_failing_job()
    root = alert.root or next(iter(alert.worst), None)
    # A notice collects the slots of all contracts, and the one that opened it may have been settled since.
    slot = root.job if root and alert.cause == "NOT_JUDGED" else ""
    contract = contract_of_slot(slot) if is_placeholder_key(slot) else alert.contract
    failing_ms = (row.failing_ms or 0) if alert.end_reason in ("", "recovered") else 0
    return {
        "id": alert.id,
        "cause": alert.cause,
        "tenant": alert.tenant,
        "contract": contract,
        **({"series": alert.series} if alert.series else {}),
        **({"summary": True} if alert.is_summary else {}),
        "jobs": count,
        "opened": iso(alert.opened),
        "silence": row.silence,
        "worst": list(map(_job_row, alert.worst)),
        "title": title_of(notification),
        "root": root and _job_row(root),
        "error": notification.subject.error if notification.subject else "",
        "affected": list(alert.affected),
        "affected_count": alert.affected_count,
        "notified": sorted(
            name for name, told in alert.deliveries.items() if told.open and (told.how == "taken" or told.reminders)
        ),
        "closable": row.is_closable,
        "merged_into": alert.summary or alert.incident,
        **({} if alert.is_open else {"ended": iso(alert.ended), "why": alert.end_reason or "recovered"}),
        **({"failed_for": rounded_duration(failing_ms * 10**6)} if failing_ms > 0 else {}),
        **({"dismissal": alert.dismissal} if alert.dismissal and not alert.is_open else {}),
        **alert.shown_profile.fields,
        **(
            {"severity": notification.severity("warning")}
            if alert.cause == "NOT_JUDGED" and alert.profile.severity
            else {}
        ),
        **({"labels": alert.profile.labels} if alert.profile.tags else {}),
    }


def _job_row(job: BrokenJob) -> dict[str, Any]:
    return {
        "attempts": None,
        **job.fields,
        "since": iso(job.since),
        "error": job.error,
        "miss": next(iter(job.unmet), ""),
        **({"what_earlier": earlier} if (earlier := in_past_tense(job.what)) != job.what else {}),
        **({"wordings": msgspec.to_builtins(job.wordings)} if job.wordings else {}),
    }


def silence_row(ident: str, row: Silence, now_ms: int) -> dict[str, Any]:
    """Return a silence as a JSON document. `ends`, `every` and `lasts` are "" if they do not apply."""
    return {
        "id": ident,
        **{name: getattr(row, name) for name in ("tenant", "contract", "reason", "owner", "every", "zone")},
        **({"series": row.series} if row.series else {}),
        **({"alert": row.alert} if row.alert else {}),
        **({"series_owner": row.series_owner} if row.series_owner else {}),
        **({"labels": row.labels} if row.labels else {}),
        "begins": iso(row.begins),
        "ends": iso(row.ends) if row.ends else "",
        "lasts": format_duration(row.lasts * 10**6) if row.every else "",
        "is_on": row.until(now_ms) > 0,
    }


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
        if not own or any(not miss.end_reason or (miss.end_reason == "recovered" and not miss.series) for miss in own):
            return None
        last = max(own, key=lambda miss: miss.ended)
        if last.end_reason not in ("recovered", "repaired") or grouping.has_dismissed_series(own):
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
