"""Readers that share a client on a real broker get the same records and the same faults as readers that do not."""

from contextlib import ExitStack, closing

import pytest
from confluent_kafka import TopicPartition

from finality.core.errors import IntegrityFault
from finality.kafka.client import reader as reader_module
from finality.kafka.client import repeated_reads, sharing_consumer
from finality.kafka.client.reader import KafkaReader
from finality.kafka.client.repeated_reads import RepeatedReads
from support.servers.kafka_case import drain
from support.waiting import until


@pytest.fixture
def topic(kafka):
    topic = kafka.topic()
    kafka.fill(topic, [b"0", b"1", b"2"])
    yield topic
    kafka.clean()


@pytest.fixture
def readers(kafka, topic, monkeypatch):
    """Two readers that share a client at the end of the topic."""
    with ExitStack() as opened, monkeypatch.context() as patch:
        patch.setattr(sharing_consumer, "_ALONE_S", 0)
        readers = [KafkaReader(kafka.settings, topic, {0: 0}, kafka.clock, dense=True) for _ in range(2)]
        for reader in readers:
            opened.callback(reader.close)
            drain(reader, 3)
        until(lambda: all(not one.poll(10, 0) and one._consumer._own is None for one in readers), "one client")
        patch.undo()
        yield readers


def values(reader, count):
    return [record.value for record in drain(reader, count)]


def test_shared_readers_get_records_with_headers_and_seek_independently(kafka, topic, readers):
    kafka.fill(topic, [b"3"], headers=[("name", b"value")])
    assert [list(drain(reader, 1)[0].headers) for reader in readers] == [[("name", b"value")]] * 2
    readers[0].seek(0, 2)
    kafka.fill(topic, [b"4"])
    assert [values(readers[0], 3), values(readers[1], 1)] == [[b"2", b"3", b"4"], [b"4"]]


def test_a_shared_client_that_silently_stops_fetching_is_replaced(kafka, topic, readers, monkeypatch):
    monkeypatch.setattr(reader_module, "_FIRST_TIMEOUT_NS", 10**9)
    readers[0]._consumer._subscription._feed._consumer.pause([TopicPartition(topic, 0)])
    kafka.fill(topic, [b"3"])
    assert [values(reader, 1) for reader in readers] == [[b"3"]] * 2


def test_both_readers_detect_a_recreated_topic(kafka, topic, readers):
    kafka.delete(topic)
    kafka.create(topic, 1, {})
    kafka.fill(topic, [b"other"])
    for reader in readers:
        with pytest.raises(IntegrityFault, match="TOPIC_RECREATED"):
            until(lambda one=reader: one.poll(10, 0.1), "the fault")


def test_a_repeated_read_gets_what_was_just_written_without_a_client_of_its_own(kafka, topic, readers, monkeypatch):
    with closing(RepeatedReads(kafka.settings, topic)) as reads:
        assert [record.value for record in reads.read("beginning")] == [b"0", b"1", b"2"]
        monkeypatch.delattr(repeated_reads, "read_to_end")
        monkeypatch.setattr(repeated_reads, "_TIMEOUT_S", 60)
        kafka.fill(topic, [b"3"])
        assert [record.value for record in reads.read(3)] == [b"3"]
