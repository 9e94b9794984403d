"""Asks both sites of a takeover for its fork report. The old one may be away: then only the new one speaks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, closing
from typing import Any

from finality.core.errors import DependencyError, IntegrityFault, UsageError
from finality.core.hashing import stream_id
from finality.core.log.control_topic import ControlLog
from finality.core.log.read_entries import CertifiedEntry
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.resend import source_topics
from finality.kafka.send_command import read_control
from finality.kafka.unread_sources import UnreadSource, unread_sources
from finality.settings import Context
from finality.site.fork.partition import KafkaPartition
from finality.site.fork.report import Histories, Keep, Progress, Takeover, opening_of, report_of, takeover_of
from finality.site.jobs import history_of
from finality.site.open_site import OpenSite, open_site

__all__ = ["fork_of", "newest_control", "was_planned"]


def fork_of(
    context: Context,
    epoch: int = 0,
    keep: Keep = lambda orphan, record: None,
    progress: Progress = lambda done, total: None,
) -> tuple[dict[str, Any], str]:
    """The report of an epoch's takeover, 0 = the last one, and why the old site was not asked, "" where it was.

    Raises as `report_of` and `takeover_of` do; `DependencyError` when the new site does not answer.
    """
    site, control = newest_control(context)
    takeover = takeover_of(site.genesis_value, control.commands, epoch)
    new = open_site(context, takeover.sides.new.site, takeover.sides.new.generation)
    old: OpenSite | None = None
    trouble = ""
    try:
        old = open_site(context, takeover.sides.old.site, takeover.sides.old.generation)
    except DependencyError as error:
        trouble = str(error)

    def now_of(partition: int, job: str) -> str:
        _, entries, _ = history_of(new, job, [partition])
        return _outcome_of(entries)

    def unread() -> list[UnreadSource]:
        assert old is not None
        return unread_sources(old.kafka, old.names.group("ingest"), old.names.raw(""))

    with ExitStack() as open_ones:

        def partition_of(handle: OpenSite, kind: str, number: int) -> KafkaPartition:
            found = KafkaPartition(handle.kafka, handle.names.topic(kind), number)
            open_ones.callback(found.close)
            return found

        there = old
        report = report_of(
            takeover,
            Histories(
                site.genesis_value,
                lambda kind, number: partition_of(new, kind, number),
                (lambda kind, number: partition_of(there, kind, number)) if there is not None else None,
                now_of,
                unread,
                next(read_to_end(site.kafka, site.names.control, 0, takeover.given[0].offset)),
                read_control(old.kafka, old.names).commands if old is not None else (),
            ),
            keep,
            progress,
        )
    if old is not None:
        names = source_topics(old.kafka, old.names.raw(""))
        for source in [row["source"] for row in report["orphans"] if row["source"] is not None]:
            source["topic"] = names.get(source["topic"], source["topic"])
    return report, trouble


def was_planned(context: Context, takeover: Takeover) -> bool:
    """Whether the old site had passed its log on: then both have one history. The log tells it for a year and more, the
    input only for days. After that, or if the new site was removed or replaced, the control topic says how the takeover
    was ordered. Raises `Failed` while the new site does not lead everywhere."""
    if takeover.sides.new.site in context.sites:
        try:
            return all(_planned_partitions(context, takeover))
        except IntegrityFault as error:
            if error.name != "RETENTION_OVERTOOK":
                raise
    return takeover.epoch not in newest_control(context)[1].forced


def _planned_partitions(context: Context, takeover: Takeover) -> Iterator[bool]:
    new = open_site(context, takeover.sides.new.site, takeover.sides.new.generation)
    for number in range(new.genesis.partitions):
        with closing(KafkaPartition(new.kafka, new.names.topic("log"), number)) as log:
            yield opening_of(log, stream_id(new.genesis_value, number), takeover, number).is_planned


def newest_control(context: Context) -> tuple[OpenSite, ControlLog]:
    """The site whose control topic knows the latest epoch, of those that answer, and its commands.

    Raises `DependencyError` when none does, `UsageError` where there is one site only.
    """
    if len(context.sites) < 2:
        raise UsageError(f"{context.path} defines only one site; add the other one, such as a table [sites.dr]")
    found: tuple[OpenSite, ControlLog] | None = None
    troubles = []
    for name in context.sites:
        try:
            site = open_site(context, name)
            control = read_control(site.kafka, site.names)
        except DependencyError as error:
            troubles.append(str(error))
            continue
        if found is None or control.last > found[1].last:
            found = site, control
    if found is None:
        raise DependencyError(troubles[0])
    return found


def _outcome_of(entries: list[CertifiedEntry]) -> str:
    """The last outcome in the entries about a job."""
    words = [str(document["outcome"]) for document in (row.decoded() for row in entries) if "outcome" in document]
    return words[-1] if words else ""
