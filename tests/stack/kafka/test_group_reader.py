"""The group reader on a real broker: sessions, resume offsets, and an assignment whose offsets could not be had."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import Any
from unittest.mock import Mock

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from finality.core.errors import Disposition, FinalityError, IntegrityFault, Retry
from finality.core.interfaces import RawRecord, SourcePartition
from finality.kafka.client.group_reader import KafkaGroupReader, progress_of
from finality.lab.stack import Stack
from support.servers.kafka_case import TIMEOUT_S, KafkaCase
from support.waiting import until


class _Reader:
    """A reader and everything that it has handed out."""

    def __init__(
        self,
        kafka: KafkaCase,
        topic: str,
        group: str = "group",
        stood: Callable[[str, int], int | None] = lambda topic_id, partition: None,
    ) -> None:
        self.reader = KafkaGroupReader(kafka.settings, f"{topic}.{group}", "", [topic], stood=stood)
        self.records: list[RawRecord] = []
        self.opened: list[tuple[SourcePartition, int]] = []
        self.errors: list[FinalityError] = []

    def poll(self) -> None:
        try:
            self.records += self.reader.poll(100, 0.1)
        except FinalityError as error:
            if error.disposition is not Disposition.RETRY:
                raise
            self.errors.append(error)
        closed = self.reader.closed()
        self.opened = [row for row in self.opened if row[0] not in closed] + self.reader.opened()

    def take(self, count: int) -> list[bytes | None]:
        def came() -> bool:
            self.poll()
            return len(self.records) >= count

        until(came, f"{count} records")
        return [raw.record.value for raw in self.records]


def test_a_session_opens_where_the_last_one_committed(kafka: KafkaCase) -> None:
    topic = kafka.topic(1)
    kafka.fill(topic, [b"a", b"b", b"c"])
    first = _Reader(kafka, topic)
    assert first.take(3) == [b"a", b"b", b"c"]
    assert [base for _, base in first.opened] == [0]
    first.reader.commit([(first.opened[0][0], 2)])
    first.reader.close()
    second = _Reader(kafka, topic)
    assert second.take(1) == [b"c"]
    assert [base for _, base in second.opened] == [2]
    second.reader.close()


def test_an_assignment_without_its_offsets_is_tried_again(kafka: KafkaCase, monkeypatch: pytest.MonkeyPatch) -> None:
    """A coordinator that is away for a moment must not leave the reader waiting for ever, nor reading from nowhere."""
    topic = kafka.topic(1)
    kafka.fill(topic, [b"a", b"b", b"c"])
    first = _Reader(kafka, topic)
    assert first.take(3) == [b"a", b"b", b"c"]
    first.reader.commit([(first.opened[0][0], 1)])
    first.reader.close()
    honest = KafkaGroupReader._starts
    calls: list[Any] = []

    def fails_twice(
        reader: KafkaGroupReader, consumer: Consumer, partitions: list[TopicPartition]
    ) -> list[TopicPartition]:
        if partitions:
            calls.append(partitions)
            if len(calls) <= 2:
                raise KafkaException(KafkaError(KafkaError._TIMED_OUT))
        return honest(reader, consumer, partitions)

    monkeypatch.setattr(KafkaGroupReader, "_starts", fails_twice)
    second = _Reader(kafka, topic)
    assert second.take(2) == [b"b", b"c"]
    assert [base for _, base in second.opened] == [1]
    assert len(second.errors) == 2
    second.reader.close()


def test_the_lag_is_reported_while_another_thread_polls(kafka: KafkaCase) -> None:
    """The client runs one call at a time and keeps no queue, so a call from the metrics thread could wait for ever."""
    topic = kafka.topic(1)
    kafka.fill(topic, [b"a", b"b", b"c"])
    one = _Reader(kafka, topic)
    until(lambda: one.reader.poll(1, 0.1), "the first record")
    assert list(one.reader.unread().values()) == [2]
    consumer = one.reader._consumer
    is_inside = Event()
    may_return = Event()

    def consume(*_):
        is_inside.set()
        may_return.wait(TIMEOUT_S)
        return []

    one.reader._client = busy = Mock(wraps=consumer, consume=consume)
    with ThreadPoolExecutor(1) as pool:
        polled = pool.submit(one.reader.poll, 1, 0.1)
        assert is_inside.wait(TIMEOUT_S)
        busy.reset_mock()
        lag = one.reader.unread()
        calls = list(busy.mock_calls)
        may_return.set()
    assert (list(lag.values()), calls, polled.result()) == ([2], [], [])
    one.reader.close()


def test_expired_resume_offset_raises_retention_overtook(kafka: KafkaCase) -> None:
    topic = kafka.topic(1)
    kafka.fill(topic, [b"a", b"b", b"c"])
    first = _Reader(kafka, topic)
    first.take(3)
    first.reader.commit([(first.opened[0][0], 1)])
    first.reader.close()
    kafka.cut(topic, 0, 2)
    second = _Reader(kafka, topic)
    with pytest.raises(IntegrityFault, match="RETENTION_OVERTOOK"):
        second.take(1)
    with pytest.raises(IntegrityFault, match="RETENTION_OVERTOOK"):
        second.reader.poll(1, 0)
    second.reader.close()


@pytest.mark.parametrize("reports", [1, 5])
def test_records_of_an_undecodable_batch_are_returned_as_unreadable(kafka: KafkaCase, reports, monkeypatch) -> None:
    """Two records that fill 120 MB, from a few kilobytes: without a rule they would hold up their partition.

    The client fetches such a batch again and again, so one poll can hold any number of reports of it.
    """
    consume = KafkaGroupReader._consume

    def with_repeats(*arguments):
        return [message for message in consume(*arguments) for _ in range(reports if message.error() else 1)]

    monkeypatch.setattr(KafkaGroupReader, "_consume", with_repeats)
    topic = kafka.topic(1)
    kafka.fill(topic, [b"before"])
    packer = Producer(
        {
            **kafka.settings.options,
            "batch.size": 500_000_000,
            "compression.type": "zstd",
            "linger.ms": 60_000,  # both in one batch; a flush does not wait for it
            "message.max.bytes": 500_000_000,
        }
    )
    for _ in range(2):
        packer.produce(topic, bytes(60_000_000), partition=0)
    assert packer.flush(TIMEOUT_S) == 0
    kafka.fill(topic, [b"after"])
    one = _Reader(kafka, topic)
    assert one.take(4) == [b"before", None, None, b"after"]
    assert [(raw.record.offset, raw.is_unreadable) for raw in one.records] == [
        (0, False),
        (1, True),
        (2, True),
        (3, False),
    ]
    one.reader.close()
    kafka.delete(topic)


def test_damaged_record_raises_log_damaged_and_is_never_skipped(kafka: KafkaCase, stack1: Stack) -> None:
    topic = kafka.topic(1)
    for value in (b"one", b"two", b"six"):
        kafka.fill(topic, [value])
    segment = next((stack1.brokers()[0].data / f"{topic}-0").glob("*.log"))
    with segment.open("r+b") as file:
        content = file.read()
        file.seek(content.index(b"two"))
        file.write(b"tow")
    one = _Reader(kafka, topic)
    with pytest.raises(IntegrityFault, match="LOG_DAMAGED"):
        one.take(3)
    assert b"six" not in [raw.record.value for raw in one.records]
    one.reader.close()
    kafka.delete(topic)


def test_without_an_offset_only_records_that_were_never_read_are_a_fault(kafka: KafkaCase) -> None:
    """A group that never read begins where the topic does; one whose offsets the brokers forgot knows better."""
    topic = kafka.topic(1)
    kafka.fill(topic, [b"a", b"b"])
    kafka.cut(topic, 0, 1)
    for stood, name in ((None, "new"), (1, "away"), (2, "ahead")):
        one = _Reader(kafka, topic, name, lambda topic_id, partition, stood=stood: stood)
        assert one.take(1) == [b"b"]
        one.reader.close()
    one = _Reader(kafka, topic, "behind", lambda topic_id, partition: 0)
    with pytest.raises(IntegrityFault, match="starts at 1, but ingest was at 0"):
        one.take(1)
    one.reader.close()


def test_a_quiet_transactional_topic_is_read_to_its_end(kafka):
    topic = kafka.topic(1)
    producer = Producer({**kafka.settings.options, "transactional.id": topic})
    producer.init_transactions(TIMEOUT_S)
    for value, end in ((b"kept", producer.commit_transaction), (b"aborted", producer.abort_transaction)):
        producer.begin_transaction()
        producer.produce(topic, value, partition=0)
        producer.flush(TIMEOUT_S)
        end(TIMEOUT_S)
    one = _Reader(kafka, topic)

    def committed():
        one.poll()
        return progress_of(kafka.settings, f"{topic}.group", topic, 0).committed

    assert one.take(1) == [b"kept"]
    assert [committed() for _ in range(3)] == [0, 0, 0], "the record has not been acknowledged"
    one.reader.commit([(one.opened[0][0], 1)])
    until(lambda: committed() == 4, "an offset after both markers")
    one.reader.close()


def test_no_call_blocks_while_the_coordinator_is_frozen(kafka, stack1):
    topic = kafka.topic(1)
    kafka.fill(topic, [b"a", b"b"])
    first = _Reader(kafka, topic)
    first.take(2)
    place = first.opened[0][0]
    (broker,) = stack1.brokers()
    broker.pause()
    try:
        for call in (lambda: first.reader.commit([(place, 1)]), lambda: first.reader.poll(1, 0)):
            with pytest.raises(Retry, match="no answer from the coordinator"):
                call()
        assert not any(first.reader.unread().values())
    finally:
        broker.resume()
    kafka.fill(topic, [b"c"])
    until(lambda: b"c" in [raw.record.value for raw in first.records], "the next record", first.poll)
    first.reader.close()
