"""The ports on a real broker, held to the rules that the simulator's models are held to."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator

import pytest
from confluent_kafka.admin import ConfigResource

from finality.core.interfaces import Appender, GroupReader, RecordReader, Sink
from finality.kafka.client.group_reader import KafkaGroupReader
from finality.kafka.client.read_to_end import last_records, read_to_end
from finality.kafka.client.reader import KafkaReader
from finality.kafka.client.transaction import KafkaTransactionSink
from finality.lab.stack import Stack
from support.servers.kafka_case import TIMEOUT_S, KafkaCase, configure
from support.servers.kafka_conformance import KafkaConformance
from support.waiting import until


class BrokerWorld:
    """A real cluster, through the product's drivers."""

    def __init__(self, kafka: KafkaCase, node: int) -> None:
        self._kafka = kafka
        self._node = str(node)

    def topic(self, partitions: int) -> str:
        return self._kafka.topic(partitions)

    def appender(self, topic: str) -> Appender:
        return self._kafka.appender(topic)

    def reader(self, topic: str, starts: dict[int, int]) -> RecordReader:
        return KafkaReader(self._kafka.settings, topic, starts, self._kafka.clock, timeout_s=60)

    def member(self, topic: str) -> GroupReader:
        return KafkaGroupReader(self._kafka.settings, f"{topic}.group", "", [topic])

    def sink(self, topic: str) -> Sink:
        def tail() -> int:
            found = last_records(self._kafka.settings, topic, 0, 1, "read_committed")
            return int(found[0].value or b"") if found else 0

        return KafkaTransactionSink(self._kafka.settings, topic, 0, f"{topic}.sink", tail, deadline_s=60)

    def retire(self, topic: str, before: int) -> None:
        self._kafka.cut(topic, 0, before)

    def compacted(self) -> str:
        return self._kafka.topic(
            cleanup_policy="compact", segment_ms="100", min_cleanable_dirty_ratio="0.001", delete_retention_ms="0"
        )

    def compact(self, topic: str) -> None:
        """The last segment is never cleaned, and a new one begins with the next record."""
        self.look_every(200)
        appender = self.appender(topic)
        appender.append(0, b"d", b"1", ())
        assert appender.flush(TIMEOUT_S) == 0
        appender.close()

    def look_every(self, pause_ms: int) -> None:
        """How often the broker's cleaner looks for work."""
        options = {"log.cleaner.backoff.ms": str(pause_ms)}
        configure(self._kafka.admin, ConfigResource.Type.BROKER, self._node, options)

    def shorten(self, topic: str, keep: int) -> None:
        held = [record.value or b"" for record in read_to_end(self._kafka.settings, topic, 0, upto=keep)]
        self._kafka.delete(topic)
        self._kafka.create(topic, 1, {})
        self._kafka.fill(topic, held)

    def now(self) -> int:
        return time.monotonic_ns()

    def until[T](self, condition: Callable[[], T], what: str) -> T:
        return until(condition, what)


class TestRealBroker(KafkaConformance):
    """See `KafkaConformance`."""

    @pytest.fixture
    def world(self, kafka: KafkaCase, stack1: Stack) -> Iterator[BrokerWorld]:
        world = BrokerWorld(kafka, stack1.brokers()[0].node)
        yield world
        world.look_every(15_000)
        kafka.clean()
