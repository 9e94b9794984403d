"""Closes a gap that retention left in a source topic, with a command that every partition's log records."""

from __future__ import annotations

from functools import partial
from typing import Any

from finality.core.log.commands import CommandRecord
from finality.core.log.ticks import EVERY_SOURCE
from finality.kafka.client.group_reader import progress_of
from finality.kafka.client.read_to_end import start_offsets
from finality.kafka.recover_source_offsets import offset_behind
from finality.kafka.send_command import read_control
from finality.kafka.setup.whole_namespace import topic_names
from finality.site.active_site import give_command
from finality.site.open_site import OpenSite


def source_gaps(site: OpenSite) -> list[dict[str, Any]]:
    """The open gaps of all source topics, each as `close_gap` describes it."""
    found = []
    for topic in topic_names(site.kafka, site.names.raw("")):
        cut = [partition for partition, first in start_offsets(site.kafka, topic).items() if first]
        found += [_gap_of(site, topic, partition)[0] for partition in cut]
    return [gap for gap in found if gap["since"] < gap["upto"]]


def _gap_of(site: OpenSite, topic: str, partition: int) -> tuple[dict[str, Any], str]:
    """Return the offsets of a source partition that retention deleted unread (possibly none), and the topic's ID."""
    stood = partial(offset_behind, site.kafka, site.names)
    standing = progress_of(site.kafka, site.names.group("ingest"), topic, partition, stood)
    closed = read_control(site.kafka, site.names)  # Ingest may not yet have passed a gap that is already closed.
    since = closed.over_gaps(standing.topic_id, partition, standing.committed)
    gap = {"closed": False, "partition": partition, "since": since, "topic": topic, "upto": standing.first}
    return gap, standing.topic_id


def close_gap(site: OpenSite, source: str, partition: int) -> dict[str, Any]:
    """Append a command with the offsets that ingest can no longer read, if there are any, and return the gap.

    The lost offsets run from `since` to just before `upto`. Raises `UsageError` for a source or partition that does not
    exist.
    """
    return record_gap(site, *_gap_of(site, site.names.raw(source), partition), EVERY_SOURCE)


def record_gap(site: OpenSite, gap: dict[str, Any], topic_id: str, scope: str) -> dict[str, Any]:
    """Append the command that accepts the loss of a range of source offsets, unless the range is empty.

    `scope` covers the jobs whose reports the topic can hold, as in a tick. It is "" if no Source reads the topic.
    """
    partition = gap["partition"]
    since = gap["since"]
    upto = gap["upto"]
    if since >= upto:
        return gap
    give_command(
        site,
        lambda epoch, number: CommandRecord(
            epoch=epoch,
            number=number,
            op="gap",
            job=scope,
            partition=partition,
            since=since,
            topic=topic_id,
            upto=upto,
        ),
    )
    return {**gap, "closed": True}
