"""Reads a partition once, up to its end offset at the time of the call. Verification, listings and recovery use this.

The end offset is fetched first. It is reached when the next offset is at or above it, which a record shows or, if the
last offsets are transaction markers or aborted records, an end-of-partition event.

A short read uses a consumer that is already connected. If that fails, a new consumer repeats the read, so that no error
comes from an old connection or from stale metadata.

With `read_committed`, the end is the last stable offset, so records behind an open transaction are not included.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from time import monotonic
from weakref import WeakKeyDictionary

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, TopicPartition
from confluent_kafka.admin import AdminClient

from finality.core.errors import DependencyError, FinalityError, IntegrityFault
from finality.core.records import Record
from finality.kafka.client.connection import KafkaSettings, open_consumer
from finality.kafka.client.errors import translate
from finality.kafka.client.idle_consumers import borrowed
from finality.kafka.client.reader import CONSUMER, Isolation, Start, record_of
from finality.kafka.client.shared_admin import shared_admin
from finality.kafka.client.watch import Edge, ask, ask_offsets, describe_patiently, list_offsets, offsets_at_once

_BATCH = 5_000
_PREFETCH_KB = 4_096  # One partition arrives in fetches of 1 MB, so a longer queue would only cost memory.
_TIMEOUT_S = 15.0
_WARM_UP_S = 2.0
_SHORT = 1_024  # A read of up to this many offsets is held in memory as a whole, unless it has too many bytes.
_SHORT_BYTES = 8_000_000
_SHORT_S = 2.0
_described: WeakKeyDictionary[AdminClient, set[str]] = WeakKeyDictionary()
_FEW = 4  # partitions, which are not worth another client
_BATCH_S = 2.0


def describe(settings: KafkaSettings, topic: str, timeout_s: float = _TIMEOUT_S) -> tuple[str, int]:
    """Return a topic's identifier and its number of partitions. Raises `UsageError` if it does not exist.

    The identifier is Kafka's topic ID (22 characters), or the name if the cluster has no IDs, so that two topics never
    share one.
    """
    topic_id, partitions = describe_patiently(
        shared_admin(settings), topic, f"topic {topic} at {settings.servers}", timeout_s
    )
    return topic_id or topic, partitions


def end_offsets(
    settings: KafkaSettings,
    topic: str,
    partitions: Iterable[int] | None = None,
    isolation: Isolation = "read_uncommitted",
    timeout_s: float = _TIMEOUT_S,
) -> dict[int, int]:
    """Return the end offsets of the given partitions, or of all.

    With `read_committed`, they are the last stable offsets.
    """
    return _offsets(settings, topic, partitions, "end", isolation, timeout_s)


def offsets_at(settings: KafkaSettings, topic: str, partitions: Iterable[int], time_ms: int) -> dict[int, int]:
    """Return each partition's first offset at or after a time, or its end offset if there is none."""
    wanted = list(partitions)
    ends = end_offsets(settings, topic, wanted)
    where = f"topic {topic} at {settings.servers}"
    admin = shared_admin(settings)  # The reference keeps the client alive for the responses.
    asked = list_offsets(admin, topic, wanted, time_ms, "read_uncommitted", _TIMEOUT_S)
    found = {partition: int(ask(future, where, _TIMEOUT_S + 1).offset) for partition, future in asked.items()}
    return {partition: offset if offset >= 0 else ends[partition] for partition, offset in found.items()}


def start_offsets(
    settings: KafkaSettings, topic: str, partitions: Iterable[int] | None = None, timeout_s: float = _TIMEOUT_S
) -> dict[int, int]:
    """Return the first retained offsets of the given partitions, or of all."""
    return _offsets(settings, topic, partitions, "start", "read_uncommitted", timeout_s)


