"""One partition of `input` or `log`, as far as it reached when it was first looked at."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Protocol

from finality.core.errors import IntegrityFault
from finality.core.records import Record
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.errors import TopicAbsent
from finality.kafka.client.read_to_end import RecordPicker, end_offsets, read_to_end, start_offsets

__all__ = ["KafkaPartition", "Partition"]


class Partition(Protocol):
    """Offsets start <= x < end are there."""

    start: int
    end: int

    def at(self, offset: int) -> Record:
        """The record at an offset."""

    def read(self, first: int, upto: int) -> Iterator[Record]:
        """The records first <= x < upto, in order; fewer where the partition is shorter."""


class KafkaPartition:
    """A `Partition` on a cluster. One connection looks at single records, each stretch has its own.

    Raises `IntegrityFault` (RETENTION_OVERTOOK) for a topic that is gone: people delete what a fork left.
    """

    def __init__(self, settings: KafkaSettings, topic: str, partition: int) -> None:
        self._place = (settings, topic, partition)
        try:
            self.start = start_offsets(settings, topic, (partition,))[partition]
        except TopicAbsent:
            raise IntegrityFault(
                "RETENTION_OVERTOOK",
                f"topic {topic} at {settings.servers} was deleted, so its records cannot be compared",
            ) from None
        self.end = end_offsets(settings, topic, (partition,))[partition]
        self._picker: RecordPicker | None = None

    def at(self, offset: int) -> Record:
        """See `Partition`."""
        if self._picker is None:
            self._picker = RecordPicker(*self._place)
        return self._picker.read(offset)

    def read(self, first: int, upto: int) -> Iterator[Record]:
        """See `Partition`. Raises `IntegrityFault` (RETENTION_OVERTOOK) for what is gone."""
        return read_to_end(*self._place, first, upto=min(upto, self.end))

    def close(self) -> None:
        """Free the connection."""
        if self._picker is not None:
            self._picker.close()
