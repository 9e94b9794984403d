"""Decides whether an installation can switch to the newest fold version, from the reports of its processes.

It needs only Kafka, because a voter usually cannot reach the Redis of another site.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from finality.core.errors import FinalityError
from finality.core.log.genesis import FOLD_VERSION, Voters
from finality.core.partition_slots import slot_of
from finality.site.changes.fold_switch import FIRST_ACCEPTING_VERSION
from finality.site.changes.process_reports import ProcessReport, processes_of
from finality.site.open_site import OpenSite, open_site


class Obstacle(NamedTuple):
    """A process that prevents the switch. `subject` stays the same when it restarts, and `text` says what is wrong."""

    site: str
    subject: str
    text: str


class Readiness(NamedTuple):
    """The running processes of all sites, and those that prevent the switch."""

    reports: list[ProcessReport]
    obstacles: list[Obstacle]


def readiness_of(site: OpenSite, rules: Sequence[Voters], now_ms: int) -> Readiness:
    """Check every site in `rules`, because the standbys process the same log. An unreadable site is an obstacle."""
    found = Readiness([], [])
    for rule in rules:
        try:
            reports = processes_of(site if rule.site == site.name else open_site(site.context, rule.site), now_ms)
        except FinalityError as error:
            text = f"the voters of site {rule.site} cannot be checked: {error}"
            found.obstacles.append(Obstacle(rule.site, "voters", text))
            continue
        found.reports.extend(reports)
        found.obstacles.extend(_obstacles(rule, reports, site.genesis.partitions))
    return found


def is_postponed(fold: int, reports: Iterable[ProcessReport]) -> bool:
    """Whether any process postpones the automatic switch of a site that has this fold version."""
    return FIRST_ACCEPTING_VERSION <= fold < FOLD_VERSION and any(row.postpones_fold_switch for row in reports)


def _obstacles(rule: Voters, reports: Sequence[ProcessReport], partitions: int) -> list[Obstacle]:
    site = rule.site
    found = [
        Obstacle(site, row.voter or row.role, f"{row.process} at site {site} runs an older release")
        for row in reports
        if row.fold < FOLD_VERSION
    ]
    for voter in rule.voters:
        served = {one for row in reports if row.voter == voter for one in slot_of(row.slot, partitions)}
        if len(served) < partitions:
            where = " for every partition" if served else ""
            found.append(Obstacle(site, voter, f"the voter {voter} at site {site} is not running{where}"))
    return found
