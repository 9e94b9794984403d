"""A control topic in memory, behind the real code that follows it and appends to it."""

from __future__ import annotations

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from finality.core.records import Headers, Record
from finality.kafka import control_cache, send_command
from finality.kafka.client.connection import KafkaSettings

KAFKA = KafkaSettings({"bootstrap.servers": "in-memory"})


class ControlInMemory:
    """`fetched` counts the records that were read, and `flushes` the round trips of writers.

    `before_append` runs once before the next record is appended, to simulate a concurrent writer.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.records: list[Record] = []
        self.start = self.fetched = self.flushes = 0
        self.before_append: Callable[[], object] | None = None
        monkeypatch.setattr(control_cache, "_snapshots", {})
        monkeypatch.setattr(control_cache, "read_to_end", self._read)
        monkeypatch.setattr(control_cache, "start_offsets", lambda *_: {0: self.start})
        monkeypatch.setattr(control_cache, "end_offsets", lambda *_: {0: len(self.records)})
        appender = SimpleNamespace(append=self.append, flush=self._flush, poll=list, close=lambda: None)
        monkeypatch.setattr(send_command, "KafkaAppender", lambda *_, **__: appender)

    def append(self, partition: int, key: bytes | None, value: bytes, headers: Headers) -> int:
        rival, self.before_append = self.before_append, None
        if rival is not None:
            rival()
        self.records.append(Record(partition, len(self.records), key, value, headers))
        return len(self.records)

    def _flush(self, timeout_s: float) -> int:
        self.flushes += 1
        return 0

    def _read(self, settings: Any, topic: str, partition: int, start: int, upto: int) -> list[Record]:
        self.fetched += len(self.records[start:upto])
        return self.records[start:upto]
