"""Alerts as records of a compacted topic, one key for each condition, and as lines in the service's own output.

A pager is a plain consumer of that topic: `open` true raises (the record's key is what it deduplicates by), else it is
over.

The service says what is open, again and again; here it is compared with what the topic was told last. So an alert that
a broker did not take is told again, and one that an earlier process of the same replica left open is closed by the next
process, as soon as that one knows better.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Sequence

from finality.core.alerts import PASSING, Alert, Told, decode_alert, encode_alert
from finality.core.errors import FinalityError
from finality.core.interfaces import Log, log_of
from finality.core.names import Names
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import read_to_end

__all__ = ["KafkaAlerts", "read_alerts"]

_LAST_WORD_S = 1.0
_CALM_S = 60.0


def read_alerts(settings: KafkaSettings, names: Names) -> dict[str, Told]:
    """The latest word on every alert of a site, by key. Raises `DependencyError`, `UsageError` (no such topic)."""
    found: dict[str, Told] = {}
    for record in read_to_end(settings, names.alerts, 0):
        told = decode_alert(record.value)
        if told is not None:
            found[told.alert.key] = told
    return found


class KafkaAlerts:
    """An `Alerts` for one replica at one site."""

    def __init__(self, settings: KafkaSettings, names: Names, replica: str, log: Log | Callable[[str], None]) -> None:
        self._appender = KafkaAppender(settings, names.alerts)
        self._log = log_of(log)
        self._said: dict[str, Alert] = {}  # what the topic was told to be open
        self._on_way: dict[int, tuple[Alert, bool]] = {}
        for key, told in read_alerts(settings, names).items():
            if told.open and told.alert.replica == replica:
                self._said[key] = told.alert

    def show(self, opened: Sequence[Alert], sure: Collection[int]) -> None:
        """See `Alerts.show`."""
        self._look_after_lost_ones()
        now = {alert.key: alert for alert in opened}
        for key, alert in now.items():
            self._log.begins("alert", alert.text, key, alert=alert.name, cause=alert.cause, partition=alert.partition)
            known = self._said.get(key)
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
        """See `Alerts.close`. A voter that was replaced has no next process to end what it told."""
        for alert in self._said.values():
            if alert.name in PASSING:
                self._tell(alert, False)
        self._appender.flush(_LAST_WORD_S)
        self._appender.close()

    def _look_after_lost_ones(self) -> None:
        """Tell again what no broker took. After an error the producer may be beyond use, so a fresh one does it, and
        repeats what was on its way."""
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
        value = encode_alert(Told(alert, str(time.time_ns()), is_open))
        try:
            self._on_way[self._appender.append(0, alert.key.encode(), value, ())] = (alert, is_open)
        except FinalityError as error:
            self._log.begins("alerts_not_taken", f"cannot write to the topic of system alerts: {error}", calm_s=_CALM_S)
