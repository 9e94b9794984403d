"""Kafka clients that read the output topics with no other permission than READ on those topics.

They run inside users' programs, so they share no connection and register nothing for the exit of the process.
librdkafka requires a group name, and looks for that group's coordinator. The clients never use the group, and ignore a
refusal. Every method raises only `FinalityError`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from time import monotonic

from confluent_kafka import KafkaError, KafkaException, Message, TopicPartition

from finality.core.errors import DependencyError
from finality.core.records import Record
from finality.kafka.client.connection import KafkaSettings, open_consumer
from finality.kafka.client.errors import TopicAbsent, is_login_error, translate
from finality.kafka.client.offset_lookup import EARLIEST, LATEST
from finality.kafka.client.reader import CONSUMER, record_of
from finality.kafka.client.shared_fetch import close_in_background, close_quietly

__all__ = ["Message", "OutputLookup", "OutputStream"]

_TIMEOUT_S = 10.0
_BATCH = 2_000
_COMMITTED = {**CONSUMER, "isolation.level": "read_committed"}
_LOOKUP = {
    **_COMMITTED,
    "enable.partition.eof": True,
    "fetch.wait.max.ms": 10,  # The next lookup must wait until the fetch of this one has returned.
    "max.partition.fetch.bytes": 65_536,
    "queued.min.messages": 1,
}


class _Client:
    def __init__(self, settings: KafkaSettings, name: str, options: dict[str, object]) -> None:
        self._servers = settings.servers
        self._consumer, self._events = open_consumer(settings, name, options)

    def close(self) -> None:
        """Close the connections."""
        close_quietly(self._consumer)

    def discard(self) -> None:
        """Close a client that has failed, without waiting for it."""
        close_in_background(self._consumer)

    @contextmanager
    def _translated(self) -> Iterator[None]:
        try:
            yield
        except KafkaException as error:
            self._consumer.poll(0)  # A refused login is reported to a callback, while the request only times out.
            reason = next(filter(is_login_error, self._events.errors.values()), error)
            found = translate(reason, f"Kafka at {self._servers}")
            if isinstance(found, TopicAbsent):  # librdkafka also says this about a partition whose leader is down.
                raise DependencyError(f"Kafka at {self._servers} does not serve the topic; check its brokers") from None
            raise found from None


class OutputLookup(_Client):
    """Lists a cluster's topics, and reads committed records at given offsets. `name` is the client and group ID."""

    def __init__(self, settings: KafkaSettings, name: str) -> None:
        super().__init__(settings, name, _LOOKUP)

    def topics(self) -> dict[str, int]:
        """Return the number of partitions of each topic that this user may see."""
        with self._translated():
            found = self._consumer.list_topics(timeout=_TIMEOUT_S).topics
        return {name: len(topic.partitions) for name, topic in found.items()}

    def is_forbidden(self, topic: str) -> bool:
        """Whether this user may not see a topic, whether or not it exists."""
        with self._translated():
            error = self._consumer.list_topics(topic, timeout=_TIMEOUT_S).topics[topic].error
        return error is not None and error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED

    def offsets(self, topic: str, partitions: Collection[int]) -> dict[int, range]:
        """Return each partition's offsets, from the first retained one up to the last stable one."""
        starts = self._offsets_at(topic, partitions, EARLIEST)
        ends = self._offsets_at(topic, partitions, LATEST)
        return {partition: range(starts[partition], ends[partition]) for partition in partitions}

    def scan(self, topic: str, partition: int, offsets: range) -> Iterator[Record]:
        """Yield the committed records at these offsets, which must not exceed those of `offsets()`.

        The next scan ends this one.
        """
        if not offsets:
            return
        with self._translated():
            self._consumer.assign([TopicPartition(topic, partition, offsets.start)])
            while (message := self._next_message(topic, offsets.stop)) is not None:
                offset = message.offset() or 0
                if offset >= offsets.stop:
                    return
                yield record_of(message, partition, offset)
                if offset + 1 == offsets.stop:
                    return

    def rest(self) -> None:
        """Stop fetching until the next scan."""
        with self._translated():
            self._consumer.unassign()
            while self._consumer.poll(0) is not None:  # This discards the refusals of the unused group.
                pass

    def _next_message(self, topic: str, end: int) -> Message | None:
        """Return the next record of the assigned partition, or None if it has none before the offset `end`.

        With `client.rack`, the client reads from a follower, which reports an earlier end than the leader until it
        has learnt of the latest commit.
        """
        deadline_s = monotonic() + _TIMEOUT_S
        while monotonic() < deadline_s:
            message = self._consumer.poll(0.5)
            if message is None or _concerns_group(message):
                continue
            error = message.error()
            if error is None:
                return message
            if error.code() != KafkaError._PARTITION_EOF:
                raise KafkaException(error)
            if (message.offset() or 0) >= end:
                return None
        raise DependencyError(f"topic {topic} at {self._servers} gave no answer for {_TIMEOUT_S:g} s")

    def _offsets_at(self, topic: str, partitions: Collection[int], timestamp: int) -> dict[int, int]:
        if not partitions:
            return {}
        with self._translated():
            asked = [TopicPartition(topic, partition, timestamp) for partition in partitions]
            rows = self._consumer.offsets_for_times(asked, timeout=_TIMEOUT_S)
            if failed := [row.error for row in rows if row.error is not None]:
                raise KafkaException(failed[0])
        return {row.partition: row.offset for row in rows}


class OutputStream(_Client):
    """Reads the committed records of a changing set of partitions. `name` is the client and group ID."""

    def __init__(self, settings: KafkaSettings, name: str) -> None:
        super().__init__(settings, name, _COMMITTED)
        self._assigned: Counter[str] = Counter()  # the number of partitions, by topic

    def start(self, topic: str, partition: int, offset: int) -> None:
        """Begin to read a partition at an offset."""
        with self._translated():
            # Without this request, the client finds a new topic's leaders only after a second. For a topic that it
            # already reads, the request would only wait behind a fetch.
            if not self._assigned[topic]:
                self._consumer.list_topics(topic, timeout=_TIMEOUT_S)
            self._consumer.incremental_assign([TopicPartition(topic, partition, offset)])
        self._assigned[topic] += 1

    def stop(self, topic: str, partition: int) -> None:
        """Stop reading a partition, and discard what was fetched from it."""
        with self._translated():
            self._consumer.incremental_unassign([TopicPartition(topic, partition)])
        self._assigned[topic] -= 1

    def read(self, wait_s: float) -> list[Message]:
        """Return the records that have arrived, after waiting up to `wait_s` for the first.

        After an error, records are missing from the stream, so the caller must discard it.
        """
        with self._translated():
            messages = self._consumer.consume(1, wait_s)
            if messages:
                messages += self._consumer.consume(_BATCH, 0)
            if any(map(Message.error, messages)):
                messages = [message for message in messages if not _concerns_group(message)]
                if error := next(filter(None, map(Message.error, messages)), None):
                    raise KafkaException(error)
        return messages


def _concerns_group(message: Message) -> bool:
    error = message.error()
    return error is not None and error.code() == KafkaError.GROUP_AUTHORIZATION_FAILED
