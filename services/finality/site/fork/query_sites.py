"""Queries both sites of a takeover for its fork report. If the old site is unreachable, only the new one is used."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from functools import cache, partial
from typing import Any

from finality.core.errors import DependencyError, FinalityError, IntegrityFault, UsageError
from finality.core.hashing import stream_id
from finality.core.log.control_topic import ControlLog, Numbered
from finality.core.records import Record
from finality.core.results.latest_entry import latest_entry_of
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.client.errors import TopicAbsent
from finality.kafka.client.read_to_end import describe, read_to_end
from finality.kafka.replay_dead_letters import source_topics
from finality.kafka.send_command import read_control
from finality.kafka.unread_sources import UnreadSource, unread_sources
from finality.settings import Context
from finality.site.fork.partition_reader import KafkaPartition
from finality.site.fork.report import Histories, Keep, Progress, Takeover, opening_of, report_of, takeover_of
from finality.site.jobs import entries_left
from finality.site.open_site import KnownSites, OpenSite


def fork_of(
    context: Context,
    epoch: int = 0,
    keep: Keep | None = None,
    progress: Progress = lambda done, total: None,
    sites: KnownSites | None = None,
    in_order: bool = True,
    *,
    needs_old_topics: bool = False,
) -> tuple[dict[str, Any], str]:
    """Return the fork report of an epoch (0 for the latest), and why the old site could not be read, or "".

    Partitions are compared concurrently, unless `keep` must see their records `in_order`. Raises as `report_of` and
    `takeover_of` do, and `DependencyError` if the new site is unreachable. With `needs_old_topics`, it raises
    RETENTION_OVERTOOK if those no longer exist.
    """
    sites = sites or KnownSites(context)
    site, control = newest_control(context, sites)
    takeover = takeover_of(site.genesis_value, control.commands, epoch)
    if takeover.is_restore:
        raise UsageError(f"a restore began epoch {takeover.epoch}, so there is no other history to compare")
    new = sites.open(*takeover.sides.new)
    old: OpenSite | None = None
    commands: Sequence[Numbered] = ()
    trouble = ""
    try:
        old = sites.open(*takeover.sides.old)
        commands = read_control(old.kafka, old.names).commands
        if not needs_old_topics:
            describe(old.kafka, old.names.topic("input"))
    except DependencyError as error:
        old = None
        trouble = str(error)
    except TopicAbsent:
        old = None
        commands = ()
        trouble = "its topics from that time no longer exist, so such records are lost unless producers send them again"

    outcomes_in = cache(partial(_latest_outcomes, new))

    def unread() -> list[UnreadSource]:
        assert old is not None
        return unread_sources(old.kafka, old.names.group("ingest"), old.names.raw(""))

    histories = Histories(
        site.genesis_value,
        partial(_partition_of, new),
        partial(_partition_of, old) if old is not None else None,
        lambda partition, job: outcomes_in(partition).get(job, ""),
        unread,
        epoch_record(site, takeover),
        commands,
    )
    if keep is None:
        report = report_of(takeover, histories, progress=progress, each=map_concurrently)
    else:
        report = report_of(takeover, histories, keep, progress, map if in_order else map_concurrently)
    sources = [row["source"] for row in report["orphans"] if row["source"] is not None]
    if old is not None and sources:
        names = source_topics(old.kafka, old.names.raw(""))
        for source in sources:
            source["topic"] = names.get(source["topic"], source["topic"])
    return report, trouble


def epoch_record(site: OpenSite, takeover: Takeover) -> Record:
    """Return the record of a takeover's epoch command from the control topic in which the takeover was found."""
    offset = takeover.given[0].offset
    return next(read_to_end(site.kafka, site.names.control, 0, offset, upto=offset + 1))


def _partition_of(site: OpenSite, kind: str, number: int) -> KafkaPartition:
    return KafkaPartition(site.kafka, site.names.topic(kind), number)


def was_planned(context: Context, takeover: Takeover, sites: KnownSites | None = None) -> bool:
    """Whether the old site handed its log over, in which case both sites share one history.

    This is read from the certified log, which is retained for a year or more, whereas the input lasts only days. After
    that, or if the new site was removed or replaced, the control topic shows how the takeover was requested. Raises
    `Failed` while the new site is not active in every partition.
    """
    sites = sites or KnownSites(context)
    if takeover.sides.new.site in context.sites:
        try:
            return _is_planned_everywhere(sites.open(*takeover.sides.new), takeover)
        except IntegrityFault as error:
            if error.name != "RETENTION_OVERTOOK":
                raise
    return takeover.epoch not in newest_control(context, sites)[1].forced


class _Forced(Exception):
    """Ends the check early, because one partition that was not handed over makes the takeover a failover."""


def _is_planned_everywhere(new: OpenSite, takeover: Takeover) -> bool:
    def require_planned(number: int) -> None:
        with closing(_partition_of(new, "log", number)) as log:
            if not opening_of(log, stream_id(new.genesis_value, number), takeover, number).is_planned:
                raise _Forced

    try:
        map_concurrently(require_planned, range(new.genesis.partitions))
    except _Forced:
        return False
    return True


def newest_control(context: Context, sites: KnownSites | None = None) -> tuple[OpenSite, ControlLog]:
    """Return the reachable site whose control topic has the latest epoch, and its commands.

    Raises `DependencyError` if no site is reachable, and `UsageError` if only one is configured.
    """
    if len(context.sites) < 2:
        raise UsageError(f"{context.path} defines only one site; add the other one, such as a table [sites.dr]")
    known = sites or KnownSites(context)

    def ask(name: str) -> tuple[OpenSite, ControlLog] | FinalityError:
        try:
            site = known.open(name)
            return site, read_control(site.kafka, site.names)
        except (DependencyError, TopicAbsent) as error:  # A site that has lost its disks has no topics.
            return error

    answers = map_concurrently(ask, context.sites)
    found = [answer for answer in answers if not isinstance(answer, FinalityError)]
    if not found:
        raise next((one for one in answers if isinstance(one, TopicAbsent)), DependencyError(str(answers[0])))
    return max(found, key=lambda answer: answer[1].authority)


def _latest_outcomes(site: OpenSite, partition: int) -> dict[str, str]:
    """Return the last outcome of each job in a partition. Few reports need this, because it scans the log."""
    latest: dict[str, tuple[int, str]] = {}
    for job, entry in map(latest_entry_of, entries_left(site, partition)):
        if entry is not None and entry.outcome:
            latest[job] = max(latest.get(job, (0, "")), (entry.index, entry.outcome))
    return {job: outcome for job, (_, outcome) in latest.items()}
