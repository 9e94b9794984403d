"""The floor of each stage: the CPU time of a loop that only fetches, decompresses, hashes and produces.

Each loop reads the topic that its stage has read, and writes the very records that its stage has written, which it gets
beforehand. It parses nothing and decides nothing. It hashes as the product does, and so needs the accelerator.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from hashlib import sha256
from typing import Any

from confluent_kafka import Producer, TopicPartition

from bench.bench_rounds import INGEST, RECONCILER, TOPICS, Rounds, floor_of
from bench.bench_site import Spent, drive
from bench.peer.bench_streams import new_topic
from finality.accelerator import ACCELERATOR
from finality.core.log.accept_blocks import packed_rows_of, read_log_record
from finality.core.records import Record
from finality.kafka.client.connection import open_consumer, open_producer
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.client.reader import CONSUMER
from finality.site.open_site import OpenSite

_TRANSACTION = 2_000  # records, as in the projector
_ANY_CHAIN = (bytes(32), 1, 0, bytes(32))
Work = Iterator[object]


def add_floors(site: OpenSite, source: str, rounds: Rounds) -> None:
    """Measure one round of every floor, on a site whose stages have processed all records of a source."""
    if ACCELERATOR.module is None:
        return
    topic = site.names.topic
    raw = site.names.raw(source)
    packs = _records(site, topic("input"))
    blocks = _records(site, topic("log"))
    outputs = [*_records(site, topic("deltas")), *_records(site, topic("outcomes"))]
    rows = [found for block in blocks if (found := packed_rows_of(read_log_record(block.value)))]
    scratch = new_topic(site.kafka, f"{topic('input')}-floor")

    def fetch_log() -> Work:
        return _fetch(site, topic("log"), len(blocks))

    floors: dict[str, list[Work]] = {
        INGEST: [_fetch(site, raw, rounds.events), _append(site, scratch, packs)],
        RECONCILER: [
            _fetch(site, topic("input"), len(packs), sha256),
            _hash_entries(rows),
            _append(site, scratch, blocks),
            fetch_log(),
        ],
        TOPICS: [fetch_log(), _hash_entries(rows), _commit(site, scratch, outputs)],
    }
    # Reading the records has fragmented this thread's heap, which slows the Kafka client. Another thread has its own.
    with ThreadPoolExecutor(1) as thread:
        for stage, parts in floors.items():
            rounds.add(floor_of(stage), thread.submit(_measure, parts, stage).result())


def _records(site: OpenSite, topic: str) -> list[Record]:
    partitions = range(site.genesis.partitions)
    return [row for number in partitions for row in read_to_end(site.kafka, topic, number, isolation="read_committed")]


def _measure(parts: list[Work], stage: str) -> Spent:
    """Run the parts in turn. Each opens its client before its first yield, which is not measured."""
    for part in parts:
        next(part)
    left = list(parts)

    def step() -> int:
        if next(left[0], None) is None:
            left.pop(0)
        return 1

    return drive(step, lambda: not left, f"the floor of {stage}")


def _fetch(site: OpenSite, topic: str, count: int, digest: Callable[[bytes], object] = len) -> Work:
    consumer, _ = open_consumer(site.kafka, "floor", {**CONSUMER, "isolation.level": "read_uncommitted"})
    yield True
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(site.genesis.partitions)])
    while count > 0:
        for message in consumer.consume(min(count, 1_000), 0.2):
            if message.error() is None:
                digest(message.value() or b"")
                count -= 1
        yield True
    consumer.close()


def _hash_entries(blocks: list[Any]) -> Work:
    yield True
    for rows in blocks:
        rows.follow(_ANY_CHAIN, ())


def _append(site: OpenSite, topic: str, records: list[Record]) -> Work:
    producer, _ = open_producer(site.kafka, "floor", {"enable.idempotence": True, "compression.type": "lz4"})
    ready = _arguments_of(records)
    yield True
    for start in range(0, len(ready), 4):
        _produce(producer, topic, ready[start : start + 4])
        assert producer.flush(60) == 0


def _commit(site: OpenSite, topic: str, records: list[Record]) -> Work:
    settings = {"transactional.id": topic, "compression.type": "lz4", "linger.ms": 1_000}
    producer, _ = open_producer(site.kafka, "floor", settings)
    producer.init_transactions(30)
    ready = _arguments_of(records)
    yield True
    for start in range(0, len(ready), _TRANSACTION):
        producer.begin_transaction()
        _produce(producer, topic, ready[start : start + _TRANSACTION])
        producer.commit_transaction(60)


def _arguments_of(records: list[Record]) -> list[tuple[Any, ...]]:
    """Equal headers become one object, as in the stages. Otherwise the loop would mostly wait for memory."""
    shared = cache(lambda pair: pair)
    return [(record.value, record.key, record.partition, list(map(shared, record.headers))) for record in records]


def _produce(producer: Producer, topic: str, records: list[tuple[Any, ...]]) -> None:
    produce = producer.produce
    for value, key, partition, headers in records:
        produce(topic, value, key, partition, None, None, 0, headers)
