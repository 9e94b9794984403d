"""Where ingest stood in a source partition, when its group's offset is gone: brokers forget those of a group that was
away for a week.

Whatever ingest appended carries its source coordinates. The fold keeps the last one of each source partition, its
flushed state says it for all that retention took, and the input log for the rest. Records that said nothing of any job
leave no trace, so ingest may have stood further on than this tells.
"""

from __future__ import annotations

import msgspec

from finality.core.log.source_places import folded_marks
from finality.core.names import Names
from finality.core.quorum.state_topic import MARKER, decode_commit
from finality.core.records import Coordinate
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets, read_to_end, start_offsets

__all__ = ["offset_behind"]


def offset_behind(settings: KafkaSettings, names: Names, source: str, partition: int) -> int | None:
    """The offset behind the last record of a source partition that the fold has taken; None: there never was one.

    source: what the topic is known by, see `describe`. Reads state and input once; for the rare start without offsets.
    """
    place = (source, partition)
    starts = start_offsets(settings, names.topic("input"))
    found = -1
    for number in end_offsets(settings, names.topic("input")):
        flushed, behind = _flushed(settings, names, number, f"m/{source}/{partition}".encode())
        rest = read_to_end(settings, names.topic("input"), number, max(behind, starts[number]))
        if (mark := folded_marks(rest, {} if flushed is None else {place: flushed}).get(place)) is not None:
            found = max(found, mark.offset)
    return found + 1 if found >= 0 else None


def _flushed(settings: KafkaSettings, names: Names, partition: int, key: bytes) -> tuple[Coordinate | None, int]:
    """The source mark in the last flushed state, and the input offset behind that state."""
    mark, behind = None, 0
    for record in read_to_end(settings, names.topic("state"), partition, isolation="read_committed"):
        if record.key == key and record.value is not None:
            mark = Coordinate(*map(int, msgspec.json.decode(record.value.partition(b" ")[2])))
        elif record.key == MARKER and (marker := decode_commit(record.value or b"")) is not None:
            behind = marker.offset + 1
    return mark, behind
