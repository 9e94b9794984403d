"""Derives each site's role from all control topics, with the steps that remain after a takeover and its problems.

These problems complement the system alerts, which only a running voter can raise.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from finality.core.errors import FinalityError, UsageError
from finality.core.interfaces import ActiveSite
from finality.core.log.control_topic import ControlLog
from finality.core.log.genesis import FOLD_VERSION
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.retention.reader_warnings import Cluster, copy_warnings, reader_warnings
from finality.kafka.send_command import read_control
from finality.settings import Context
from finality.settings.flattened import has_actions
from finality.site.changes.fold_readiness import is_postponed
from finality.site.changes.process_reports import (
    ProcessReport,
    failure_alerts,
    missing_components,
    reports_once_started,
    running_voters,
    settings_status,
    stage_problems,
)
from finality.site.fork.query_sites import was_planned
from finality.site.fork.report import takeover_of
from finality.site.fork.takeovers import takeovers_of
from finality.site.open_site import OpenSite, open_site
from finality.site.parties import readiness_line
from finality.site.readiness import Verdict, active_verdict, standby_verdict
from finality.site.replication_lag import lag_of
from finality.site.status import status_of, tips_of, unknown_voter
from finality.site.status_lines import idle_line
from finality.site.status_summary import RecentFailover, summary_of
from finality.site.takeover.failback import left_by

Takeovers = Callable[[], Sequence[Mapping[str, Any]]]
_STARTING_MS = 120_000
_RECENT_S = 86_400  # The summary mentions a failover for this long.
_POSTPONED = (
    f"the switch to fold version {FOLD_VERSION} is postponed, so the site keeps its older rules; once you no longer "
    "need a rollback, run 'finality site fold' and remove FINALITY_POSTPONE_FOLD_SWITCH"
)


class Said(NamedTuple):
    """One site's view, from its control topic.

    `leads` is the active site, `is_forced` is true if that took over in a failover, and `generation` is that of this
    site's topics. `is_forked` is true if its topics hold a history that the active site did not continue.
    """

    leads: ActiveSite
    is_forced: bool
    generation: int
    is_forked: bool = False


class _Reading(NamedTuple):
    """What was read from one site. `site` is None if its Kafka could not be read."""

    document: dict[str, Any]
    site: OpenSite | None = None
    control: ControlLog = ControlLog()
    reports: Sequence[ProcessReport] = ()


def statuses_of(context: Context, names: Sequence[str], takeovers: Takeovers | None = None) -> list[dict[str, Any]]:
    """Return the status documents of these sites; see `schemas/cli/site-status.json`.

    The summary covers every site, so all are read, at the same time. `takeovers` can replace `takeovers_of` by a cache.
    """
    readings = dict(zip(context.sites, map_concurrently(partial(_read, context), context.sites), strict=True))
    opened = {name: row.site for name, row in readings.items() if row.site is not None}
    newest = max((row.control for row in readings.values()), key=lambda one: (one.leads is not None, one.authority))
    said = {
        name: Said(control.leads, control.is_forced, site.names.generation, _is_forked(name, opened, newest))
        for name, (_, site, control, _) in readings.items()
        if site is not None and control.leads is not None
    }
    active = max(said.values()).leads.site if said else ""
    judged = map_concurrently(lambda reading: _judged(reading, said, opened, active), readings.values())
    documents = {document["site"]: document for document, _ in judged}
    verdicts = {document["site"]: verdict for document, verdict in judged}
    reports = [report for reading in readings.values() for report in reading.reports]
    if active in documents and is_postponed(documents[active]["fold"] or 0, reports):
        documents[active]["warnings"] = [*documents[active].get("warnings", ()), _POSTPONED]
    problems = _count_problems(documents[active], verdicts[active]) if active in documents else 0
    failover = _recent_failover(context, newest, opened, takeovers or partial(takeovers_of, context, 1))
    automatic = readiness_line(next(iter(opened.values()))) if opened and context.failover.is_on else ""
    summary = summary_of(active, verdicts, problems, failover, automatic)
    return [{**documents[name], "summary": summary} for name in names]


def _read(context: Context, name: str) -> _Reading:
    document = status_of(context, name)
    if document["active"] is None:
        return _Reading(document)
    try:
        site = open_site(context, name)
        return _Reading(document, site, read_control(site.kafka, site.names), reports_once_started(site))
    except FinalityError as error:
        return _Reading({**document, "unreachable": [*document["unreachable"], str(error)]})


def _recent_failover(
    context: Context, newest: ControlLog, opened: Mapping[str, OpenSite], takeovers: Takeovers
) -> RecentFailover | None:
    """Return the latest takeover if it was a failover within the last day, from a site that is still configured."""
    age_s = (time.time_ns() - newest.forced_at) // 10**9
    if not newest.is_forced or newest.genesis is None or age_s > _RECENT_S:
        return None
    takeover = takeover_of(newest.genesis, newest.commands)
    old = takeover.sides.old.site
    if old not in context.sites or old == takeover.sides.new.site:
        return None
    found = RecentFailover(old, age_s, old in opened)
    if (recovery := newest.recoveries.get(takeover.epoch)) is not None and not recovery.has_commands:
        return found._replace(owed=0, changed=recovery.changed)
    with suppress(FinalityError):
        for row in takeovers() if old in opened and takeover.sides.new.site in opened else ():
            if row["epoch"] == takeover.epoch:
                return found._replace(owed=row["owed"], changed=row["changed"])
    return found


def _is_forked(name: str, opened: Mapping[str, OpenSite], newest: ControlLog) -> bool:
    """Whether a failover forked the site's history.

    The site's own log does not show this, because a voter may still certify the failover's command there.
    """
    site = opened[name]
    if not newest.forced or newest.leads is None or newest.leads.site == site.name:
        return False
    try:
        left = left_by(site.genesis_value, newest.commands, site.name)
    except UsageError:  # This site has never been active.
        return False
    if left.epoch not in newest.forced or left.sides.old.generation != site.names.generation:
        return False
    if left.sides.new.site in site.context.sites and left.sides.new.site not in opened:
        return True
    try:
        return not was_planned(site.context, left)
    except FinalityError:  # The new site has not certified the command yet.
        return True


def _judged(
    reading: _Reading, said: Mapping[str, Said], opened: Mapping[str, OpenSite], active: str
) -> tuple[dict[str, Any], Verdict]:
    """Complete a site's status with its role, its processes and its problems, and return it with its verdict."""
    document, site, _, reports = reading
    name = document["site"]
    now = time.time_ns() // 10**6
    fields, problems = settings_status(reports, now)
    voters = document["voters"] if site is not None else _voters_known_elsewhere(document, opened)
    rejoins = site is not None and site.context.failover.is_on
    document = {**document, **roles_of(name, document["active"], said, rejoins), **fields}
    document["alerts"] = [*document["alerts"], *failure_alerts(reports)]
    # At an archive, a process that follows the role keeps its name, but has stopped its voter.
    running = running_voters(reports, now) if document["role"] != "archive" else set()
    document["voters"] = [
        {**row, "catching_up": True} if row["lives"] is False and row["voter"] in running else row for row in voters
    ]
    source = opened.get(active) if name != active and document["role"] == "standby" else None
    lags = None
    if site is not None and source is not None:
        with suppress(FinalityError):
            lags = lag_of(source, site)
    records = [None] if lags is None else [row["records"] for row in lags]
    document["copy_behind"] = None if None in records else sum(filter(None, records))
    if name == active:
        verdict = active_verdict(document)
    else:
        verdict = standby_verdict(document, lags, site is not None and site.is_mirrored)
    found = _retention_warnings(document, site, source) if site is not None else []
    if verdict.advice and not idle_line(document):
        found.append(f"{verdict.text}; {verdict.advice}")
    if site is not None and name == active:
        problems += _stopped_components(site.context, reports, now)
    return {**document, "problems": [*found, *problems, *stage_problems(reports)]}, verdict


