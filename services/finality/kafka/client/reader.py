"""Reads fixed partitions of one topic, and tracks its own positions.

Partitions are assigned manually, not by a group, and an out-of-range offset is an error, never a reset. The position is
the offset after the last returned record. librdkafka's own position can run ahead of it, for example when an exception
in `consume` frees a fetched batch. The reader then reassigns its partitions at its own positions, so no record is lost
or returned twice.

A *dense* topic (`input` and `log`, without transactions or compaction) has no offset gaps, so a gap there means a lost
record.

An integrity fault is permanent: every later `poll` raises it again. A client that has stopped fetching is replaced.

`watch.py` detects truncated, deleted and recreated topics. `shared_fetch.py` lets readers share a client.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Literal

from confluent_kafka import KafkaError, KafkaException, Message

from finality.core.errors import Disposition, FinalityError, IntegrityFault
from finality.core.interfaces import Clock, End
from finality.core.progress import Work
from finality.core.records import Record
from finality.kafka.client.connection import ClientEvents, KafkaSettings
from finality.kafka.client.errors import translate
from finality.kafka.client.shared_fetch import close_quietly
from finality.kafka.client.sharing_consumer import SharingConsumer
from finality.kafka.client.watch import GONE, TopicWatch

__all__ = ["CONSUMER", "LASTING", "Isolation", "KafkaReader", "Start", "close_quietly", "record_of"]

Isolation = Literal["read_uncommitted", "read_committed"]
Start = int | Literal["beginning"]

CONSUMER: dict[str, object] = {
    "enable.auto.commit": False,
    "enable.auto.offset.store": False,
    "auto.offset.reset": "error",
    "check.crcs": True,
    "queued.min.messages": 20_000,
    "queued.max.messages.kbytes": 32_768,
    "fetch.queue.backoff.ms": 10,
    "fetch.error.backoff.ms": 100,
    "fetch.wait.max.ms": 100,
    "socket.timeout.ms": 10_000,
}
LASTING: dict[str, object] = {"fetch.wait.max.ms": 1_000}  # A record ends this wait, but a seek does not.
_OUT_OF_RANGE = (KafkaError._AUTO_OFFSET_RESET, KafkaError.OFFSET_OUT_OF_RANGE, KafkaError._LOG_TRUNCATION)
_DIAGNOSE_S = 5.0
_FIRST_TIMEOUT_NS = 20 * 10**9
_LONGEST_TIMEOUT_NS = 640 * 10**9


def record_of(message: Message, partition: int, offset: int) -> Record:
    """Convert a message that has no error to a `Record`."""
    kind, timestamp = message.timestamp()
    epoch = message.leader_epoch()
    return Record(
        partition,
        offset,
        message.key(),
        message.value(),
        message.headers() or (),  # type: ignore[arg-type]  # librdkafka gives pairs of str and bytes or None
        timestamp if kind else -1,
        -1 if epoch is None else epoch,
    )


class KafkaReader:
    """The Kafka implementation of `RecordReader`. `starts` has the first offset to return for each partition.

    `ignored` counts dropped records below the position, which occur only if the client repeats itself. `gather_s` is
    how long a record that ends a wait is held back, so that the records just after it join its batch. A backlog is
    never delayed.
    """

    def __init__(
        self,
        settings: KafkaSettings,
        topic: str,
        starts: Mapping[int, Start],
        clock: Clock,
        isolation: Isolation = "read_uncommitted",
        *,
        dense: bool = False,
        timeout_s: float = 15.0,
    ) -> None:
        """Connect within about `timeout_s`.

        Raises `UsageError` if the topic does not exist, and `DependencyError` if no broker responds.
        """
        self._where = f"topic {topic} at {settings.servers}"
        self._dense = dense
        self.ignored = 0
        self.gather_s = 0.0
        self._watch = TopicWatch(settings, topic, starts, clock, isolation)
        self._watch.open(timeout_s)
        self._positions: dict[int, int] = self._resolve(starts, timeout_s)
        self._epochs: dict[int, int] = dict.fromkeys(starts, -1)
        self._error: KafkaError | None = None  # reported by the client, not yet acted upon
        self._error_at = -1
        self._fault: FinalityError | None = None
        self._closed = False
        config = {**CONSUMER, **LASTING, "isolation.level": isolation}
        self._consumer = SharingConsumer(settings, topic, "reader", config, self._positions, self._epochs)
        self._stall = _StallCheck()
        self._full_polls = 0
        self._was_polled = False  # since the last call of `work`

    @property
    def topic_id(self) -> str:
        """Kafka's id of the topic, 22 characters."""
        return self._watch.topic_id

    @property
    def events(self) -> ClientEvents:
        """The errors of the reader's latest client."""
        return self._consumer.events

    @property
    def trouble(self) -> str:
        """The reason why the last request for end offsets failed, or ""."""
        return self._watch.trouble

    def poll(self, limit: int, timeout_s: float) -> list[Record]:
        """Return up to `limit` records, or an empty list if none arrive within `timeout_s`.

        Raises `IntegrityFault` (LOG_SHRUNK, RETENTION_OVERTOOK or TOPIC_RECREATED), and then again at every later call.
        Raises `DependencyError` if the cluster is unreachable, and the next call then resumes at the same position.
        """
        self._was_polled = True
        if self._fault is None:
            self._fault = self._watch.tick(self._positions)
        if self._fault is not None:
            raise self._fault
        if self._error is not None:
            self._act_on_error()
        try:
            messages = self._consumer.poll(limit, timeout_s, self.gather_s)
        except KafkaException as error:
            raise translate(error, self._where) from None
        records = self._accept(messages)
        if len(records) >= limit:
            self._full_polls += 1
        elif self._stall.is_stalled(self._positions, self._watch.ends, self._skipped):
            self._consumer.replace()
        elif self._error is None and self._fault is None:
            self._consumer.share()
        return records

    def work(self) -> list[Work]:
        """Return the progress in each partition, for the watchdog.

        A partition moves when a record is read, when the brokers confirm that there is none, or while other partitions
        fill every batch. Only in a dense topic does an end offset beyond the position prove that a record is waiting.
        """
        if not self._was_polled:  # The caller is busy with what it has read, and reports that work itself.
            return []
        self._was_polled = False
        found = []
        for partition, position in self._positions.items():
            end = self._watch.ends.get(partition)
            confirmed_at = end.fetched_at if end is not None and (position >= end.offset or not self._dense) else 0
            what = f"reading partition {partition} of {self._where}"
            found.append(Work(what, (position, confirmed_at, self._full_polls)))
        return found

    def position(self, partition: int) -> int:
        """Return the offset of the next record that `poll` will return."""
        return self._positions[partition]

    def end(self, partition: int) -> End | None:
        """Return the latest known end offset with the time of its request, or None before the first response."""
        return self._watch.ends.get(partition)

    def hurry(self) -> None:
        """Refresh the end offsets soon."""
        self._watch.hurry()

    def seek(self, partition: int, offset: int) -> None:
        """Continue reading at `offset`, and discard any prefetched records. Never blocks."""
        self._positions[partition] = offset
        self._epochs[partition] = -1
        self._error = None
        self._consumer.rewind()

    def close(self) -> None:
        """Close the connection. Never raises."""
        if self._closed:
            return
        self._closed = True
        self._consumer.close()

    def _skipped(self, partition: int) -> int:
        with suppress(KafkaException):
            return self._consumer.passed(partition)
        return -1

    def _resolve(self, starts: Mapping[int, Start], timeout_s: float) -> dict[int, int]:
        if all(isinstance(start, int) for start in starts.values()):
            return {partition: int(start) for partition, start in starts.items()}
        first = self._watch.offsets("start", timeout_s)
        return {p: first[p] if start == "beginning" else int(start) for p, start in starts.items()}

    def _accept(self, messages: list[Message]) -> list[Record]:
        records: list[Record] = []
        positions = self._positions
        for message in messages:
            error = message.error()
            partition = message.partition()
            offset = message.offset()
            if error is not None or partition is None or offset is None:
                self._error, self._error_at = error, -1 if partition is None else partition
                continue
            expected = positions[partition]
            if offset != expected:
                if offset < expected:
                    self.ignored += 1
                    continue
                if self._dense:
                    self._fault = self._hole(partition, expected, offset)
                    break
            record = record_of(message, partition, offset)
            if record.leader_epoch != self._epochs[partition]:
                if record.leader_epoch < self._epochs[partition]:
                    self._fault = self._backwards(partition, offset, record.leader_epoch)
                    break
                self._epochs[partition] = record.leader_epoch
            positions[partition] = offset + 1
            records.append(record)
        if not records:
            if self._fault is not None:
                raise self._fault
            if self._error is not None:
                self._act_on_error()
        return records

    def _act_on_error(self) -> None:
        error, self._error = self._error, None
        assert error is not None
        self._consumer.rewind()  # librdkafka has stopped fetching the partition
        if error.code() in _OUT_OF_RANGE:
            partition = self._error_at if self._error_at in self._positions else min(self._positions)
            self._fault = self._watch.diagnose(partition, self._positions[partition], _DIAGNOSE_S)
            if self._fault is None and error.code() == KafkaError._LOG_TRUNCATION:
                self._fault = translate(error, self._where)
            if self._fault is not None:
                raise self._fault
            return  # The offset exists. A replica that had just become leader did not have it yet.
        if error.code() in GONE:
            return  # The watch reports a deleted topic after a second check.
        found = translate(error, self._where)
        if found.disposition is not Disposition.RETRY:
            self._fault = found
        raise found

    def _hole(self, partition: int, expected: int, offset: int) -> IntegrityFault:
        return IntegrityFault(
            "LOG_SHRUNK",
            f"{self._where}, partition {partition}: record {expected} is missing, and the next one is {offset}; this "
            "topic must not have gaps, so compare with the other site",
        )

    def _backwards(self, partition: int, offset: int, epoch: int) -> IntegrityFault:
        return IntegrityFault(
            "LOG_SHRUNK",
            f"{self._where}, partition {partition}: record {offset} has leader epoch {epoch}, but an earlier one has "
            f"{self._epochs[partition]}; the log has been replaced, so compare with the other site",
        )


