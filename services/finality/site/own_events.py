"""Events that Finality itself sends to a site, by the topic of its own format, as any program may."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from finality.core.errors import DependencyError
from finality.core.job_key import partition_of
from finality.core.records import ADMITTED
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.read_to_end import describe
from finality.site.changes.fold_switch import FoldSwitch
from finality.site.open_site import OpenSite
from finality.sources.own_events.older_form import older_record

__all__ = ["OwnEvents"]

_SOURCE = "canonical"
_PATIENCE_S = 10.0


class OwnEvents:
    """Connects when there is something to send. Leaves out the fields of fold version 3 until the site has switched."""

    def __init__(self, site: OpenSite) -> None:
        self._kafka = site.kafka
        self._topic = site.names.raw(_SOURCE)
        self._appender: KafkaAppender | None = None
        self._partitions = 0
        self._switch = FoldSwitch(site)
        self._headers = ((ADMITTED, b"own"),) if site.context.tenants else ()

    def send(self, events: Sequence[Mapping[str, Any]]) -> None:
        """Return when the brokers have all of them. Raises `DependencyError`: some may have arrived, so send all again,
        which changes nothing."""
        if not events:
            return
        if self._appender is None:
            _, self._partitions = describe(self._kafka, self._topic)
            self._appender = KafkaAppender(self._kafka, self._topic, message_timeout_s=_PATIENCE_S)
        for event in events:
            value = msgspec.json.encode(event)
            older = older_record(_SOURCE, value)
            sent = value if older == value or self._switch.is_done() else older
            if sent is not None:
                self._appender.append(partition_of(event["job"].encode(), self._partitions), None, sent, self._headers)
        unsent = self._appender.flush(_PATIENCE_S)
        errors = [report.error for report in self._appender.poll() if report.error]
        if unsent or errors:
            why = (*errors, "no response")[0]
            raise DependencyError(f"cannot write events to topic {self._topic} ({why}); retrying")

    def close(self) -> None:
        """Free the connection."""
        if self._appender is not None:
            self._appender.close()
        self._appender = None