def read_to_end(
    settings: KafkaSettings,
    topic: str,
    partition: int,
    start: Start = "beginning",
    isolation: Isolation = "read_uncommitted",
    *,
    upto: int | None = None,
    silence_s: float = 30.0,
) -> Iterator[Record]:
    """Yield the records from `start` up to `upto`, which defaults to the end offset when iteration starts.

    Raises `DependencyError` if nothing arrives for `silence_s`, and `UsageError` if the topic or partition does not
    exist. Raises `IntegrityFault` if the log does not contain `start` (RETENTION_OVERTOOK if it was deleted).
    """
    for messages in messages_to_end(settings, topic, partition, start, isolation, upto=upto, silence_s=silence_s):
        for message in messages:
            yield record_of(message, partition, message.offset() or 0)


def messages_to_end(
    settings: KafkaSettings,
    topic: str,
    partition: int,
    start: Start = "beginning",
    isolation: Isolation = "read_uncommitted",
    *,
    upto: int | None = None,
    silence_s: float = 30.0,
) -> Iterator[list[Message]]:
    """Read a partition like `read_to_end`, but yield batches of raw librdkafka messages."""
    end = end_offsets(settings, topic, (partition,), isolation)[partition] if upto is None else upto
    first = start_offsets(settings, topic, (partition,))[partition] if start == "beginning" else int(start)
    if first >= end:
        return
    if (
        end - first <= _SHORT
        and (batches := _read_short(settings, topic, partition, first, end, isolation)) is not None
    ):
        yield from batches
        return
    config = {**CONSUMER, "isolation.level": isolation, "enable.partition.eof": True}
    config["queued.max.messages.kbytes"] = _PREFETCH_KB
    consumer, _ = open_consumer(settings, f"{topic}.tail", config)
    where = f"topic {topic} at {settings.servers}, partition {partition}"
    try:
        consumer.assign([TopicPartition(topic, partition, first)])
        yield from _until(consumer, where, end, silence_s)
    except IntegrityFault:
        begin = start_offsets(settings, topic, (partition,))[partition]
        if begin <= first:
            raise
        raise IntegrityFault(
            "RETENTION_OVERTOOK",
            f"{where} starts at offset {begin}, but offset {first} was requested: retention deleted the records in "
            "between; read from the other site, and raise retention",
        ) from None
    finally:
        consumer.close()


class RecordPicker:
    """Fetches single records of one partition by offset, over one connection."""

    def __init__(self, settings: KafkaSettings, topic: str, partition: int) -> None:
        self._where = f"topic {topic} at {settings.servers}, partition {partition}"
        self._place = (topic, partition)
        config = {**CONSUMER, "queued.min.messages": 1, "queued.max.messages.kbytes": 2_048}
        self._consumer, _ = open_consumer(settings, f"{topic}.picker", config)

    def read(self, offset: int) -> Record:
        """Return the record at an existing offset. Raises `DependencyError` if it does not arrive."""
        self._consumer.assign([TopicPartition(*self._place, offset)])
        message = next(filter(None, _until(self._consumer, self._where, offset + 1, _TIMEOUT_S)))[0]
        return record_of(message, self._place[1], message.offset() or 0)

    def close(self) -> None:
        """Close the connection."""
        self._consumer.close()


def first_record(settings: KafkaSettings, topic: str, partition: int) -> Record | None:
    """Return the first retained record, or None if the partition is empty."""
    while True:
        first = start_offsets(settings, topic, (partition,))[partition]
        end = end_offsets(settings, topic, (partition,))[partition]
        if first >= end:
            return None
        try:
            found = next(read_to_end(settings, topic, partition, first, upto=first + 1), None)
            return found or next(read_to_end(settings, topic, partition, first, upto=end), None)
        except IntegrityFault:
            if start_offsets(settings, topic, (partition,))[partition] == first:
                raise  # Otherwise retention deleted it during the read.


def last_records(
    settings: KafkaSettings,
    topic: str,
    partition: int,
    count: int,
    isolation: Isolation = "read_uncommitted",
) -> list[Record]:
    """Return up to `count` last records. It searches further back if some offsets hold no record."""
    end = end_offsets(settings, topic, (partition,), isolation)[partition]
    first = start_offsets(settings, topic, (partition,))[partition]
    reach = count + 1 if isolation == "read_committed" else count  # A transaction ends with a marker.
    while count > 0:
        begin = max(first, end - reach)
        found = list(read_to_end(settings, topic, partition, begin, isolation, upto=end))
        if len(found) >= count or begin == first:
            return found[-count:]
        reach *= 4
    return []