def _voters_known_elsewhere(document: dict[str, Any], opened: Mapping[str, OpenSite]) -> list[dict[str, Any]]:
    """Return the voters of an unreachable site from another site's log, because the configuration may be outdated."""
    for other in opened.values():
        with suppress(FinalityError):
            if (rule := tips_of(other)[0].voters_of(document["site"])) is not None:
                return list(map(unknown_voter, rule.voters))
    return list(document["voters"])


def _retention_warnings(document: dict[str, Any], site: OpenSite, source: OpenSite | None) -> list[str]:
    """Return a line for each reader that retention will soon overtake. `source` is the site that a standby copies."""
    here = Cluster(site.name, site.kafka, site.names)
    if document["unreachable"] or document["quorum"] is None:
        return []
    with suppress(FinalityError):  # A server has just become unreachable, which the next status shows.
        if document["role"] == "active":
            return reader_warnings(here)
        if source is not None and not site.is_mirrored:
            return copy_warnings(Cluster(source.name, source.kafka, source.names), here)
    return []


def _count_problems(document: dict[str, Any], verdict: Verdict) -> int:
    """Count the site's system alerts, and the problems that its verdict does not state."""
    return len(document["alerts"]) + sum(not line.startswith(f"{verdict.text};") for line in document["problems"])


