"""Readers at the end of a topic share one client, and each gets a client of its own again when anything is unusual."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.core.errors import UsageError
from finality.kafka.client import repeated_reads, shared_fetch, sharing_consumer
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.repeated_reads import RepeatedReads
from finality.kafka.client.shared_clients import renew_shared_clients
from finality.kafka.client.sharing_consumer import SharingConsumer

SETTINGS = KafkaSettings({"bootstrap.servers": "nowhere:1"})
NUMBERS = itertools.count()


class Message:
    def __init__(self, offset, error=None):
        self.offset = lambda: offset
        self.error = lambda: error

    def partition(self):
        return 0

    def __len__(self):
        return 10


class Client:
    """A consumer of one partition. `next_result` replaces one result, or is raised."""

    def __init__(self, topic):
        self._topic = topic
        self._next = None
        self.next_result = None
        self.is_closed = False
        self.is_waiting = False

    def assign(self, places):
        self._next = places[0].offset

    def consume(self, limit, timeout_s):
        assert not self.is_closed
        assert not self.is_waiting, "two threads use the client"
        result = self.next_result
        self.next_result = None
        if isinstance(result, BaseException):
            raise result
        with self._topic.grown:
            self.is_waiting = True
            self._topic.grown.notify_all()
            self._topic.grown.wait_for(lambda: self._next < self._topic.end, timeout_s)
            self.is_waiting = False
        offsets = range(self._next, min(self._next + limit, self._topic.end))
        self._next += len(offsets)
        return result or [Message(offset) for offset in offsets]

    def close(self):
        assert not self.is_waiting
        self.is_closed = True


class Topic:
    def __init__(self):
        self.name = f"topic-{next(NUMBERS)}"
        self.end = 0
        self.grown = threading.Condition()
        self.clients = []

    @property
    def open(self):
        return [client for client in self.clients if not client.is_closed]

    def append(self, count):
        with self.grown:
            self.end += count
            self.grown.notify_all()

    def open_consumer(self, *_):
        self.clients.append(Client(self))
        return self.clients[-1], None


class Reader:
    def __init__(self, topic, config=None):
        self.positions = {0: 0}
        self.consumer = SharingConsumer(SETTINGS, topic.name, "test", config or {}, self.positions)

    def read(self, limit=10_000, timeout_s=0):
        offsets = [message.offset() for message in self.consumer.poll(limit, timeout_s)]
        if offsets:
            self.positions[0] = offsets[-1] + 1
        self.consumer.share()
        return offsets


@pytest.fixture
def topic(monkeypatch):
    topic = Topic()
    monkeypatch.setattr(sharing_consumer, "open_consumer", topic.open_consumer)
    monkeypatch.setattr(sharing_consumer, "_ALONE_S", 0)
    monkeypatch.setattr(shared_fetch, "call_in_background", lambda call: call())
    return topic


@pytest.fixture
def readers(topic, monkeypatch):
    """Three readers that share a client at offset 2. One that loses it keeps its new client."""
    readers = [Reader(topic) for _ in range(3)]
    topic.append(2)
    assert [reader.read() for reader in readers] == [[0, 1]] * 3
    assert len(topic.open) == 1
    monkeypatch.setattr(sharing_consumer, "_ALONE_S", 3_600)
    return readers


def test_every_reader_gets_every_record_from_one_client_until_the_last_closes_it(topic, readers):
    topic.append(3)
    assert [readers[0].read(2), readers[1].read(), readers[0].read()] == [[2, 3], [2, 3, 4], [4]]
    readers[0].consumer.close()
    readers[1].consumer.close()
    topic.append(1)
    assert readers[2].read() == [2, 3, 4, 5]
    readers[2].consumer.close()
    assert len(topic.clients) == 3
    assert topic.open == []
    with pytest.raises(RuntimeError):
        readers[2].read()


def test_a_reader_just_ahead_of_the_shared_client_gets_no_record_twice(topic, readers, monkeypatch):
    monkeypatch.setattr(sharing_consumer, "_ALONE_S", 0)
    topic.append(2)
    late = Reader(topic)
    assert late.read() == [0, 1, 2, 3]
    assert len(topic.open) == 1
    topic.append(1)
    assert [readers[0].read(), late.read()] == [[2, 3, 4], [4]]


@pytest.mark.parametrize(("limit", "config"), [(1, {}), (500, {}), (2, {"isolation.level": "read_committed"})])
def test_lagging_or_read_committed_reader_keeps_its_own_client(topic, readers, monkeypatch, limit, config):
    monkeypatch.setattr(sharing_consumer, "_ALONE_S", 0)
    topic.append(500)
    other = Reader(topic, config)
    assert len(other.read(limit)) == limit
    assert len(topic.open) == 2


@pytest.mark.parametrize(
    "result",
    [
        [Message(2, KafkaError(KafkaError.OFFSET_OUT_OF_RANGE))],
        [Message(3)],
        [Message(0)],
        KafkaException(KafkaError(KafkaError._FAIL)),
    ],
)
def test_readers_fall_back_to_own_clients_after_error_or_offset_jump(topic, readers, result):
    topic.append(2)
    topic.open[0].next_result = result
    assert readers[0].read() == []
    assert [reader.read() for reader in readers] == [[2, 3]] * 3
    assert topic.open == topic.clients[3:]


def test_an_interruption_loses_no_record(topic, readers):
    topic.append(2)
    topic.open[0].next_result = KeyboardInterrupt()
    with pytest.raises(KeyboardInterrupt):
        readers[0].read()
    assert [reader.read() for reader in readers] == [[2, 3]] * 3


@pytest.mark.parametrize("renew", [lambda reader: reader.consumer.replace(), lambda _: renew_shared_clients()])
def test_a_stall_replaces_the_client_for_all(topic, readers, renew):
    topic.append(1)
    assert readers[0].read() == [2]
    renew(readers[0])
    topic.append(1)
    assert [reader.read() for reader in readers] == [[3], [2, 3], [2, 3]]
    assert topic.open == topic.clients[3:]


def test_a_reader_that_falls_behind_or_seeks_leaves_the_others_alone(topic, readers):
    topic.append(6_000)
    readers[1].positions[0] = 1
    readers[1].consumer.rewind()
    assert readers[0].read() == list(range(2, 6_002))
    assert [readers[1].read(2), readers[2].read(2)] == [[1, 2], [2, 3]]
    assert topic.open == [topic.clients[0], *topic.clients[3:]]


def test_a_client_that_cannot_be_opened_again_is_a_transient_error(topic, readers, monkeypatch):
    def refuse(*_):
        raise UsageError("the certificate is being replaced")

    readers[0].consumer.rewind()
    topic.append(1)
    with monkeypatch.context() as patch:
        patch.setattr(sharing_consumer, "open_consumer", refuse)
        with pytest.raises(KafkaException, match="certificate"):
            readers[0].read()
    assert readers[0].read() == [2]


def test_one_waiting_reader_blocks_no_other_and_a_record_wakes_all(topic, readers):
    (client,) = topic.open
    with ThreadPoolExecutor() as pool:
        waiting = [pool.submit(reader.read, 10, 60) for reader in readers[:2]]
        with topic.grown:
            assert topic.grown.wait_for(lambda: client.is_waiting, 60)
        assert readers[2].read() == []
        topic.append(1)
        assert [one.result(30) for one in waiting] == [[2], [2]]
    assert readers[2].read() == [2]


@pytest.fixture
def repeated(topic, readers, monkeypatch):
    """Repeated reads that have reached offset 2. `own` has the first offset of each read without the shared client."""
    own = []

    def read_to_end(settings, name, partition, start, upto):
        own.append(start)
        return [SimpleNamespace(offset=offset) for offset in range(0 if start == "beginning" else start, upto)]

    monkeypatch.setattr(repeated_reads, "read_to_end", read_to_end)
    monkeypatch.setattr(repeated_reads, "end_offsets", lambda *_: {0: topic.end})
    monkeypatch.setattr(repeated_reads, "record_of", lambda message, partition, offset: SimpleNamespace(offset=offset))
    reads = RepeatedReads(SETTINGS, topic.name)
    repeated = SimpleNamespace(own=own, read=lambda start: [record.offset for record in reads.read(start)])
    assert repeated.read("beginning") == [0, 1]
    return repeated


def test_repeated_reads_use_the_shared_client_while_they_follow_each_other(topic, repeated):
    topic.append(2)
    assert [repeated.read(2), repeated.read(4), repeated.read(3)] == [[2, 3], [], [3]]
    assert repeated.own == ["beginning", 3]


def test_a_repeated_read_reaches_the_end_although_the_shared_client_is_stuck(topic, repeated, monkeypatch):
    monkeypatch.setattr(repeated_reads, "_TIMEOUT_S", 0.01)
    topic.open[0].consume = lambda *_: []
    topic.append(2)
    assert repeated.read(2) == [2, 3]
    assert topic.open == []
