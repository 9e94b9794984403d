"""Finds when a partition published outcomes again after a fault, and how long they paused."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from finality.core.records import Record
from finality.core.results.output_headers import EPOCH
from finality.core.results.output_record import index_of
from finality.features.drills.consumer_goals import digest_of
from finality.features.drills.partition_histories import InputHistory, LogHistory, Place

_OUTCOME = ("ce_type", b"dev.finality.outcome.v1")


class Published(NamedTuple):
    """An outcome in an output topic: its entry's epoch, index and digest, and the record's timestamp in ms."""

    epoch: int
    number: int
    digest: str
    at: int


def published_in(records: Iterable[Record]) -> dict[int, list[Published]]:
    """Return the outcomes among the records of an output topic, by partition."""
    found: dict[int, list[Published]] = {}
    for record in records:
        if _OUTCOME in record.headers:
            epoch = int(dict(record.headers)[EPOCH] or b"")
            row = Published(epoch, index_of(record.headers) or 0, digest_of(record.value or b""), record.timestamp)
            found.setdefault(record.partition, []).append(row)
    return found


def offsets_after(sources: Iterable[Mapping[Place, int]], start: int) -> dict[tuple[str, int], int]:
    """Return the offset in each source partition from which all records are later than `start`, in ms.

    `sources` has each site's source records with their timestamps, in the order of their offsets.
    """
    found: dict[tuple[str, int], int] = {}
    for rows in sources:
        for (topic, partition, offset), at in rows.items():
            found.setdefault((topic, partition), offset)
            if at <= start:
                found[topic, partition] = offset + 1
    return found


def flowing_at(
    epoch: int,
    offsets: Mapping[tuple[str, int], int],
    inputs: InputHistory,
    log: LogHistory,
    published: Sequence[Published],
) -> int | None:
    """Return when a partition published its first outcome of a run that was reported from `offsets` on, or None."""
    reported: dict[str, int] = {}
    for position, row in enumerate(inputs.rows, inputs.chain.first + 1):
        for (topic, partition, offset), job in zip(row.sources, row.jobs, strict=True) if row.epoch == epoch else ():
            if offset >= offsets.get((topic, partition), offset + 1):
                reported.setdefault(job, position)
    fresh = (row for row in log.ended if row.epoch == epoch and reported.get(row.job, row.position + 1) <= row.position)
    first = next(fresh, None)
    if first is None:
        return None
    return next((row.at for row in published if row[:3] == (epoch, first.number, first.digest)), None)


def longest_pause(times: Sequence[int], start: int, end: int) -> int:
    """Return the longest time without an outcome up to `end`. It counts from the last outcome before `start`."""
    first = max([at for at in times if at <= start], default=start)
    moments = [first, *sorted(at for at in times if start < at < end), end]
    return max(0, *(later - earlier for earlier, later in pairwise(moments)))
