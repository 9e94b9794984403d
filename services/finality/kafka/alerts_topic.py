"""Publishes system alerts to a compacted topic, with one key for each condition, and to the service's log.

A pager can be an ordinary consumer of that topic. A record with `open` true raises an alert, deduplicated by the
record's key, and any other record resolves it.

The service repeatedly passes all of its open alerts, and this module compares them with what it last published. An
alert that a broker did not accept is therefore sent again. One that an earlier process of the same replica left open is
resolved by the next process, once that has caught up.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from typing import Any

from finality.core.alerts import PASSING, Alert, PublishedAlert, decode_alert, encode_alert
from finality.core.errors import FinalityError
from finality.core.interfaces import Log
from finality.core.names import Names
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import read_to_end

_LAST_WORD_S = 1.0
_QUIET_PERIOD_S = 60.0


def read_alerts(settings: KafkaSettings, names: Names) -> dict[str, PublishedAlert]:
    """Return the latest record of every alert of a site, by key.

    Raises `DependencyError`, or `UsageError` if the topic is missing.
    """
    found: dict[str, PublishedAlert] = {}
    for record in read_to_end(settings, names.alerts, 0):
        told = decode_alert(record.value)
        if told is not None:
            found[told.alert.key] = told
    return found


class KafkaAlerts:
    """The Kafka implementation of `Alerts`, for one replica at one site."""

    def __init__(self, settings: KafkaSettings, names: Names, replica: str, log: Log) -> None:
        self._appender = KafkaAppender(settings, names.alerts)
        self._log = log
        self._said: dict[str, Alert] = {}  # the alerts that were published as open
        self._on_way: dict[int, tuple[Alert, bool]] = {}
        for key, told in read_alerts(settings, names).items():
            if told.open and told.alert.replica == replica:
                self._said[key] = told.alert

    def show(self, opened: Sequence[Alert], sure: Collection[int]) -> None:
        """Publish the alerts that are new or changed, and resolve those that have ended. See `Alerts.show`."""
        self._look_after_lost_ones()
        now = {alert.key: alert for alert in opened}
        for key, alert in now.items():
            known = self._said.get(key)
            values: dict[str, Any] = {"alert": alert.name, "cause": alert.cause, "partition": alert.partition}
            if alert.name not in ("RETENTION", "SITE_UNAVAILABLE"):
                self._log.begins("alert", alert.text, key, **values)
            elif known is None:  # It is about another reader or site. A logged condition would make this voter unready.
                self._log.event("alert", alert.text, "warning", state="began", **values)
            if known is None or (known.cause, known.index) != (alert.cause, alert.index):
                self._tell(alert, True)
                self._said[key] = alert
        for key, alert in list(self._said.items()):
            if key not in now and alert.partition in sure:
                self._tell(alert, False)
                line = (
                    f"system alert {alert.name} is resolved: {alert.site} partition {alert.partition}, {alert.replica}"
                )
                self._log.ends("alert", line, key, alert=alert.name, partition=alert.partition)
                del self._said[key]

    def close(self) -> None:
        """Resolve this replica's transient alerts and close the producer, because a replaced voter never restarts to do
        so.
        """
        for alert in self._said.values():
            if alert.name in PASSING:
                self._tell(alert, False)
        self._appender.flush(_LAST_WORD_S)
        self._appender.close()

    def _look_after_lost_ones(self) -> None:
        """Resend the alerts whose delivery failed.

        The producer may be unusable after an error, so a new one resends them together with those that were in flight.
        """
        lost: list[tuple[Alert, bool]] = []
        for report in self._appender.poll():
            told = self._on_way.pop(report.ticket)
            if report.error:
                lost.append(told)
        if not lost:
            return
        self._appender.reset()
        lost += self._on_way.values()
        self._on_way = {}
        for alert, is_open in lost:
            if is_open == (alert.key in self._said):
                self._tell(alert, is_open)

    def _tell(self, alert: Alert, is_open: bool) -> None:
        value = encode_alert(PublishedAlert(alert, str(time.time_ns()), is_open))
        try:
            self._on_way[self._appender.append(0, alert.key.encode(), value, ())] = (alert, is_open)
        except FinalityError as error:
            self._log.begins(
                "alerts_not_taken",
                f"cannot write to the topic of system alerts: {error}",
                quiet_period_s=_QUIET_PERIOD_S,
            )
