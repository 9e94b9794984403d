"""Writes a collector's records to the raw topic of its source.

Ingest takes a job's tenant and instance from the source's settings. A collector with another tenant or instance
therefore applies the source itself, with the same redaction rules, and writes the events to the canonical topic.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from finality.core.errors import Rejected
from finality.core.event import encode_event
from finality.core.log.control_topic import ControlLog
from finality.features.collectors.systems.base import RawRecord
from finality.kafka.client.appender import DEFAULT_MAX_BYTES, record_bytes
from finality.kafka.event_writer import EventWriter
from finality.options import CollectorOptions, SourceOptions
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context
from finality.settings.scrubbing import secrets_of
from finality.site.audit.control_tail import ControlTail
from finality.site.open_site import OpenSite
from finality.sources.applied_contracts import AppliedContracts
from finality.sources.base import SourceSettings
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.legacy_series_names import Dependants
from finality.sources.registry import build

_TIMEOUT_S = 15.0
_CONTRACTS_FRESH_S = 1.0


class Routing:
    """Chooses the topic and format of a collector's records.

    `source` is the last part of the topic's name. `dependants` returns the applied contracts.
    """

    def __init__(
        self, context: Context, options: CollectorOptions, dependants: Callable[[], Dependants] | None = None
    ) -> None:
        shared = context.sources.get(options.kind, SourceOptions())
        own = SourceSettings(options.tenant or shared.tenant, options.instance or shared.instance, shared.zone)
        self.is_raw = (own.tenant, own.instance) == (shared.tenant, shared.instance)
        self.source = options.kind if self.is_raw else "canonical"
        mapper = build({options.kind: own})[options.kind]
        rules = RuleSettings(context.redact, context.sources, secrets_of(context), None if self.is_raw else dependants)
        self._mapper = with_rules(mapper, rules)

    def route(self, record: RawRecord) -> list[tuple[bytes, RawRecord]]:
        """Return the records to write, each with its partition key. Raises `Rejected` if nothing can be written."""
        try:
            events = self._mapper.map(record.value, record.headers).events
        except Rejected:
            if not self.is_raw:
                raise
            return [(record.value[:64], record)]  # Ingest keeps it as a dead letter.
        if self.is_raw:
            return [(event.job.encode(), record) for event in events[:1]]
        return [(event.job.encode(), RawRecord(encode_event(event))) for event in events]


class KafkaOutlet:
    """An `Outlet` to Kafka. `written` counts acknowledged records, and `dropped` those that could not be written."""

    def __init__(self, site: OpenSite, name: str, options: CollectorOptions) -> None:
        self.written = self.dropped = 0
        self._name = name
        self._site = site
        self._control = ControlTail()
        self._control_due = 0.0
        self._routing = Routing(site.context, options, AppliedContracts(self._control_log))
        self._writer = EventWriter.to_kafka(site.kafka, site.names.raw(self._routing.source), _TIMEOUT_S)

    def write(self, record: RawRecord) -> None:
        """Queue a record for Kafka. One that is invalid or too large is dropped and logged."""
        try:
            for key, (value, headers) in self._routing.route(record):
                if record_bytes(None, value, headers) > DEFAULT_MAX_BYTES:
                    raise Rejected("TOO_LARGE", f"the record of {key.decode(errors='replace')} exceeds 1 MiB")
                self._writer.write(key, value, headers)
        except Rejected as error:
            self.dropped += 1
            SERVICE_LOG.event("record_dropped", f"collector {self._name} dropped a record: {error}", "warning")

    def _control_log(self) -> ControlLog:
        if time.monotonic() >= self._control_due:
            self._control.read(self._site)
            self._control_due = time.monotonic() + _CONTRACTS_FRESH_S
        return self._control.log

    def flush(self) -> None:
        """Wait until Kafka has acknowledged all queued records. Raises `DependencyError`."""
        self._writer.flush()
        self.written = self._writer.written

    def close(self) -> None:
        """Release the connection."""
        self._writer.close()
