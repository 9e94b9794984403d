"""Turns persistent problems into system alerts, and delivers them independently of the job alert outbox.

The alerts are copied to the notes topic, so that another monitor can continue with them. Delivery never waits for that
copy, because it must work while Kafka is down.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from finality.core.errors import UsageError
from finality.core.heartbeat_probe import SYSTEM_TENANT
from finality.core.interfaces import Clock
from finality.core.note_collections import Collection, Expiry
from finality.core.notes import Notes
from finality.features.alerts.alert_state import StoredAlert
from finality.features.alerts.http_post import receiver_route
from finality.features.alerts.last_resort import system_recipients
from finality.features.alerts.outbox.conditions import (
    add_job,
    end_if_due,
    keep_only,
)
from finality.features.alerts.problem import Problem
from finality.features.alerts.rate_limited_sender import Senders
from finality.features.alerts.receiver_delivery import GIVEN_UP_MS, ReceiverDelivery, ReceiverHealth
from finality.features.alerts.receivers.factory import kind_of
from finality.features.alerts.unanswered import UnansweredMessages
from finality.features.self_monitoring.problem_grouping import MonitorProblem
from finality.options import AlertOptions
from finality.runtime.service_log import SERVICE_LOG, ServiceLog

_CAUSE: Final = "SYSTEM"
_CLEAR_MS = 60_000  # An alert ends when its problem has been absent for this long.
_FLAPPING_MS = 600_000  # One that returns within this time then needs as long to end.

SYSTEM_ALERTS = Collection(
    "system-alert",
    StoredAlert,
    key="SITE/GROUP",
    about="A system alert, and what each receiver was sent",
    expiry=Expiry(
        "While it is open, then for 3 days", lambda row, _: 0 if row.is_open else (row.ended + GIVEN_UP_MS) * 10**6
    ),
)


class Notifier:
    """Opens, ends and delivers the system alerts. It exists only in the monitor that is chosen to send them.

    `current` has the problem behind each open alert, by group.
    """

    def __init__(self, site: str, options: AlertOptions, notes: Notes, clock: Clock, senders: Senders) -> None:
        self._senders = senders
        self.options = options
        self.current: dict[str, MonitorProblem] = {}
        self._site = site
        self._notes = notes
        self._clock = clock
        self._alerts: dict[str, StoredAlert] = {}
        self._first_seen: dict[str, int] = {}
        self._last_seen: dict[str, int] = {}
        self._deliveries: list[ReceiverDelivery] | None = None
        # A failing receiver must not make the API unready, so its state goes to a separate log.
        self._log = ServiceLog(SERVICE_LOG.write)

    def update(self, findings: Mapping[str, MonitorProblem], is_complete: bool) -> None:
        """Open and end system alerts to match the current problems.

        If `is_complete` is false, some checks could not run, so an absent problem does not end its alert.
        """
        now = self._clock.wall_ns() // 10**6
        elapsed = self._clock.monotonic_ns() // 10**6
        self._first_seen = {group: self._first_seen.get(group, elapsed) for group in findings}
        self.current = {}
        self._load()
        for group, finding in findings.items():
            alert = self._alerts.get(group) or StoredAlert(SYSTEM_TENANT, f"{self._site}/{group}", _CAUSE)
            lasted = elapsed - self._first_seen[group]
            if alert.is_open or lasted >= finding.wait_s * 1_000:
                self._alerts[group] = alert
                self.current[group] = finding
                text = f"Finality at {self._site}: {finding.text}"
                since = (now - lasted) * 10**6
                problem = Problem(_CAUSE, alert.tenant, alert.contract, finding.name, {}, {}, since, text=text)
                if not alert.count and add_job(alert, problem, now, _FLAPPING_MS):
                    self._save(group)
        for group, alert in self._alerts.items():
            if group in findings or not is_complete or group not in self._last_seen:
                self._last_seen[group] = elapsed
            elif alert.is_open and elapsed - self._last_seen[group] >= _CLEAR_MS:
                has_cleared = keep_only(alert, (), now)
                if end_if_due(alert, now, _FLAPPING_MS) or has_cleared:
                    self._save(group)

    def deliver(self) -> None:
        """Send the system alert notifications that are due, without waiting for any receiver."""
        if self._deliveries is None and self._alerts:
            self._deliveries = self._connect()
        for delivery in self._deliveries or ():
            delivery.channel.share_disabled_state(self._notes, self._clock.wall_ns())
            for group in delivery.step(self._alerts_for(delivery), self._clock.wall_ns() // 10**6, ()):
                self._save(group)

    def has_reached_anyone(self, group: str) -> bool:
        """Whether a receiver has accepted this open alert."""
        return any(told.open and told.how == "taken" for told in self._alerts[group].deliveries.values())

    def receivers(self) -> list[ReceiverHealth]:
        """Return the health of the receivers that have something to deliver.

        The others get no further requests, so an old fault of theirs would never clear.
        """
        return [
            delivery.health._replace(is_disabled=delivery.is_gone)
            for delivery in self._deliveries or ()
            if delivery.is_gone or any(not group.startswith("receiver") for group in self.current)
        ]

    def close(self) -> None:
        """Record the responses that have arrived, and end the sending threads."""
        for delivery in self._deliveries or ():
            for group in delivery.take(self._alerts, self._clock.wall_ns() // 10**6):
                self._save(group)
            delivery.close()

    def _alerts_for(self, delivery: ReceiverDelivery) -> dict[str, StoredAlert]:
        """Return the alerts for a receiver, except that of its own outage, which could only arrive after it is over."""
        return {group: row for group, row in self._alerts.items() if group != f"receiver/{delivery.name}"}

    def _connect(self) -> list[ReceiverDelivery]:
        deliveries = []
        options = self.options
        for name, channel in system_recipients(options.receivers).items():
            row = options.receivers[name]
            try:
                kind = kind_of(name, row, channel)
                route = receiver_route(options)
                delivery = ReceiverDelivery(
                    name,
                    replace(row, causes=(_CAUSE,), allow={}),  # A last resort would not match otherwise.
                    kind,
                    options.link,
                    self._log,
                    self._clock,
                    channel=self._senders.channel(name, row, kind, route, self._clock),
                    unanswered=UnansweredMessages(name, self._notes),
                    zone=options.zone,
                )
                deliveries.append(delivery)
            except UsageError as error:  # An API of its own may lack the validator's key files.
                SERVICE_LOG.event("monitor_failing", f"this process cannot send system alerts: {error}", "error")
        return deliveries

    def _load(self) -> None:
        """Reload the site's system alerts from the notes topic.

        Every change is saved at once, so the stored alerts differ only if another monitor was sending for a while.
        """
        stored = SYSTEM_ALERTS.all(self._notes, self._clock.wall_ns()).items()
        self._alerts = {key.partition("/")[2]: row.copy() for key, row in stored if key.startswith(f"{self._site}/")}
        self._last_seen = {group: at for group, at in self._last_seen.items() if group in self._alerts}

    def _save(self, group: str) -> None:
        SYSTEM_ALERTS.put(self._notes, f"{self._site}/{group}", self._alerts[group], self._clock.wall_ns())
