"""The simulator's models, held to the rules that real servers are held to."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

import pytest

from finality.core.interfaces import Appender, GroupReader, RecordReader, Sink
from finality.core.quorum.votes import VoteStore
from finality.core.records import Record
from finality.lab.simulation.models.consumer_group import ModelGroup, ModelGroupReader
from finality.lab.simulation.models.kafka import ModelAppender, ModelCluster, ModelReader, Partition
from finality.lab.simulation.models.network import NetworkLink
from finality.lab.simulation.models.transactions import Coordinator, ModelSink
from finality.lab.simulation.models.votes import ModelStore, ModelVoteStore
from finality.lab.simulation.scheduler import MS, World
from support.servers.kafka_conformance import KafkaConformance
from support.servers.ledger_conformance import LedgerConformance


class StoreWorld:
    """A model of Redis, in virtual time."""

    def __init__(self) -> None:
        self.time = World("ledger")
        self.store = ModelStore(self.time)

    def ledger(self, replica: str, boot: str = "b1") -> VoteStore:
        return ModelVoteStore(self.store, NetworkLink(self.time, replica, 100), replica, boot)

    def pause(self) -> None:
        self.time.sleep(10 * MS)

    def forget(self) -> None:
        self.store.forget()


class TestModelLedger(LedgerConformance):
    """See `LedgerConformance`."""

    @pytest.fixture
    def world(self) -> Iterator[StoreWorld]:
        world = StoreWorld()
        yield world
        world.time.close()


class ClusterWorld:
    """A model of Kafka, in virtual time."""

    def __init__(self) -> None:
        self.time = World("kafka")
        self.cluster = ModelCluster(self.time, {"control": 1})
        self.coordinator = Coordinator(self.cluster)
        self.link = NetworkLink(self.time, "test", 400)
        self.groups: dict[str, ModelGroup] = {}

    def topic(self, partitions: int) -> str:
        name = f"t{len(self.cluster.topics)}"
        self.cluster.topics[name] = [Partition(name, number) for number in range(partitions)]
        return name

    def appender(self, topic: str) -> Appender:
        return ModelAppender(self.cluster, self.link, topic)

    def reader(self, topic: str, starts: dict[int, int]) -> RecordReader:
        return ModelReader(self.cluster, self.link, topic, starts)

    def member(self, topic: str) -> GroupReader:
        group = self.groups.setdefault(topic, ModelGroup(self.cluster, [topic]))
        return ModelGroupReader(group, self.link)

    def sink(self, topic: str) -> Sink:
        def tail(records: Sequence[Record]) -> int:
            return int(records[-1].value or b"") if records else 0

        return ModelSink(self.coordinator, self.link, topic, 0, tail)

    def retire(self, topic: str, before: int) -> None:
        self.cluster.topics[topic][0].retire(before)

    def compacted(self) -> str:
        return self.topic(1)

    def compact(self, topic: str) -> None:
        self.cluster.topics[topic][0].compact()

    def shorten(self, topic: str, keep: int) -> None:
        self.cluster.truncate(topic, 0, keep)

    def now(self) -> int:
        return self.time.now

    def until[T](self, condition: Callable[[], T], what: str) -> T:
        for _ in range(10_000):
            value = condition()
            if value:
                return value
            self.time.sleep(10 * MS)
        raise AssertionError(f"waited for {what}")


class TestModelCluster(KafkaConformance):
    """See `KafkaConformance`."""

    @pytest.fixture
    def world(self) -> Iterator[ClusterWorld]:
        world = ClusterWorld()
        yield world
        world.time.close()