def _read_short(
    settings: KafkaSettings, topic: str, partition: int, first: int, end: int, isolation: Isolation
) -> list[list[Message]] | None:
    """Read a short offset range with a pooled consumer.

    Return None after any error, or if the messages are too large.
    """
    limit_s = _SHORT_S + settings.round_trip.allowance_s()
    with suppress(FinalityError, KafkaException), borrowed(settings, topic, isolation) as consumer:
        consumer.list_topics(topic, timeout=limit_s)  # Otherwise it looks for a new topic's leader only after a second.
        consumer.assign([TopicPartition(topic, partition, first)])
        batches = []
        size = 0
        for batch in _until(consumer, topic, end, limit_s):
            size += sum(map(len, batch))
            if size > _SHORT_BYTES:
                return None
            batches.append(batch)
        return batches
    return None


def _until(consumer: Consumer, where: str, end: int, silence_s: float) -> Iterator[list[Message]]:
    heard = monotonic()
    while True:
        try:
            messages = consumer.consume(1, 0.5)
            messages += consumer.consume(_BATCH, 0) if messages else []
        except KafkaException as error:
            raise translate(error, where) from None
        if messages and not any(map(Message.error, messages)) and (messages[-1].offset() or 0) + 1 < end:
            yield messages
            heard = monotonic()
            continue
        for message in messages:
            trouble = message.error()
            offset = message.offset()
            if trouble is not None and trouble.code() != KafkaError._PARTITION_EOF:
                raise translate(trouble, where)
            if offset is None:
                continue
            if trouble is None:
                if offset >= end:
                    return
                yield [message]
                offset += 1
            if offset >= end:
                return
        if messages:
            heard = monotonic()
        elif monotonic() - heard > silence_s:
            raise DependencyError(
                f"{where}: no record arrived for {silence_s:g} s before offset {end}; check the brokers"
            )


def _offsets(
    settings: KafkaSettings,
    topic: str,
    partitions: Iterable[int] | None,
    edge: Edge,
    isolation: Isolation,
    timeout_s: float,
) -> dict[int, int]:
    admin = shared_admin(settings)
    where = f"topic {topic} at {settings.servers}"
    if partitions is None:
        partitions = range(describe_patiently(admin, topic, where, timeout_s)[1])
    elif topic not in _described.setdefault(admin, set()):
        # The description names the leaders, so that a dead one does not delay the requests for the others.
        with suppress(DependencyError):
            describe_patiently(admin, topic, where, min(timeout_s, _WARM_UP_S))
            _described[admin].add(topic)
    return ask_offsets(admin, topic, partitions, edge, isolation, where, timeout_s)


def watermarks_of(
    settings: KafkaSettings, consumer: Consumer, rows: Sequence[TopicPartition], timeout_s: float
) -> list[tuple[int, int]]:
    """Return each partition's first and end offsets, for a `read_committed` consumer. Raises `KafkaException`.

    Many partitions take two batched requests, instead of one request each. Partitions that those missed are queried one
    by one through `consumer`, whose error gives the reason.
    """
    places = [(row.topic, row.partition) for row in rows]
    starts: dict[tuple[str, int], int] = {}
    ends: dict[tuple[str, int], int] = {}
    if len(places) > _FEW:
        admin = shared_admin(settings)
        starts = offsets_at_once(admin, places, "start", "read_committed", _BATCH_S)
        ends = offsets_at_once(admin, list(starts), "end", "read_committed", _BATCH_S)
    return [
        (starts[place], ends[place]) if place in ends else consumer.get_watermark_offsets(row, timeout=timeout_s)
        for place, row in zip(places, rows, strict=True)
    ]