class _StallCheck:
    """Detects a stalled consumer.

    A stalled consumer has stopped fetching although the brokers have records for it. After a broker outage, librdkafka
    can leave a partition waiting without ever reporting an error. The timeout doubles with each stall at one position,
    so that a slow fetch can finish.
    """

    def __init__(self) -> None:
        self._waiting: dict[int, tuple[int, int, int]] = {}  # by partition: the position, since when, and the timeout

    def is_stalled(self, positions: Mapping[int, int], ends: Mapping[int, End], skipped: Callable[[int], int]) -> bool:
        """Whether the consumer is stalled. Call this when it has returned all of its buffered records.

        Time is measured between the brokers' responses, so an outage alone is not a stall. `skipped` returns the offset
        up to which the consumer has passed transaction markers and aborted records in a partition.
        """
        is_stalled = False
        for partition, end in ends.items():
            position = positions[partition]
            waiting = self._waiting.get(partition)
            if end.offset <= position:
                self._waiting.pop(partition, None)
            elif waiting is None or waiting[0] != position:
                self._waiting[partition] = (position, end.fetched_at, _FIRST_TIMEOUT_NS)
            elif end.fetched_at - waiting[1] >= waiting[2]:
                patience = waiting[2]
                if skipped(partition) < end.offset:
                    patience = min(2 * patience, _LONGEST_TIMEOUT_NS)
                    is_stalled = True
                self._waiting[partition] = (position, end.fetched_at, patience)
        return is_stalled
