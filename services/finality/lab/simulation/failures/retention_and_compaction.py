"""Simulates how brokers delete records over time, by retention and by compaction, within the planned topic settings.

The planned retention is longer than any outage, so it deletes only records that nothing needs any more. A record is
still needed by a reader that has not reached it, by the checkpoint from which a replica would restart, by the copier,
or by a dead letter that must include its bytes. The log is retained much longer, and is not touched here. A service
that retention overtakes anyway stops with a named error.
"""

from __future__ import annotations

from finality.core.log.partition_copy import InputTail
from finality.core.log.read_entries import LogView
from finality.core.quorum.state_topic import Contents, decode_commit
from finality.core.records import COPY, decode_copy
from finality.core.results.output_record import index_of
from finality.lab.simulation.reread_sources import not_replicated
from finality.lab.simulation.scheduler import MS
from finality.lab.simulation.simulated_site import SimulatedSite
from finality.workers.projector import Projector


def compact(site: SimulatedSite) -> None:
    """Compact the `state` topic at both sites."""
    for place in site.places:
        for partition in place.cluster.topics["state"]:
            partition.compact()


def retire(site: SimulatedSite, until: int) -> None:
    """Delete the source and input records that are no longer needed. Retry until the time `until`, in ns."""
    if site.is_series:  # New topics are copied from the start, because the model has no copy of a saved state.
        return
    owed = not_replicated(*site.places) if site.second is not None else {}
    for place in site.group.places:
        resume = site.group.resume(place)
        until_there = min(resume, owed.get((place.topic_id, place.partition), resume))
        site.cluster.topics[place.topic][place.partition].retire(until_there)
    for number, partition in enumerate(site.cluster.topics["input"]):
        needed = (partition.reached(), _flushed(site, number), _projected(site, number), _copied(site, number))
        if min(needed) > partition.first:
            partition.retire(min(needed))
            site.world.note("input.retired", partition.first)
        elif site.world.now < until:
            site.world.after(100 * MS, lambda: retire(site, until))
            return


def overtake(site: SimulatedSite) -> None:
    """Delete all current source records, including those that have not been read."""
    for place in site.group.places:
        partition = site.cluster.topics[place.topic][place.partition]
        partition.retire(len(partition.records))


def recreate(site: SimulatedSite, topic: str, until: int) -> None:
    """Delete and recreate a source topic once all its records have been read. Retry until the time `until`, in ns."""
    places = [place for place in site.group.places if place.topic == topic]
    partitions = site.cluster.topics[topic]
    if all(site.group.resume(place) == len(partitions[place.partition].records) for place in places):
        site.group.recreate(topic)
        site.world.note("source.recreated", topic)
    elif site.world.now < until:
        site.world.after(50 * MS, lambda: recreate(site, topic, until))


def _flushed(site: SimulatedSite, partition: int) -> int:
    """Return the input offset of the latest checkpoint."""
    contents = Contents()
    for record in site.cluster.topics["state"][partition].held():
        contents.read(record.key, record.value)
    marker = decode_commit(contents.marker or b"")
    return marker.offset if marker is not None else 0


def _projected(site: SimulatedSite, partition: int) -> int:
    """Return the lowest input offset that a projector may still need.

    That is the input of the first entry that is after the last dead letter, or that some projector has not reached. An
    input position is never greater than its offset, so it is a safe bound.
    """
    if not all(loop.drained() for _, loop in site.living() if isinstance(loop, Projector)):
        return 0
    letters, log = (site.cluster.topics[topic][partition] for topic in ("dead-letters", "log"))
    tail = (index_of(letters.records[-1].headers) or 0) if letters.records else 0
    reached = log.reached()
    view = LogView(site.genesis, partition, site.home)
    for record in log.records:
        for row in view.read(record):
            if row.number > tail or record.offset >= reached:
                return row.position - 1
    return max(view.tip.position - 1, 0)


def _copied(site: SimulatedSite, partition: int) -> int:
    """Return the source offset of the last input record that the second site has accepted.

    A record copied after the command that made that site active is rejected there.
    """
    place = site.cluster.topics["input"][partition]
    if site.second is None:
        return len(place.records)
    tail = InputTail(site.second.home)
    last = 0
    for record in site.second.cluster.topics["input"][partition].records:
        mark = decode_copy(dict(record.headers).get(COPY))
        if not tail.take(record) and mark is not None:
            last = mark.offset
    return last
