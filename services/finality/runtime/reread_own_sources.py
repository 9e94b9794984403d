"""Finds where a site's ingest must resume in its own source topics after a failover.

The lost site may have read those topics too, and committed offsets for events that it never replicated. It cannot be
asked, so the answer comes from the new site's input. Ingest starts a batch only when the one before is stored. If a
record was appended well before replication ended, all earlier batches were therefore replicated.
"""

from __future__ import annotations

from contextlib import closing
from functools import partial

from finality.core.errors import IntegrityFault, Retry
from finality.core.hashing import stream_id
from finality.core.log.control_topic import ControlLog
from finality.core.log.packs import single_records
from finality.core.log.source_offsets import Marks, marks_of, predecessors
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.client.read_to_end import offsets_at
from finality.site.fork.divergence_point import follow_new
from finality.site.fork.epoch_start import find_opening
from finality.site.fork.partition_reader import KafkaPartition
from finality.site.fork.report import Takeover, takeover_of
from finality.site.open_site import OpenSite

_SKEW_MS = 10_000  # between the clocks of the machines that append to the input


class Reread:
    """The `Rewind` of a site's own ingest. `control` is its control log, and `batch` the most records in one batch."""

    def __init__(self, site: OpenSite, control: ControlLog, batch: int) -> None:
        self._site = site
        self._control = control
        self._batch = batch
        self._known: dict[int, Marks | None] = {}

    def tag(self) -> str:
        """Return the mark of offsets that were committed since the failover, or "" if none made this site active."""
        return f"@{self._control.last[0]}" if self._control.is_forced else ""

    def floor(self, topic_id: str, partition: int) -> int | None:
        """Return an offset below which every event was replicated, or None if the logs no longer show that."""
        epoch = self._control.last[0]
        if epoch not in self._known:
            takeover = takeover_of(self._site.genesis_value, self._control.commands, epoch)
            try:
                self._known[epoch] = _early_marks(self._site, takeover)
            except IntegrityFault as fault:
                if fault.name != "RETENTION_OVERTOOK":
                    raise
                self._known[epoch] = None
        if (marks := self._known[epoch]) is None:
            return None
        mark = marks.get((topic_id, partition))
        return 0 if mark is None else max(mark.offset - self._batch, 0)


def _early_marks(site: OpenSite, takeover: Takeover) -> Marks:
    """Return the last position of each source partition that was appended well before replication ended."""
    partitions = range(site.genesis.partitions)
    ends = map_concurrently(partial(_end_of_history, site, takeover), partitions)
    early_ms = max(min(at_ms for _, _, at_ms in ends) - _SKEW_MS, 0)
    starts = offsets_at(site.kafka, site.names.topic("input"), partitions, early_ms)

    def marks_before(number: int) -> Marks:
        marks, end, _ = ends[number]
        with closing(KafkaPartition(site.kafka, site.names.topic("input"), number)) as inputs:
            late = list(single_records(inputs.read(min(starts[number], end), end)))
        recent = marks_of(late)
        return {place: at for place, at in marks.items() if place not in recent} | predecessors(late)

    found: Marks = {}
    for marks in map_concurrently(marks_before, partitions):
        for place, at in marks.items():
            found[place] = max(found.get(place, at), at)
    return found


def _end_of_history(site: OpenSite, takeover: Takeover, number: int) -> tuple[Marks, int, int]:
    """Return a partition's source positions at the epoch command, that command's offset, and the time before it."""
    with (
        closing(KafkaPartition(site.kafka, site.names.topic("log"), number)) as log,
        closing(KafkaPartition(site.kafka, site.names.topic("input"), number)) as inputs,
    ):
        opening = find_opening(log, stream_id(site.genesis_value, number), takeover.epoch)
        if opening is None:
            raise Retry(f"partition {number} of {site.name} has not yet certified that the site is active")
        found = follow_new(inputs, opening, takeover.sides)
        command = found.behind - 1
        times_ms = [row.timestamp for row in inputs.read(max(command - 1, inputs.start), command)]
    if found.at >= 0:
        times_ms.append(found.at)
    return opening.marks, command, min(times_ms, default=0)
