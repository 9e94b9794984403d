"""The reader of the source topics waits for one record, not for a full batch, and loses none that it has taken."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.core.errors import FinalityError
from finality.core.interfaces import SourcePartition
from finality.kafka.client import group_reader as module
from finality.kafka.client.connection import ClientEvents, KafkaSettings
from finality.kafka.client.group_reader import KafkaGroupReader

PLACE = SourcePartition("raw.a", "id", 0)


class Message:
    """As much of the client's message as is read here."""

    def __init__(self, offset: int) -> None:
        self._offset = offset

    def offset(self) -> int:
        return self._offset

    def topic(self) -> str:
        return "raw.a"

    def partition(self) -> int:
        return 0

    def timestamp(self) -> tuple[int, int]:
        return 1, 5

    def error(self) -> None: ...
    def headers(self) -> None: ...
    def key(self) -> None: ...
    def value(self) -> bytes:
        return b"{}"

    def leader_epoch(self) -> int:
        return 0


class Consumer:
    """Answers each call with the next of `answers`, and notes what was asked for."""

    def __init__(self, *answers: Callable[[], list[Message]]) -> None:
        self.answers = list(answers)
        self.asked: list[tuple[int, float]] = []

    def subscribe(self, topics: list[str], **callbacks: Any) -> None: ...
    def memberid(self) -> str:
        return "member"

    def get_watermark_offsets(self, place: object, cached: bool) -> tuple[int, int]:
        return -1001, -1001  # The client has not learned them yet.

    def consume(self, limit: int, timeout: float) -> list[Message]:
        self.asked.append((limit, timeout))
        return self.answers.pop(0)() if self.answers else []


@pytest.fixture
def reader(monkeypatch):
    """No client is made: nothing is connected to."""
    monkeypatch.setattr(module, "open_consumer", lambda *given: (Consumer(), ClientEvents("test")))
    made = KafkaGroupReader(KafkaSettings({"bootstrap.servers": "nowhere"}), "g", "raw.", ())
    made._held["raw.a", 0] = PLACE
    return made


def offsets(reader: KafkaGroupReader) -> list[int]:
    return [raw.record.offset for raw in reader.poll(100, 0.1)]


def test_the_first_record_ends_the_wait(reader):
    reader._client = consumer = Consumer(lambda: [Message(7)], lambda: [Message(8)])
    assert offsets(reader) == [7, 8]
    (first, wait), (rest, moment) = consumer.asked
    assert first == 1
    assert wait == 0.1
    assert rest == 99
    assert moment < wait / 2


def test_error_after_a_record_is_raised_on_the_next_poll(reader):
    def fail() -> list[Message]:
        raise KafkaException(KafkaError(KafkaError._ALL_BROKERS_DOWN))

    reader._client = Consumer(lambda: [Message(7)], fail)
    assert offsets(reader) == [7]
    with pytest.raises(FinalityError):
        reader.poll(100, 0.1)
    assert offsets(reader) == []


def test_record_fetched_before_reassignment_is_discarded(reader):
    def assign_again() -> list[Message]:
        reader._opened.append((PLACE, 5))
        return [Message(5)]

    reader._client = Consumer(lambda: [Message(7)], assign_again)
    assert offsets(reader) == [5]
