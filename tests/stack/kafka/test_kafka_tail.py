"""Reading once to the end on a real broker: what counts as the end, whoever wrote there."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from confluent_kafka import Producer

from finality.core.errors import UsageError
from finality.kafka.client.read_to_end import (
    describe,
    end_offsets,
    first_record,
    last_records,
    read_to_end,
    start_offsets,
)
from support.servers.kafka_case import TIMEOUT_S, KafkaCase
from support.waiting import until


@pytest.fixture(autouse=True)
def _lean(kafka: KafkaCase) -> Iterator[None]:
    """No case leaves its topics to the next one."""
    yield
    kafka.clean()


def transactional(kafka: KafkaCase, name: str) -> Producer:
    """A transactional producer that is ready to begin."""
    producer = Producer({**kafka.settings.options, "transactional.id": name})
    producer.init_transactions(TIMEOUT_S)
    return producer


def test_read_to_end_stops_at_the_initial_end_offset(kafka: KafkaCase) -> None:
    topic = kafka.topic(partitions=2)
    kafka.fill(topic, [b"%d" % n for n in range(12_000)], 1)
    assert list(read_to_end(kafka.settings, topic, 0)) == []
    records = read_to_end(kafka.settings, topic, 1)
    first = next(records)
    kafka.fill(topic, [b"later"], 1)
    assert [first.offset, *(record.offset for record in records)] == list(range(12_000))
    assert [record.value for record in read_to_end(kafka.settings, topic, 1, 11_999)] == [b"11999", b"later"]
    assert [record.offset for record in read_to_end(kafka.settings, topic, 1, 5, upto=8)] == [5, 6, 7]
    assert list(read_to_end(kafka.settings, topic, 1, 12_001)) == []


def test_reads_reach_an_end_that_is_a_transaction_marker(kafka: KafkaCase) -> None:
    topic = kafka.topic()
    producer = transactional(kafka, topic)
    producer.begin_transaction()
    producer.produce(topic, b"kept", partition=0)
    producer.commit_transaction(TIMEOUT_S)
    producer.begin_transaction()
    producer.produce(topic, b"dropped", partition=0)
    assert producer.flush(TIMEOUT_S) == 0
    producer.abort_transaction(TIMEOUT_S)
    until(lambda: end_offsets(kafka.settings, topic) == {0: 4}, "both marks, which are written a little later")
    committed = read_to_end(kafka.settings, topic, 0, isolation="read_committed")
    assert [record.value for record in committed] == [b"kept"]
    assert [record.value for record in read_to_end(kafka.settings, topic, 0)] == [b"kept", b"dropped"]
    assert [record.value for record in last_records(kafka.settings, topic, 0, 1)] == [b"dropped"]
    last = last_records(kafka.settings, topic, 0, 1, "read_committed")
    assert [record.value for record in last] == [b"kept"]


def test_read_committed_stops_before_an_open_transaction(kafka: KafkaCase) -> None:
    topic = kafka.topic()
    kafka.fill(topic, [b"before"])
    producer = transactional(kafka, topic)
    producer.begin_transaction()
    producer.produce(topic, b"open", partition=0)
    assert producer.flush(TIMEOUT_S) == 0
    assert end_offsets(kafka.settings, topic, isolation="read_committed") == {0: 1}
    assert end_offsets(kafka.settings, topic) == {0: 2}
    committed = read_to_end(kafka.settings, topic, 0, isolation="read_committed")
    assert [record.value for record in committed] == [b"before"]
    assert [record.value for record in read_to_end(kafka.settings, topic, 0)] == [b"before", b"open"]
    producer.abort_transaction(TIMEOUT_S)


@pytest.mark.parametrize(("count", "expected"), [(0, []), (1, [9]), (3, [7, 8, 9]), (50, [4, 5, 6, 7, 8, 9])])
def test_last_records_returns_the_newest_retained_records(kafka: KafkaCase, count: int, expected: list[int]) -> None:
    topic = kafka.topic()
    kafka.fill(topic, [b"%d" % n for n in range(10)])
    kafka.cut(topic, 0, 4)
    assert start_offsets(kafka.settings, topic) == {0: 4}
    assert [record.offset for record in last_records(kafka.settings, topic, 0, count)] == expected


def test_first_record_returns_the_oldest_record_or_none(kafka: KafkaCase) -> None:
    topic = kafka.topic()
    assert first_record(kafka.settings, topic, 0) is None
    kafka.fill(topic, [b"a", b"b"])
    first = first_record(kafka.settings, topic, 0)
    assert first is not None
    assert first.value == b"a"
    kafka.cut(topic, 0, 2)
    assert first_record(kafka.settings, topic, 0) is None


def test_describe_returns_the_topic_id_and_missing_topics_are_errors(kafka: KafkaCase) -> None:
    topic = kafka.topic(partitions=3)
    identity, count = describe(kafka.settings, topic)
    assert len(identity) == 22
    assert count == 3
    for ask in (describe, end_offsets, start_offsets):
        with pytest.raises(UsageError):
            ask(kafka.settings, "no.such.topic")
    with pytest.raises(UsageError):
        list(read_to_end(kafka.settings, topic, 3))
