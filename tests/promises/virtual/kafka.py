"""Substitutes for the product's Kafka clients, on the simulator's clusters.

One thread runs all services, so no client blocks. A call succeeds immediately, or fails immediately while its cluster
is unreachable.
"""

from __future__ import annotations

from types import SimpleNamespace

from finality.core.errors import Retry
from finality.core.interfaces import Delivery, End
from finality.core.names import PLAIN_TOPICS
from finality.core.records import KIND, TICK
from finality.lab.simulation.models.consumer_group import ModelGroup, ModelGroupReader
from finality.lab.simulation.models.kafka import ModelCluster
from finality.lab.simulation.models.network import NetworkLink
from finality.lab.simulation.models.transactions import Coordinator
from promises.reporters import TOPIC

PARTITIONS = 2
RAW = ("finality.raw.canonical", "finality.raw.openlineage")


class VirtualCluster(ModelCluster):
    """A simulated cluster. `work_count` counts the records that need processing. A blocking client calls `wait`."""

    def __init__(self, world, name, wait, skips_idle_time):
        self._idle_topics = ("finality.processes",) if skips_idle_time else ()
        own = dict.fromkeys(("input", "log", "state", "snapshots", *PLAIN_TOPICS), PARTITIONS)
        own |= dict.fromkeys(("control", "notes", "alerts", "processes"), 1)
        super().__init__(world, own | dict.fromkeys((*RAW, TOPIC), 1))
        self.topics |= {f"finality.{topic}": self.topics[topic] for topic in own}
        self.name = name
        self.wait = wait
        self.work_count = 0
        self.link = NetworkLink(world, name, 100)
        self.coordinator = Coordinator(self)
        self.groups = {"raw": ModelGroup(self, RAW), "existing": ModelGroup(self, (TOPIC,))}
        for group in self.groups.values():
            group.places = [place._replace(topic_id=self.describe(place.topic)[0]) for place in group.places]

    def append(self, topic, partition, key, value, headers, author=""):
        self.work_count += (KIND, TICK) not in headers and topic not in self._idle_topics
        return super().append(topic, partition, key, value, headers, author)

    def greet(self, *_, **__):
        if self.link.is_cut:
            raise Retry(f"no broker at {self.name} responds")

    def records(self, topic, partition):
        self.greet()
        return self.topics[topic][partition].records

    def describe(self, topic, *_):
        self.greet()
        return f"{self.name}-{topic}", len(self.topics[topic])

    def source_topics(self, _):
        return {self.describe(topic)[0]: topic for topic in RAW}

    def visible_topics(self):
        self.greet()
        return [TOPIC]

    def end_offsets(self, topic, partitions=None, *_, **__):
        return {number: len(self.records(topic, number)) for number in partitions or range(len(self.topics[topic]))}

    def start_offsets(self, topic, partitions=None, *_, **__):
        return dict.fromkeys(self.end_offsets(topic, partitions), 0)

    def offsets_at(self, topic, partitions, time_ms):
        return {number: sum(row.timestamp < time_ms for row in self.records(topic, number)) for number in partitions}

    def read_to_end(self, topic, partition, start="beginning", *_, upto=None, **__):
        yield from self.records(topic, partition)[0 if start == "beginning" else start : upto]

    def messages_to_end(self, *place, upto=None):
        yield [_Message(record) for record in self.read_to_end(*place, upto=upto)]


class Client:
    trouble = ""

    def close(self):
        pass


class Reader(Client):
    """A substitute for `RecordReader`."""

    def __init__(self, cluster, topic, starts, *_, **__):
        cluster.greet()
        self._cluster = cluster
        self._topic = cluster.topics[topic]
        self._ends = {}
        self._positions = {number: 0 if start == "beginning" else start for number, start in starts.items()}

    def poll(self, limit, timeout_s):
        found = []
        for number, position in () if self._cluster.link.is_cut else self._positions.items():
            records = self._topic[number].records
            taken = records[position : position + limit - len(found)]
            self._positions[number] += len(taken)
            self._ends[number] = End(len(records), self._cluster.world.now)
            found += taken
        if timeout_s and not found:
            self._cluster.wait(timeout_s)
        return found

    def work(self):
        """No watchdog runs in virtual time."""
        return []

    def position(self, partition):
        return self._positions[partition]

    def end(self, partition):
        return self._ends.get(partition)

    def seek(self, partition, offset):
        self._positions[partition] = offset

    def hurry(self):
        pass


class Picker(Client):
    """A substitute for `RecordPicker`."""

    def __init__(self, cluster, topic, partition):
        self.read = lambda offset: cluster.records(topic, partition)[offset]


class Appender(Client):
    """A substitute for the product's `Appender`."""

    events = SimpleNamespace(fatal="")

    def __init__(self, cluster, topic, **_):
        self._cluster = cluster
        self._topic = topic
        self._ticket = 0
        self._reports = []

    def append(self, partition, key, value, headers, timestamp=0):
        self._ticket += 1
        is_unreachable = self._cluster.link.is_cut
        offset = -1 if is_unreachable else self._cluster.append(self._topic, partition, key, value, headers)
        self._reports.append(Delivery(self._ticket, partition, offset, "TIMED_OUT" * is_unreachable))
        return self._ticket

    def poll(self):
        reports, self._reports = self._reports, []
        return reports

    def flush(self, timeout_s):
        return 0

    def reset(self):
        self._reports = []


class Consumer(Client):
    """The part of librdkafka's consumer that follows one partition."""

    def __init__(self, cluster):
        self._cluster = cluster

    def assign(self, places):
        self._records, self._position = self._cluster.topics[places[0].topic][0].records, places[0].offset

    def consume(self, limit, timeout_s):
        records = [] if self._cluster.link.is_cut else self._records[self._position : self._position + limit]
        self._position += len(records)
        return [_Message(record) for record in records]


class NoSubscription(Client):
    """A substitute for `Subscription` that never shares a consumer, as all virtual processes are in one real one."""

    is_active = False

    def __init__(self, cluster, *_):
        pass

    def join(self, *_):
        return False

    donate = join

    def leave(self, is_stuck=False):
        pass


class _Message:
    def __init__(self, record):
        self._record = record

    def error(self):
        return None

    def timestamp(self):
        return 1, self._record.timestamp

    def __getattr__(self, name):
        return lambda: getattr(self._record, name)


class GroupReader(ModelGroupReader):
    """A substitute for `KafkaGroupReader` and `ExistingTopicReader`."""

    def __init__(self, cluster, group):
        super().__init__(group, cluster.link)
        self._paused = {}

    @classmethod
    def of_own_topics(cls, cluster, group, prefix, topics, *_, **__):
        return cls(
            cluster, cluster.groups.setdefault(group, ModelGroup(cluster, topics)) if topics else cluster.groups["raw"]
        )

    @classmethod
    def of_existing_topics(cls, cluster, *_):
        return cls(cluster, cluster.groups["existing"])

    def poll(self, limit, timeout_s):
        self._follow()
        found = [raw for raw in self._take(limit) if raw.place not in self._paused]
        self._held |= self._paused
        return found

    def commit(self, offsets):
        self._group.cluster.greet()
        self._group.commit(self, offsets)

    def want(self, topics):
        pass

    def hold(self, place, offset):
        self._held[place] = self._paused[place] = offset

    def release(self, place):
        self._paused.pop(place, None)
