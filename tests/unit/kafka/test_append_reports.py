"""Each append has one report, also where all records share a callback, and also where the client dies."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.core.errors import Rejected, Retry
from finality.kafka.client import appender as module
from finality.kafka.client.appender import KafkaAppender, record_bytes
from finality.kafka.client.connection import ClientEvents, KafkaSettings

Callback = Callable[[KafkaError | None, Any], None]
TIMED_OUT = KafkaError(KafkaError._MSG_TIMED_OUT)


class Landed(NamedTuple):
    """As much of the client's message as a report needs."""

    where: int
    at: int

    def partition(self) -> int:
        return self.where

    def offset(self) -> int:
        return self.at


class Producer:
    """Keeps callbacks until the test calls them. dies: out of the next poll comes a fatal error."""

    def __init__(self) -> None:
        self.open: list[tuple[int, Callback]] = []
        self.dies = False
        self.is_full = False

    def produce(self, topic, value, key, partition, callback, on_delivery, timestamp, headers) -> None:
        if self.is_full:
            raise BufferError
        self.open.append((partition, callback))

    def poll(self, timeout: float) -> int:
        if self.dies:
            raise KafkaException(KafkaError(KafkaError._FATAL, "gap", True))
        return 0

    def answer(self, place: int, error: KafkaError | None = None, offset: int = -1) -> None:
        """Call the callback of the append at `place` among those that are open."""
        partition, call = self.open.pop(place)
        call(error, Landed(partition, offset))

    def purge(self, **_: bool) -> None: ...


@pytest.fixture
def producers(monkeypatch: pytest.MonkeyPatch) -> list[Producer]:
    made: list[Producer] = []

    def opened(*_: object) -> tuple[Producer, ClientEvents]:
        made.append(Producer())
        return made[-1], ClientEvents("t")

    monkeypatch.setattr(module, "open_producer", opened)
    return made


def appender(**options: Any) -> KafkaAppender:
    return KafkaAppender(KafkaSettings.of({"bootstrap.servers": "127.0.0.1:1"}), "t", **options)


def test_out_of_order_delivery_reports_match_their_tickets(producers: list[Producer]) -> None:
    one = appender()
    first, second, third = [one.append(0, None, b"x", ()) for _ in range(3)]
    producers[0].answer(2, TIMED_OUT)
    producers[0].answer(0, offset=7)
    producers[0].answer(0, offset=8)
    found = one.poll()
    assert [(row.ticket, row.offset, row.error) for row in found] == [
        (third, -1, "_MSG_TIMED_OUT"),
        (first, 7, ""),
        (second, 8, ""),
    ]


@pytest.mark.parametrize("options", [{"gapless": True}, {"far": True}])
def test_shared_callback_reports_each_partition_in_order(producers: list[Producer], options: Any) -> None:
    one = appender(**options)
    tickets = [one.append(number % 2, None, b"x", [("h", b"y")]) for number in range(6)]
    for place, offset in ((1, 0), (0, 0), (0, 1), (0, 1), (1, 2), (0, 2)):
        producers[0].answer(place, offset=offset)
    found = {row.ticket: (row.partition, row.offset) for row in one.poll()}
    assert found == {ticket: (number % 2, number // 2) for number, ticket in enumerate(tickets)}
    assert one.poll() == []


@pytest.mark.parametrize("options", [{}, {"gapless": True}, {"far": True}])
def test_fatal_error_fails_pending_appends_without_duplicate_reports(producers: list[Producer], options: Any) -> None:
    one = appender(**options)
    tickets = [one.append(0, None, b"x", ()) for _ in range(3)]
    producers[0].answer(0, offset=0)
    producers[0].dies = True
    assert [(row.ticket, row.error) for row in one.poll()] == [
        (tickets[0], ""),
        (tickets[1], "_FATAL"),
        (tickets[2], "_FATAL"),
    ]
    producers[0].answer(0, offset=1)  # said too late
    assert one.poll() == []
    one.reset()
    ticket = one.append(0, None, b"x", ())
    producers[0].answer(0, TIMED_OUT)
    producers[1].answer(0, offset=5)
    assert [(row.ticket, row.offset) for row in one.poll()] == [(ticket, 5)]


@pytest.mark.parametrize("options", [{}, {"gapless": True}])
def test_rejected_append_gets_no_delivery_report(producers: list[Producer], options: Any) -> None:
    one = appender(max_bytes=record_bytes(b"k", b"xx", [("h", b"y")]), **options)
    with pytest.raises(Rejected):
        one.append(0, b"k", b"xxx", [("h", b"y")])
    producers[0].is_full = True
    with pytest.raises(Retry):
        one.append(0, b"k", b"xx", [("h", b"y")])
    producers[0].is_full = False
    ticket = one.append(0, b"k", b"xx", [("h", b"y")])
    producers[0].answer(0, offset=0)
    assert [row.ticket for row in one.poll()] == [ticket]