def _stopped_components(context: Context, reports: Sequence[ProcessReport], now: int) -> list[str]:
    """Return a message for each needed validator or executor that no process runs.

    Only a validator or an API can raise the corresponding system alert, and neither may be running.
    """
    needed = {"validator": bool(context.alerts.receivers), "executor": has_actions(context)}
    alerted = {row.subject for report in reports for row in report.failures if row.name == "COMPONENT_STOPPED"}
    has_started = any(now - report.since > _STARTING_MS for report in reports)
    return [
        f"the configuration needs the {name}, but no process runs it; start it with 'finality run {name}'"
        for name in missing_components(reports)
        if needed[name] and has_started and name not in alerted
    ]


def roles_of(name: str, names_itself: bool | None, said: Mapping[str, Said], rejoins: bool = False) -> dict[str, Any]:
    """Return a site's role, its generation and its pending steps (`debts`).

    `names_itself` is true if the site's own log records it as active, and None if it is unreachable. `said` has the
    view of each reachable site. With `rejoins`, a replaced site takes the remaining steps automatically.
    """
    own = said.get(name)
    if own is None:
        unknown = {"what": f"the recovery work that is pending at {name} is unknown", "why": "it could not be read"}
        return {"role": "unknown", "generation": None, "debts": [unknown]}
    newest = max(said.values())
    leader = newest.leads
    debts = []
    if own.leads.epoch < leader.epoch:
        order = "failover --accept-fork" if newest.is_forced else "switchover"
        debts.append(
            {
                "what": f"the control topic of {name} does not record that {leader.site} is active",
                "why": f"the takeover was not completed; run: finality site {order} --to {leader.site}",
            }
        )
    is_leader = (leader.site, leader.generation) == (name, own.generation)
    if not is_leader and (own.is_forked or (names_itself and newest.is_forced)):
        role = "archive"
        step = f"run 'finality site failback --prepare --to {name}' for new topics"
        if rejoins:
            debts.clear()
            step = f"{name} becomes the standby once its services run and its stranded events are recovered"
        what = f"the topics of {name} contain a history that ended with a failover"
        debts.append({"what": what, "why": f"{leader.site} took over; {step}"})
    else:
        role = "active" if names_itself else "standby"
    return {"role": role, "generation": own.generation, "debts": debts}
