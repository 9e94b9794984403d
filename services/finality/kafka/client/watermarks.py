"""The first and end offsets of many partitions in two requests, instead of one for each partition."""

from __future__ import annotations

from collections.abc import Sequence

from confluent_kafka import Consumer, TopicPartition

from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.shared_admin import shared_admin
from finality.kafka.client.watch import offsets_at_once

__all__ = ["watermarks_of"]

_FEW = 4  # partitions, which are not worth another client
_BATCH_S = 2.0


def watermarks_of(
    settings: KafkaSettings, consumer: Consumer, rows: Sequence[TopicPartition], timeout_s: float
) -> list[tuple[int, int]]:
    """Return each partition's first and end offsets, for a `read_committed` consumer. Raises `KafkaException`.

    Partitions that the batched request missed are queried one by one through `consumer`, whose error gives the reason.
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
