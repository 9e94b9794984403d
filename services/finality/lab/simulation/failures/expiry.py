"""What brokers remove in time, as the plan of the topics allows it: retention and the log cleaner.

Retention is planned longer than anybody is away, so it takes only what every service has behind it: a reader, the state
that the next life of a replica begins from, the copy at the second site, the dead letters that must carry their bytes.
The log is kept for much longer, and is not touched here. Who is overtaken all the same stops by name.
"""

from __future__ import annotations

from finality.core.log.copying import InputTail
from finality.core.log.read_entries import LogView
from finality.core.quorum.state_topic import Contents, decode_commit
from finality.core.records import COPY, decode_copy
from finality.core.results.plain_record import index_of
from finality.lab.simulation.simulated_site import Projection, SimulatedSite, owed_sources
from finality.lab.simulation.world import MS

__all__ = ["compact", "overtake", "recreate", "retire"]


def compact(site: SimulatedSite) -> None:
    """The log cleaner runs over `state`, at both sites."""
    for cluster in filter(None, (site.cluster, site.second and site.second.cluster)):
        for place in cluster.topics["state"]:
            place.compact()


def retire(site: SimulatedSite, until: int) -> None:
    """Old records of source topics and of the input vanish once nobody needs them. until: ns, when to give up."""
    owed = owed_sources(site) if site.second is not None else {}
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
    """Source records vanish before anybody read them: all that are there now."""
    for place in site.group.places:
        partition = site.cluster.topics[place.topic][place.partition]
        partition.retire(len(partition.records))


def recreate(site: SimulatedSite, topic: str, until: int) -> None:
    """Delete a source topic and create it again, once all its records were read. until: ns, when to give up."""
    places, partitions = [place for place in site.group.places if place.topic == topic], site.cluster.topics[topic]
    if all(site.group.resume(place) == len(partitions[place.partition].records) for place in places):
        site.group.recreate(topic)
        site.world.note("source.recreated", topic)
    elif site.world.now < until:
        site.world.after(50 * MS, lambda: recreate(site, topic, until))


def _flushed(site: SimulatedSite, partition: int) -> int:
    """The input record at which the last flushed state was taken."""
    contents = Contents()
    for record in site.cluster.topics["state"][partition].held():
        contents.read(record.key, record.value)
    marker = decode_commit(contents.marker or b"")
    return marker.offset if marker is not None else 0


def _projected(site: SimulatedSite, partition: int) -> int:
    """Where the first entry came from that is not among the dead letters, or that some projector has not passed yet. A
    position is an offset, or less."""
    if not all(loop.plain.drained() for _, loop in site.living() if isinstance(loop, Projection)):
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
    """The last record that the second site holds. A copy that came behind the command by which that site leads does not
    count there."""
    place = site.cluster.topics["input"][partition]
    if site.second is None:
        return len(place.records)
    tail, last = InputTail(site.second.home), 0
    for record in site.second.cluster.topics["input"][partition].records:
        mark = decode_copy(dict(record.headers).get(COPY))
        if not tail.take(record) and mark is not None:
            last = mark.offset
    return last
