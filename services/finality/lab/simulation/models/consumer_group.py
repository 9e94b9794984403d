"""A model of a consumer group on the source topics, including rebalances that a paused member does not notice.

A member that is silent for ten seconds loses its partitions to the others. Until its next poll it continues with the
records that it had fetched: its commits are refused, but its appends succeed. Callbacks, assignment strategies and
multiple groups are not modelled.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from finality.core.errors import Retry
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.log.control_topic import ControlLog
from finality.lab.simulation.models.kafka import ModelCluster, Partition
from finality.lab.simulation.models.network import NetworkLink
from finality.lab.simulation.scheduler import MS, SECOND

_SESSION = 10 * SECOND
_LAG = SECOND
_LOOK = 200 * MS


def _name_of(place: SourcePartition) -> tuple[str, int]:
    return place.topic, place.partition


class ModelGroup:
    """The group coordinator.

    `places` lists all source partitions, and `committed` holds the next offset to read for each. `former` holds the
    partitions of topics that were deleted and created again.
    """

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
        """Return the next offset to read: the committed one or else the first, moved past any gap that was closed."""
        records = self.cluster.topics["control"][0].records
        for record in records[self._control_read :]:
            self._control.read(record)
        self._control_read = len(records)
        first = self.cluster.topics[place.topic][place.partition].first
        return self._control.over_gaps(place.topic_id, place.partition, self.committed.get(place, first))

    def recreate(self, topic: str) -> None:
        """Recreate the topic, empty and with a new ID. As in Kafka, members keep their assignment and do not notice."""
        partitions = self.cluster.topics[topic]
        self.former |= {place: partitions[place.partition] for place in self.places if place.topic == topic}
        self.cluster.topics[topic] = [Partition(topic, partition.number) for partition in partitions]
        self.places = [
            place._replace(topic_id=f"{place.topic_id}+") if place.topic == topic else place for place in self.places
        ]

    def hear(self, member: ModelGroupReader) -> list[SourcePartition]:
        """Handle a member's heartbeat: revoke the partitions that it must give up, and return its assignment."""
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
        """Remove a member that has left or timed out."""
        self._heard.pop(member, None)
        for place, owner in self._owners.items():
            if owner is member:
                self._owners[place] = None

    def expire_dead(self) -> None:
        """Remove the members whose process was killed, as if their sessions had timed out."""
        for member in [member for member in self._heard if member.is_dead]:
            self.leave(member)

    def commit(self, member: ModelGroupReader, offsets: Sequence[tuple[SourcePartition, int]]) -> None:
        """Commit offsets. Raises `Retry` unless the member owns all these partitions."""
        if any(self._owners[_name_of(place)] is not member for place, _ in offsets):
            raise Retry("the group moved on")
        self.committed.update(offsets)


class ModelGroupReader:
    """A `GroupReader` for the process that creates it.

    `owed` returns the offsets, by topic ID and partition, from which records must be read again regardless of the
    committed offsets.
    """

    def __init__(
        self, group: ModelGroup, link: NetworkLink, owed: Callable[[], dict[tuple[str, int], int]] = dict
    ) -> None:
        self._owed = owed
        self._group = group
        self._world = group.cluster.world
        self._task = self._world.running
        self._link = link
        self._held: dict[SourcePartition, int] = {}
        self._opened: list[tuple[SourcePartition, int]] = []
        self._closed: list[SourcePartition] = []

    @property
    def is_dead(self) -> bool:
        """Whether the process that created this reader was killed."""
        return self._task is not None and self._task.is_killed

    def poll(self, limit: int, timeout_s: float) -> list[RawRecord]:
        """Return up to `limit` records from the currently assigned partitions."""
        self._follow()
        found = self._take(limit)
        self._world.sleep(int(timeout_s * SECOND) if not found else self._link.delay())
        return found

    def opened(self) -> list[tuple[SourcePartition, int]]:
        """Return the partitions assigned since the last call, each with its start offset."""
        opened, self._opened = self._opened, []
        return opened

    def closed(self) -> list[SourcePartition]:
        """Return the partitions revoked since the last call."""
        closed, self._closed = self._closed, []
        return closed

    def unread(self) -> dict[SourcePartition, int]:
        """Return nothing, because the simulation does not use this."""
        return {}

    def topic_ids(self) -> dict[str, str]:
        """Return the current ID of each source topic, or the last known one while the link is down."""
        return {place.topic: place.topic_id for place in (self._held if self._link.is_cut else self._group.places)}

    def rejoin(self) -> None:
        """Release all partitions, so that each is assigned again at its committed offset."""
        self._closed += self._held
        self._held = {}
        self._opened = []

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
    """A `LagWatch` that holds log time while a source record older than a second is unread, or no broker responds.

    `own` is true if the sources are at the watcher's own site. An unreachable source at another site does not hold log
    time.
    """

    def __init__(self, group: ModelGroup, link: NetworkLink, own: bool = True) -> None:
        self._own = own
        self._group = group
        self._world = group.cluster.world
        self._link = link
        self._looked_at = -_LAG
        self._answer = ""

    def held(self) -> str:
        """Return why log time is held, or "" if it may advance."""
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
