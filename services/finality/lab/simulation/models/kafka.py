"""A model of one Kafka cluster, with partitions as lists, and appends that are written late, twice or never.

It reproduces what a client of real Kafka can observe:

* An append is acknowledged before or after a reader sees the record, or never although it was written.
* An append with an unknown result is written after its writer has given up, dropped its producer or died.
* A record is written twice (the broker forgot the producer's sequence numbers), but one producer's records are never
  reordered.
* A new producer's first record is lost, a later one is written, and the lost one is then refused (a *hole*).
* An end offset is as old as the request for it, and a reader sees a record some time after it was written.
* A partition loses its last records (*truncation*), and its readers then stop with a named error.
* A partition loses its first records (*retention*), and a reader that needs them stops with a named error.
* Records whose key occurs again later are removed (*compaction*), and readers skip the missing offsets.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from finality.core.errors import IntegrityFault
from finality.core.interfaces import Delivery, End
from finality.core.records import Headers, Record
from finality.lab.simulation.models.network import NetworkLink
from finality.lab.simulation.scheduler import MS, SECOND, World

_ENDS_EVERY = SECOND
_EPOCH_MS = 1_700_000_000_000


class Partition:
    """One partition.

    - `records` holds every record that was written and not truncated, for the checkers. `held` returns those that the
      broker still has.
    - `landed` holds the time at which each became readable, in ns.
    - `sent` holds the time at which its process gave each to a producer, in ns.
    - `authors` holds the process incarnation that sent each.
    - `cuts` holds the end offset after each truncation.
    - `first` is the first offset that retention has left.
    """

    def __init__(self, topic: str, number: int) -> None:
        self.topic = topic
        self.number = number
        self.records: list[Record] = []
        self.landed: list[int] = []
        self.sent: list[int] = []
        self.authors: list[str] = []
        self.cuts: list[int] = []
        self.readers: list[ModelReader] = []
        self.first = 0
        self._cleaned: set[int] = set()  # The offsets that compaction has removed.
        self._settled = 0  # Tombstones below this offset existed at the last compaction.

    def held(self, start: int = 0, end: int | None = None) -> list[Record]:
        """Return the records that still exist from offset `start` up to `end`."""
        records = self.records[max(start, self.first) : end]
        return [row for row in records if row.offset not in self._cleaned] if self._cleaned else records

    def overtaken(self, start: int) -> IntegrityFault:
        """Return the error for a reader whose offset is before the first retained one."""
        where = f"topic {self.topic}, partition {self.number}"
        return IntegrityFault("RETENTION_OVERTOOK", f"{where} begins at {self.first}, behind {start}")

    def reached(self) -> int:
        """Return the offset that every reader has reached."""
        return min([reader.position(self.number) for reader in self.readers], default=0)

    def retire(self, before: int) -> None:
        """Delete the records below an offset, as retention does."""
        self.first = max(self.first, before)

    def compact(self) -> None:
        """Remove each record whose key occurs again later, and each tombstone that the previous compaction saw."""
        last = {record.key: record.offset for record in self.records}
        for record in self.records[:-1]:
            if last[record.key] != record.offset or (record.value is None and record.offset < self._settled):
                self._cleaned.add(record.offset)
        self._settled = len(self.records)


class ModelCluster:
    """A cluster, with its topics by name.

    `twice` is the probability that an append is written twice, and `holes` that a new producer's first record is lost.
    Each of `watches` is called for every record that is written.
    """

    def __init__(self, world: World, topics: Mapping[str, int]) -> None:
        self.world = world
        self.topics = {topic: [Partition(topic, n) for n in range(count)] for topic, count in topics.items()}
        self.twice = 0.0
        self.holes = 0.0
        self.watches: list[Callable[[Partition, Record], None]] = []

    def behave(self) -> None:
        """Stop injecting duplicates and holes."""
        self.twice = self.holes = 0.0

    def append(
        self,
        topic: str,
        partition: int,
        key: bytes | None,
        value: bytes | None,
        headers: Headers,
        author: str = "",
        sent: int = 0,
    ) -> int:
        """Write a record now, and return its offset."""
        place = self.topics[topic][partition]
        offset = len(place.records)
        timestamp = _EPOCH_MS + self.world.now // MS
        record = Record(partition, offset, key, value, tuple(headers), timestamp, len(place.cuts))
        place.records.append(record)
        place.landed.append(self.world.now)
        place.sent.append(sent or self.world.now)
        place.authors.append(author)
        for watch in self.watches:
            watch(place, record)
        for reader in place.readers:
            reader.hear()
        return offset

    def truncate(self, topic: str, partition: int, keep: int) -> None:
        """Simulate an unclean leader election, after which only the first `keep` records remain."""
        place = self.topics[topic][partition]
        for rows in (place.records, place.landed, place.sent, place.authors):
            del rows[keep:]
        place.cuts.append(keep)


class ModelReader:
    """A `RecordReader` for the process that creates it."""

    def __init__(self, cluster: ModelCluster, link: NetworkLink, topic: str, starts: Mapping[int, int]) -> None:
        self._world = cluster.world
        self._task = cluster.world.running
        self._link = link
        self._dice = cluster.world.dice(f"reader/{link.name}/{topic}")
        self._places = {partition: cluster.topics[topic][partition] for partition in starts}
        self._positions = dict(starts)
        self._cuts = {partition: len(place.cuts) for partition, place in self._places.items()}
        self._lag = link.delay()
        self._ends: dict[int, End] = {}
        self._asked: tuple[int, int, dict[int, int]] | None = None
        self._next_ask = 0
        for place in self._places.values():
            place.readers.append(self)

    def hear(self) -> None:
        """Wake the process after the network delay if it is waiting, because a record was written."""
        if self._task.is_listening:
            self._world.wake(self._task, self._lag)

    def poll(self, limit: int, timeout_s: float) -> list[Record]:
        """Return up to `limit` records. A wait ends as soon as any record reaches this process, and may end earlier."""
        self._ask()
        found = self._take(limit)
        if timeout_s > 0:
            self._task.is_listening = not found
            self._world.sleep(int(timeout_s * SECOND) if not found else MS // 10)
            self._task.is_listening = False
            if not found:
                found = self._take(limit)
        return found

    def _take(self, limit: int) -> list[Record]:
        if self._link.is_cut:
            return []
        seen_until = self._world.now - self._lag
        found: list[Record] = []
        for partition, place in self._places.items():
            if len(place.cuts) != self._cuts[partition]:
                self._check_cut(place)
            at = end = self._positions[partition]
            landed = place.landed
            if at == len(landed):
                continue
            if at < place.first:
                raise place.overtaken(at)
            most = min(len(landed), at + limit - len(found))
            while end < most and landed[end] <= seen_until:
                end += 1
            if end > at:
                found += place.held(at, end)
                self._positions[partition] = end
        if found:
            self._lag = min(self._link.delay(), self._lag + SECOND)
        return found

    def _check_cut(self, place: Partition) -> None:
        if self._positions[place.number] > min(place.cuts[self._cuts[place.number] :]):
            raise IntegrityFault("LOG_SHRUNK", f"topic {place.topic}, partition {place.number}: the end moved back")
        self._cuts[place.number] = len(place.cuts)

    def _ask(self) -> None:
        """Request the end offsets every second. A response holds the offsets from the time of its request."""
        now = self._world.now
        if self._asked is not None and now >= self._asked[1]:
            at, _, ends = self._asked
            self._ends = {partition: End(end, at) for partition, end in ends.items()}
            self._asked = None
        if self._asked is None and now >= self._next_ask and not self._link.is_cut:
            ends = {partition: len(place.records) for partition, place in self._places.items()}
            self._asked = (now, now + 2 * self._link.delay(), ends)
            self._next_ask = now + _ENDS_EVERY

    def position(self, partition: int) -> int:
        """Return the next offset to read."""
        return self._positions[partition]

    def end(self, partition: int) -> End | None:
        """Return the most recently received end offset."""
        return self._ends.get(partition)

    def hurry(self) -> None:
        """Request the end offsets soon."""
        self._next_ask = min(self._next_ask, self._world.now + 100 * MS)

    def seek(self, partition: int, offset: int) -> None:
        """Continue reading from `offset`."""
        self._positions[partition] = offset

    def close(self) -> None:
        """Stop receiving records."""
        for place in self._places.values():
            if self in place.readers:
                place.readers.remove(self)


class _Producer:
    """An idempotent producer, whose records arrive in order in each partition. `waiting` maps tickets to partitions."""

    def __init__(self) -> None:
        self.is_dropped = False
        self.error = ""
        self.last_arrival: dict[int, int] = {}
        self.waiting: dict[int, int] = {}
        self.stopped: set[int] = set()  # The partitions in which none of its further records are written.


class ModelAppender:
    """An `Appender` for the process that creates it.

    An append times out after `timeout_s`, or never if that is None. `author` identifies the process for the checkers.
    """

    def __init__(
        self, cluster: ModelCluster, link: NetworkLink, topic: str, timeout_s: float | None = 10.0, author: str = ""
    ) -> None:
        self._cluster = cluster
        self._world = cluster.world
        self._task = cluster.world.running
        self._link = link
        self._topic = topic
        self._author = author
        self._timeout = None if timeout_s is None else int(timeout_s * SECOND)
        self._dice = cluster.world.dice(f"appender/{link.name}/{topic}")
        self._ticket = 0
        self._reports: list[Delivery] = []
        self._producer = _Producer()
        self._is_flushing = False

    def append(
        self, partition: int, key: bytes | None, value: bytes | None, headers: Headers, timestamp: int = 0
    ) -> int:
        """Send a record. The module docstring lists what can happen to it."""
        self._ticket += 1
        ticket = self._ticket
        producer = self._producer
        now = self._world.now
        producer.waiting[ticket] = partition
        if producer.error:
            self._world.after(0, lambda: self._report(producer, ticket, -1, producer.error))
            return ticket
        is_first = partition not in producer.last_arrival
        arrival = max(now + self._link.delay(), producer.last_arrival.get(partition, 0) + 1)
        producer.last_arrival[partition] = arrival
        if is_first and self._dice.random() < self._cluster.holes:
            self._world.after(arrival + 200 * MS - now, lambda: self._fail(producer))
            return ticket
        if self._timeout is not None and arrival - now > self._timeout:
            self._world.after(self._timeout, lambda: self._report(producer, ticket, -1, "TIMED_OUT"))
            if self._dice.random() < 0.5:
                return ticket  # The record never left the client's queue.
        record = (partition, key, value, tuple(headers))
        self._world.after(arrival - now, lambda: self._land(producer, ticket, record, now))
        return ticket

    def poll(self) -> list[Delivery]:
        """Return the delivery reports since the last call."""
        reports, self._reports = self._reports, []
        return reports

    def flush(self, timeout_s: float) -> int:
        """Wait for the delivery reports, and return how many are still outstanding."""
        due = self._world.now + int(timeout_s * SECOND)
        while self._producer.waiting and self._world.now < due:
            self._is_flushing = True
            self._world.sleep(due - self._world.now)
            self._is_flushing = False
        return len(self._producer.waiting)

    def reset(self) -> None:
        """Replace the producer. Records in flight may still be written."""
        self._producer.is_dropped = True
        self._producer = _Producer()
        self._reports = []

    def close(self) -> None:
        """Discard the producer. Records in flight may still be written."""
        self.reset()

    def _land(
        self, producer: _Producer, ticket: int, record: tuple[int, bytes | None, bytes | None, Headers], sent: int
    ) -> None:
        partition = record[0]
        if producer.is_dropped and self._dice.random() < 0.3:
            producer.stopped.add(partition)  # This record and all later ones were still in the purged queue.
        if producer.error or partition in producer.stopped:
            return
        offset = self._cluster.append(self._topic, *record, self._author, sent)
        self._world.after(self._link.delay(), lambda: self._report(producer, ticket, offset, ""))
        if self._dice.random() < self._cluster.twice:
            late = int(self._dice.random() * 3 * SECOND)
            self._world.after(late, lambda: self._cluster.append(self._topic, *record, self._author, sent))

    def _report(self, producer: _Producer, ticket: int, offset: int, error: str) -> None:
        partition = producer.waiting.pop(ticket, None)
        if partition is None or producer is not self._producer:
            return
        self._reports.append(Delivery(ticket, partition, offset, error))
        if not producer.waiting and self._is_flushing:
            self._world.wake(self._task)

    def _fail(self, producer: _Producer) -> None:
        """Simulate a fatal producer error, which fails every append in flight."""
        producer.error = "OUT_OF_ORDER_SEQUENCE_NUMBER"
        for ticket in list(producer.waiting):
            self._report(producer, ticket, -1, producer.error)
