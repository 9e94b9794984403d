"""Simulates an operator, who sends commands and closes the gaps where retention deleted unread source records."""

from __future__ import annotations

from typing import Any, NamedTuple

from finality.core.hashing import encode
from finality.core.interfaces import SourcePartition
from finality.core.log.commands import CommandRecord
from finality.core.log.control_topic import ControlLog
from finality.core.records import COMMAND, FORCED, KIND
from finality.lab.simulation.models.consumer_group import ModelGroup
from finality.lab.simulation.models.kafka import ModelCluster
from finality.lab.simulation.places import Takeover


class Gap(NamedTuple):
    """The offsets of a source partition, since <= x < upto, that retention deleted before they were read."""

    place: SourcePartition
    since: int
    upto: int


def control_of(cluster: ModelCluster) -> ControlLog:
    """Return the accepted commands in a site's control topic."""
    log = ControlLog()
    for record in cluster.topics["control"][0].records:
        log.read(record)
    return log


def record_epoch(cluster: ModelCluster, takeover: Takeover) -> None:
    """Append a takeover's epoch command to a control topic, unless that has reached the epoch."""
    if control_of(cluster).last[0] < takeover.epoch:
        site, generation = takeover.new.home
        value = encode(CommandRecord(epoch=takeover.epoch, number=0, op="epoch", site=site, generation=generation))
        forced = [(FORCED, takeover.kind.encode())] if takeover.is_forced else []
        cluster.append("control", 0, None, value, [(KIND, COMMAND), *forced])


def command(cluster: ModelCluster, **fields: Any) -> None:
    """Append a command with the next number to the control topic."""
    epoch, number = control_of(cluster).last
    value = encode(CommandRecord(epoch=epoch, number=number + 1, **fields))
    cluster.append("control", 0, None, value, ((KIND, COMMAND),))


def close_gaps(group: ModelGroup) -> list[Gap]:
    """Declare the offsets that ingest can no longer read, as `finality sources close-gap` does for each partition."""
    gaps = []
    for place in group.places:
        since = group.resume(place)
        upto = group.cluster.topics[place.topic][place.partition].first
        if since < upto:
            names = {"topic": place.topic_id, "partition": place.partition}
            command(group.cluster, op="gap", since=since, upto=upto, **names)
            gaps.append(Gap(place, since, upto))
    return gaps
