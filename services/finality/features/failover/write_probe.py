"""Shows whether a voter can write to its site's Kafka, and where that site's input log ends."""

from __future__ import annotations

import time
from collections.abc import Sequence

from finality.core.errors import FinalityError
from finality.core.interfaces import RecordReader
from finality.core.names import Names
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.settings import Context

_PROBE_S = 1.0
_TIMEOUT_S = 20.0
_FRESH_NS = 3 * 10**9


class WriteProbe:
    """Writes a record to the topic `processes` every second."""

    def __init__(self, site: str) -> None:
        self._site = site
        self._connected: Context | None = None
        self._appender: KafkaAppender | None = None
        self._due_s = 0.0

    def has_written(self, context: Context) -> bool:
        """Send a probe if one is due, and return whether one was acknowledged since the last call. Never blocks."""
        try:
            if self._appender is None or context is not self._connected:  # A reload may have changed the login.
                self.close()
                settings = KafkaSettings.of(context.site(self._site).kafka)
                topic = Names.of(context.namespace).processes
                self._appender = KafkaAppender(settings, topic, message_timeout_s=_TIMEOUT_S)
                self._connected = context
            reports = self._appender.poll()
            if any(report.error for report in reports):
                self._appender.reset()
            if time.monotonic() >= self._due_s:
                self._due_s = time.monotonic() + _PROBE_S
                self._appender.append(0, b"voter", b"{}", ())
        except FinalityError:
            return False
        return any(not report.error for report in reports)

    def close(self) -> None:
        """Release the connection."""
        if self._appender is not None:
            self._appender.close()
        self._appender = None


class InputEnds:
    """The end offsets that the process's voter has fetched for its own partitions. Any thread may read them."""

    def __init__(self) -> None:
        self._source: tuple[RecordReader, Sequence[int]] | None = None

    def follow(self, reader: RecordReader, partitions: Sequence[int]) -> None:
        """Use the input reader of a voter that has just been built."""
        self._source = (reader, partitions)

    def recent(self) -> dict[int, int]:
        """Return the end offsets of the last few seconds, by partition."""
        if (source := self._source) is None:
            return {}
        ends = {partition: source[0].end(partition) for partition in source[1]}
        since_ns = time.monotonic_ns() - _FRESH_NS
        return {partition: end.offset for partition, end in ends.items() if end and end.fetched_at >= since_ns}
