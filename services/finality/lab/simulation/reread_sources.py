"""Models where ingest resumes after a takeover, since the committed offsets include what only the old site had."""

from __future__ import annotations

from collections.abc import Iterator

from finality.core.log.partition_copy import InputTail
from finality.core.log.source_offsets import Marks, folded_marks, least_offsets
from finality.core.records import COPY
from finality.lab.simulation.models.consumer_group import ModelGroup
from finality.lab.simulation.places import Place

Offsets = dict[tuple[str, int], int]


def not_replicated(old: Place, new: Place) -> Offsets:
    """Return the lowest source offsets that `old` has ingested and that were not replicated to `new`."""
    found: Offsets = {}
    for partition, known in zip(old.cluster.topics["input"], _marks(new, only_copied=True), strict=True):
        for source, offset in least_offsets(partition.held(), known).items():
            found[source] = min(found.get(source, offset), offset)
    return found


def own_progress(place: Place, group: ModelGroup) -> Offsets:
    """Return the source offsets up to which every input partition of a site is known to be complete.

    A site that reads its own sources after a failover needs these, because it cannot ask the site that was lost.
    """
    marks = list(_marks(place))
    found: Offsets = {}
    for row in group.places:
        source = (row.topic_id, row.partition)
        found[source] = min(known[source].offset if source in known else 0 for known in marks)
    return found


def has_recovered(old: Place, new: Place) -> bool:
    """Return whether `new` has read every source partition as far as `old` had."""
    return all(
        source in known and known[source] >= mark
        for left, known in zip(_marks(old), _marks(new), strict=True)
        for source, mark in left.items()
    )


def _marks(place: Place, only_copied: bool = False) -> Iterator[Marks]:
    """Yield the source positions of each input partition. `only_copied` omits the records after the last copied one."""
    for partition in place.cluster.topics["input"]:
        tail = InputTail(place.home, chained=False)
        accepted = [record for record in partition.records if not tail.take(record)]
        while only_copied and accepted and COPY not in dict(accepted[-1].headers):
            accepted.pop()
        yield folded_marks(accepted, {})
