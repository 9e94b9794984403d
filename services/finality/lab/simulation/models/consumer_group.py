"""A model of a consumer group over source topics: partitions move between members, and a frozen member does not know.

A member that was not heard of for ten seconds loses its partitions to the others, and goes on with what it had fetched
until it asks again: its commits are refused, its appends land. Left out: callbacks, strategies, several groups.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from finality.core.errors import Retry
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.log.control_topic import ControlLog
from finality.lab.simulation.models.kafka import ModelCluster, Partition
from finality.lab.simulation.models.network import NetworkLink
from finality.lab.simulation.world import MS, SECOND

__all__ = ["ModelGroup", "ModelGroupReader", "ModelLag"]

_SESSION = 10 * SECOND
_LAG = SECOND
_LOOK = 200 * MS


def _name_of(place: SourcePartition) -> tuple[str, int]:
    return place.topic, place.partition


class ModelGroup:
    """The coordinator. places: all source partitions. committed: next offset to read, by place. former: the
    partitions of topics that were deleted and created again."""

    def __init__(self, cluster: ModelCluster, topics: Sequence[str]) -> None:
        self.cluster = cluster
        self.committed: dict[SourcePartition, int] = {}
        self.places = [
            SourcePartition(topic, f"id-{topic}", partition.number)
            for topic in topics
            for partition in cluster.topics[topic]
        ]
        self.former: dict[SourcePartition, Partition] = {}
        self._owners: dict[tuple[str, int], ModelGroupReader | None] = dict.fromkeys(map(_name_of, self.places))
        self._control = ControlLog()
        self._control_read = 0
        self._heard: dict[ModelGroupReader, int] = {}

    def resume(self, place: SourcePartition) -> int:
        """The next offset to read: the committed one, without any the first; or behind a gap that a command closed."""
        records = self.cluster.topics["control"][0].records
        for record in records[self._control_read :]:
            self._control.read(record)
        self._control_read = len(records)
        first = self.cluster.topics[place.topic][place.partition].first
        return self._control.over_gaps(place.topic_id, place.partition, self.committed.get(place, first))

    def recreate(self, topic: str) -> None:
        """The topic is empty and has a new id. As in Kafka, its members keep it and notice nothing."""
        partitions = self.cluster.topics[topic]
        self.former |= {place: partitions[place.partition] for place in self.places if place.topic == topic}
        self.cluster.topics[topic] = [Partition(topic, partition.number) for partition in partitions]
        self.places = [
            place._replace(topic_id=f"{place.topic_id}+") if place.topic == topic else place for place in self.places
        ]

    def hear(self, member: ModelGroupReader) -> list[SourcePartition]:
        """A member asks what it holds now. Partitions that it should give up are free afterwards."""
        now = self.cluster.world.now
        self._heard[member] = now
        for other, heard in list(self._heard.items()):
            if now - heard > _SESSION:
                self.leave(other)
        members = list(self._heard)
        for number, place in enumerate(self._owners):
            wanted = members[number % len(members)]
            owner = self._owners[place]
            if (owner is member and wanted is not member) or (owner is None and wanted is member):
                self._owners[place] = None if owner is member else member
        return [place for place in self.places if self._owners[_name_of(place)] is member]

    def leave(self, member: ModelGroupReader) -> None:
        """A member is gone, or taken for dead."""
        self._heard.pop(member, None)
        for place, owner in self._owners.items():
            if owner is member:
                self._owners[place] = None

    def commit(self, member: ModelGroupReader, offsets: Sequence[tuple[SourcePartition, int]]) -> None:
        """Store offsets of places that the member holds. Raises `Retry` otherwise."""
        if any(self._owners[_name_of(place)] is not member for place, _ in offsets):
            raise Retry("the group moved on")
        self.committed.update(offsets)


class ModelGroupReader:
    """A `GroupReader` of the process that makes it. owed: by topic id and partition, offsets from which on records must
    be read again, whatever was committed."""

    def __init__(
        self, group: ModelGroup, link: NetworkLink, owed: Callable[[], dict[tuple[str, int], int]] = dict
    ) -> None:
        self._owed = owed
        self._group = group
        self._world = group.cluster.world
        self._link = link
        self._held: dict[SourcePartition, int] = {}
        self._opened: list[tuple[SourcePartition, int]] = []
        self._closed: list[SourcePartition] = []

    def poll(self, limit: int, timeout_s: float) -> list[RawRecord]:
        """Up to `limit` records of partitions held now."""
        self._follow()
        found = self._take(limit)
        self._world.sleep(int(timeout_s * SECOND) if not found else self._link.delay())
        return found

    def opened(self) -> list[tuple[SourcePartition, int]]:
        """Sessions opened since the last call."""
        opened, self._opened = self._opened, []
        return opened

    def closed(self) -> list[SourcePartition]:
        """Partitions that went away since the last call."""
        closed, self._closed = self._closed, []
        return closed

    def unread(self) -> dict[SourcePartition, int]:
        """Nobody asks here."""
        return {}

    def topic_ids(self) -> dict[str, str]:
        """See `SourceWatch`."""
        return {place.topic: place.topic_id for place in (self._held if self._link.is_cut else self._group.places)}

    def rejoin(self) -> None:
        """See `SourceWatch`."""
        self._closed += self._held
        self._held, self._opened = {}, []

    def commit(self, offsets: Sequence[tuple[SourcePartition, int]]) -> None:
        """Store resume offsets."""
        if self._link.is_cut:
            self._world.sleep(500 * MS)
            raise Retry("the coordinator does not answer")
        self._world.sleep(self._link.delay())
        self._group.commit(self, offsets)

    def close(self) -> None:
        """Leave the group."""
        self._group.leave(self)

    def _follow(self) -> None:
        if self._link.is_cut:
            return
        places = self._group.hear(self)
        for place in [place for place in self._held if _name_of(place) not in map(_name_of, places)]:
            del self._held[place]
            self._closed.append(place)
        for place in places:
            if _name_of(place) not in map(_name_of, self._held):
                resume = self._group.resume(place)
                resume = min(resume, self._owed().get((place.topic_id, place.partition), resume))
                self._held[place] = resume
                self._opened.append((place, resume))

    def _take(self, limit: int) -> list[RawRecord]:
        found: list[RawRecord] = []
        if self._link.is_cut:
            return found
        for place, at in self._held.items():
            partition = self._group.cluster.topics[place.topic][place.partition]
            if at < partition.first:
                raise partition.overtaken(at)
            found += [RawRecord(place, record) for record in partition.held(at, at + limit)]
            self._held[place] = max(at, min(at + limit, len(partition.records)))
        return found


class ModelLag:
    """A `LagWatch`: log time is held while a source record older than a second is unread, and while nobody answers.
    own: the sources are those of the watcher's own site; another one that does not answer holds nothing."""

    def __init__(self, group: ModelGroup, link: NetworkLink, own: bool = True) -> None:
        self._own = own
        self._group = group
        self._world = group.cluster.world
        self._link = link
        self._looked_at = -_LAG
        self._answer = ""

    def held(self) -> str:
        """Why log time is held, "" while it may run."""
        now = self._world.now
        if now - self._looked_at >= _LOOK and not self._link.is_cut:
            self._looked_at = now
            self._answer = next(filter(None, map(self._late, self._group.places)), "")
        silence = "no broker answers" if self._own else ""
        return self._answer if now - self._looked_at <= _LAG else silence

    def _late(self, place: SourcePartition) -> str:
        landed = self._group.cluster.topics[place.topic][place.partition].landed
        unread = self._group.resume(place)
        is_late = unread < len(landed) and self._world.now - landed[unread] > _LAG
        return f"{place.topic}/{place.partition} {unread}" if is_late else ""
