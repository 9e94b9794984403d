"""Moves a group's offsets at this site: forward to where it is at another site, and to the end of replaced topics."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from finality.consumer.output_partition import OutputPartition
from finality.core.errors import Failed
from finality.core.names import Names
from finality.features.group_sync.cluster import Cluster
from finality.features.group_sync.translate import last_shared
from finality.kafka.group_offsets import REPLACED, TRANSLATED, Commit, Commits


class SiteSync:
    """Moves offsets in the `partitions` of this site's output topics of the given `kinds`. `names` are this site's."""

    def __init__(self, own: Cluster, names: Names, kinds: Collection[str], partitions: Collection[int]) -> None:
        self._own = own
        self._names = names
        self._topics = {kind: names.topic(kind) for kind in kinds}
        self._partitions = partitions
        # The pair of commits that needs no further search, by group, site, topic and partition.
        self._settled: dict[tuple[str, str, str, int], tuple[Commit, Commit | None]] = {}

    def follow(self, group: str, other: Cluster) -> bool:
        """Move a group forward to where it is at another site, and return whether this site has published that far.

        Only that site's current generation counts, because the group is moved to the end of the earlier ones. Raises
        `Failed` if this site lacks entries that the group has not read, after it has moved what it can.
        """
        sources = {self._topics[kind]: topics[0] for kind, topics in other.generations(self._topics).items()}
        theirs = other.groups[group].read(sources.values(), self._partitions)
        ours = self._own.groups[group].read(sources, self._partitions)
        moves: dict[tuple[str, int], Commit] = {}
        gaps: list[str] = []
        is_behind = False
        for topic, source_topic in sources.items():
            due = {}
            for one in self._partitions:
                there = theirs.get((source_topic, one))
                here = ours.get((topic, one))
                is_settled = self._settled.get((group, other.site, topic, one)) == (there, here)
                if there is not None and _may_move(there, here) and not is_settled:
                    due[one] = (there, here)
            targets = self._own.open(topic, due)
            for one, source in other.open(source_topic, due).items():
                there, here = due[one]
                target = targets[one]
                read = source.last_entry_before(there.offset)
                shared = last_shared(source, read, target) if read else None
                newest = target.newest
                is_reached = read is None or (
                    newest is not None and (newest.epoch, newest.number) >= (read.epoch, read.number)
                )
                is_behind = is_behind or not is_reached
                if shared is not None and shared.offset >= (here.offset if here else 0):
                    moves[topic, one] = Commit(shared.offset + 1, TRANSLATED)
                elif read is not None and _begins_after(target, read.number):
                    gaps.append(f"{target} begins after index {read.number}, which the group has reached")
                elif is_reached:
                    self._settled[group, other.site, topic, one] = (there, here)
        self._own.groups[group].move(moves)
        if gaps:
            raise Failed(f"{gaps[0]}; let it catch up at {other.site}, or it will skip entries when it moves")
        return not is_behind

    def leave_replaced(self, group: str) -> None:
        """Move a group to the end of the generations that a failback has replaced, so that it does not read them."""
        if self._names.generation == 1:
            return
        generations = self._own.generations(self._topics)
        offsets = self._own.groups[group]
        ours = offsets.read([topic for topics in generations.values() for topic in topics], self._partitions)
        moves: dict[tuple[str, int], Commit] = {}
        for current, *replaced in generations.values():
            for topic in replaced:
                moves.update(self._ends(ours, topic, current))
        offsets.move(moves)

    def _ends(self, ours: Commits, replaced: str, current: str) -> Iterator[tuple[tuple[str, int], Commit]]:
        """Yield the end of each replaced partition, unless only it has entries that the group has not read."""
        for one, old in self._own.open(replaced, self._partitions).items():
            commit = ours.get((replaced, one))
            if (commit.offset if commit else old.offsets.start) >= old.offsets.stop:
                continue
            if commit is not None and (current, one) not in ours:
                unread = next(old.labels_from(max(commit.offset, old.offsets.start)), None)
                new = self._own.open(current, (one,))[one]
                if unread is not None and (new.oldest is None or _begins_after(new, unread.number)):
                    continue
            yield (replaced, one), Commit(old.offsets.stop, REPLACED)


def _may_move(there: Commit, here: Commit | None) -> bool:
    """Whether a commit at another site says something about this one.

    A translated offset never overrides a consumer's own commit, or it would undo an operator's reset of the offsets.
    """
    if there.metadata == TRANSLATED:
        return here is None or here.metadata == TRANSLATED
    return there.metadata != REPLACED


def _begins_after(partition: OutputPartition, index: int) -> bool:
    return partition.oldest is not None and partition.oldest.number > index and not partition.is_whole
