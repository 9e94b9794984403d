"""The appender on a real broker: reports, limits, and how it is thrown away."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.core.errors import DependencyError, Rejected, Retry
from finality.core.interfaces import Delivery
from finality.kafka.client.appender import KafkaAppender, record_bytes
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets, last_records, read_to_end
from support.servers.kafka_case import TIMEOUT_S, KafkaCase
from support.waiting import until


@pytest.fixture(autouse=True)
def _lean(kafka: KafkaCase) -> Iterator[None]:
    """No case leaves its topics to the next one."""
    yield
    kafka.clean()


def reports(appender: KafkaAppender, count: int) -> list[Delivery]:
    """The next `count` reports."""
    found: list[Delivery] = []

    def all_in() -> bool:
        found.extend(appender.poll())
        return len(found) >= count

    until(all_in, f"{count} reports")
    return found


def test_each_append_is_reported_once_with_partition_and_offset(kafka: KafkaCase) -> None:
    topic = kafka.topic(partitions=3)
    appender = kafka.appender(topic)
    tickets = {appender.append(n % 3, b"k", b"%d" % n, [("h", b"x")]): n for n in range(300)}
    found = reports(appender, 300)
    assert len({report.ticket for report in found}) == 300
    assert {report.error for report in found} == {""}
    for report in found:
        number = tickets[report.ticket]
        assert report.partition == number % 3
        assert report.offset == number // 3
    for partition in range(3):
        values = [record.value for record in read_to_end(kafka.settings, topic, partition)]
        assert values == [b"%d" % n for n in range(partition, 300, 3)]
    assert appender.poll() == []
    appender.close()


def test_append_can_keep_the_original_timestamp(kafka: KafkaCase) -> None:
    topic = kafka.topic()
    appender = kafka.appender(topic)
    appender.append(0, None, b"x", [], timestamp=1_000_000_000_000)
    assert appender.flush(TIMEOUT_S) == 0
    assert [record.timestamp for record in read_to_end(kafka.settings, topic, 0)] == [1_000_000_000_000]
    appender.close()


def test_broker_accepts_the_largest_record_that_the_appender_allows(kafka: KafkaCase) -> None:
    limit = 20_000
    topic = kafka.topic(max_message_bytes=str(limit))
    appender = kafka.appender(topic, max_bytes=limit)
    headers = [(f"header-{n}", os.urandom(50)) for n in range(20)]
    key = os.urandom(100)
    value = os.urandom(limit - record_bytes(key, None, headers))
    appender.append(0, key, value, headers)
    with pytest.raises(Rejected) as refused:
        appender.append(0, key, value + b"x", headers)
    assert refused.value.code == "TOO_LARGE"
    assert [report.error for report in reports(appender, 1)] == [""]
    assert end_offsets(kafka.settings, topic) == {0: 1}
    appender.close()


def test_broker_rejection_gives_a_delivery_error(kafka: KafkaCase) -> None:
    topic = kafka.topic(max_message_bytes="5000")
    appender = kafka.appender(topic)
    appender.append(0, None, os.urandom(9_000), [])
    assert [report.error for report in reports(appender, 1)] == ["MSG_SIZE_TOO_LARGE"]
    appender.close()


@pytest.mark.parametrize("count", [1, 2, 100])
def test_fatal_error_fails_every_pending_append(kafka: KafkaCase, count: int) -> None:
    """A hole is fatal for a gapless producer, and the client raises that in the middle of the reports."""
    appender = kafka.appender(kafka.topic(2, max_message_bytes="100"), gapless=True, linger_ms=50)
    tickets = [appender.append(number % 2, None, os.urandom(300), ()) for number in range(count)]
    until(lambda: appender.flush(1) == 0, "the end of the producer")
    found = appender.poll()
    assert sorted(report.ticket for report in found) == tickets
    assert all(report.error for report in found)
    until(lambda: appender.flush(1) == 0, "whatever else the client has to say")
    assert appender.poll() == []


def test_full_queue_raises_retry() -> None:
    appender = KafkaAppender(KafkaSettings.of({"bootstrap.servers": "127.0.0.1:1"}), "t", message_timeout_s=600)

    def fill() -> None:
        for _ in range(200_000):
            appender.append(0, None, b"x", [])

    with pytest.raises(Retry):
        fill()
    appender.close()


def test_frozen_broker_gives_delivery_errors_and_reset_recovers(kafka: KafkaCase, broker_pid: int) -> None:
    topic = kafka.topic()
    kafka.fill(topic, [b"first"])
    appender = kafka.appender(topic, message_timeout_s=2)

    def appended(value: bytes) -> bool:
        appender.reset()
        appender.append(0, None, value, [])
        return [report.error for report in reports(appender, 1)] == [""]

    until(lambda: appended(b"second"), "an append")
    with kafka.suspended(broker_pid):
        for number in range(50):
            appender.append(0, None, b"%d" % number, [])
        found = reports(appender, 50)
    assert len(found) == 50
    assert found[-1].error == "_MSG_TIMED_OUT"
    assert {report.error for report in found} <= {"", "_MSG_TIMED_OUT"}
    until(lambda: appended(b"last"), "an append by a fresh producer")
    assert [record.value for record in last_records(kafka.settings, topic, 0, 1)] == [b"last"]
    appender.close()


def test_reset_drops_what_is_in_flight_without_waiting(kafka: KafkaCase, broker_pid: int) -> None:
    topic = kafka.topic()
    kafka.fill(topic, [b"first"])
    appender = kafka.appender(topic)
    appender.append(0, None, b"second", [])
    assert [report.error for report in reports(appender, 1)] == [""]
    with kafka.suspended(broker_pid):
        old = [appender.append(0, None, b"old %d" % n * 100, []) for n in range(2_000)]
        assert appender.flush(0.2) > 0
        began = time.monotonic()
        appender.reset()
        assert time.monotonic() - began < 5  # the appends have a minute, and the broker says nothing
        new = appender.append(0, None, b"new", [])
        assert appender.flush(0) > 0
    found = reports(appender, 1)
    assert [(report.ticket, report.error) for report in found] == [(new, "")]
    assert new not in old
    assert appender.poll() == []
    values = [record.value for record in read_to_end(kafka.settings, topic, 0)]
    assert values.count(b"new") == 1
    appender.close()
    appender.close()


def test_gapless_appender_skips_nothing_across_a_broker_freeze(kafka: KafkaCase, broker_pid: int) -> None:
    topic = kafka.topic()
    kafka.fill(topic, [b"first"])
    appender = kafka.appender(topic, gapless=True, message_timeout_s=1, linger_ms=5)
    with kafka.suspended(broker_pid):
        for number in range(1_000):
            appender.append(0, None, b"%d" % number, [])
        assert appender.flush(2) > 0
    assert {report.error for report in reports(appender, 1_000)} == {""}
    values = [record.value for record in read_to_end(kafka.settings, topic, 0)]
    assert values == [b"first", *(b"%d" % number for number in range(1_000))]
    appender.close()


def test_unreachable_broker_gives_a_delivery_error_not_an_exception() -> None:
    appender = KafkaAppender(KafkaSettings.of({"bootstrap.servers": "127.0.0.1:1"}), "t", message_timeout_s=1)
    appender.append(0, None, b"x", [])
    assert [report.error for report in reports(appender, 1)] == ["_MSG_TIMED_OUT"]
    appender.close()


class Dead:
    """A producer that met a fatal error, as the client shows it."""

    def produce(self, *_: object, **__: object) -> None:
        """Refuses."""
        raise KafkaException(KafkaError(KafkaError._FATAL, "gap", True))

    def poll(self, _: float) -> int:
        """Nothing comes."""
        return 0

    def purge(self, **_: object) -> None:
        """Nothing is there."""


def test_dead_producer_gives_delivery_errors_until_it_is_reset(kafka: KafkaCase) -> None:
    topic = kafka.topic()
    appender = kafka.appender(topic)
    appender._producer = Dead()  # type: ignore[assignment]
    first = appender.append(0, None, b"x", [])
    second = appender.append(0, None, b"x", [])
    assert appender.poll() == [Delivery(first, 0, -1, "_FATAL"), Delivery(second, 0, -1, "_FATAL")]
    appender.reset()
    third = appender.append(0, None, b"x", [])
    assert reports(appender, 1) == [Delivery(third, 0, 0, "")]
    appender.close()


def test_end_offsets_times_out_on_an_unreachable_broker() -> None:
    began = time.monotonic()
    with pytest.raises(DependencyError):
        end_offsets(KafkaSettings.of({"bootstrap.servers": "127.0.0.1:1"}), "t", (0,), timeout_s=1)
    assert time.monotonic() - began < 30
