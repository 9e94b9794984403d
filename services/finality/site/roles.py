"""Derives each site's role from all control topics, with the steps that remain after a takeover and its problems.

These problems complement the system alerts, which only a running voter can raise.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from finality.core.errors import FinalityError, UsageError
from finality.core.interfaces import ActiveSite
from finality.core.log.control_topic import ControlLog
from finality.core.plurals import counted
from finality.kafka.retention.reader_warnings import Cluster, copy_warnings, reader_warnings
from finality.kafka.send_command import read_control
from finality.settings import Context
from finality.settings.flattened import has_actions
from finality.site.changes.process_reports import (
    ProcessReport,
    failure_alerts,
    missing_components,
    processes_of,
    settings_status,
)
from finality.site.fork.query_sites import was_planned
from finality.site.open_site import OpenSite, open_site
from finality.site.replication_lag import lag_of
from finality.site.status import status_of
from finality.site.takeover.failback import MAX_AGE_MS, MAX_BEHIND, left_by

__all__ = ["Said", "problems_of", "roles_of", "standby_problem", "statuses_of"]

_STARTING_MS = 120_000


class Said(NamedTuple):
    """One site's view, from its control topic.

    `leads` is the active site, `is_forced` is true if that took over in a failover, and `generation` is that of this
    site's topics. `is_forked` is true if its topics hold a history that the active site did not continue.
    """

    leads: ActiveSite
    is_forced: bool
    generation: int
    is_forked: bool = False


def statuses_of(context: Context, names: Sequence[str]) -> list[dict[str, Any]]:
    """Return the status documents of these sites; see `schemas/cli/site-status.json`."""
    said: dict[str, Said] = {}
    opened: dict[str, OpenSite] = {}
    controls: dict[str, ControlLog] = {}
    for name in context.sites:
        try:
            site = open_site(context, name)
            control = read_control(site.kafka, site.names)
        except FinalityError:
            continue  # The site's own document reports the error.
        if control.leads is not None:
            opened[name] = site
            controls[name] = control
            said[name] = Said(control.leads, control.is_forced, site.names.generation)
    newest = max(controls.values(), key=lambda control: control.last, default=ControlLog())
    said = {name: row._replace(is_forked=_is_forked(opened[name], newest)) for name, row in said.items()}
    documents = [status_of(context, name) for name in names]
    documents = [{**document, **roles_of(document["site"], document["active"], said)} for document in documents]
    active = opened.get(max(said.values()).leads.site) if said else None
    return [_with_problems(row, opened.get(row["site"]), active) for row in documents]


def _is_forked(site: OpenSite, newest: ControlLog) -> bool:
    """Whether a failover forked the site's history.

    The site's own log does not show this, because a voter may still certify the failover's command there.
    """
    if not newest.forced or newest.leads is None or newest.leads.site == site.name:
        return False
    try:
        left = left_by(site.genesis_value, newest.commands, site.name)
    except UsageError:  # This site has never been active.
        return False
    if left.epoch not in newest.forced or left.sides.old.generation != site.names.generation:
        return False
    try:
        return not was_planned(site.context, left)
    except FinalityError:  # The new site is unreachable, or has not certified the command yet.
        return True


def _with_problems(document: dict[str, Any], site: OpenSite | None, active: OpenSite | None) -> dict[str, Any]:
    now = time.time_ns() // 10**6
    reports = processes_of(site, now) if site is not None else []
    fields, problems = settings_status(reports, now)
    fields["alerts"] = [*document["alerts"], *failure_alerts(reports)]
    if site is not None and site is active:
        problems += _stopped_components(site.context, reports, now)
    return {**document, **fields, "problems": [*problems_of(document, site, active), *problems]}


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


def roles_of(name: str, names_itself: bool | None, said: Mapping[str, Said]) -> dict[str, Any]:
    """Return a site's role, its generation and its pending steps (`debts`).

    `names_itself` is true if the site's own log records it as active, and None if it is unreachable. `said` has the
    view of each reachable site.
    """
    own = said.get(name)
    if own is None:
        return {"role": "unknown", "generation": None, "debts": []}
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
        debts.append(
            {
                "what": f"the topics of {name} contain a history that ended with a failover",
                "why": f"{leader.site} took over; run 'finality site failback --prepare' to create new topics",
            }
        )
    else:
        role = "active" if names_itself else "standby"
    return {"role": role, "generation": own.generation, "debts": debts}


def problems_of(document: dict[str, Any], site: OpenSite | None, active: OpenSite | None) -> list[str]:
    """One line for each problem of a site. `document` is its status; a site that is None could not be opened."""
    if site is None or document["unreachable"] or document["role"] not in ("active", "standby"):
        return []
    if document["quorum"] is None:
        return [
            f"{site.name} is not part of the installation; run 'finality site add {site.name}', or delete it "
            "from the configuration"
        ]
    found: list[str] = []
    with suppress(FinalityError):  # The other site's document says that it is unreachable.
        here = Cluster(site.name, site.kafka, site.names)
        if document["role"] == "active":
            found += reader_warnings(here)
        elif active is not None and active is not site:
            found += filter(None, [standby_problem(document, lag_of(active, site))])
            found += [] if site.is_mirrored else copy_warnings(Cluster(active.name, active.kafka, active.names), here)
        else:
            found += filter(None, [standby_problem(document, [])])
    return found


def standby_problem(document: dict[str, Any], lags: list[dict[str, Any]]) -> str:
    """Why a standby could not take over now, or "". The limits for its lag are those of a switchover."""
    name = document["site"]
    running = sum(row["lives"] is True for row in document["voters"])
    records = max((row["records"] or 0 for row in lags), default=0)
    age_ms = max((row["age_ms"] for row in lags), default=0)
    lag = f"{counted(records, 'record', grouped=True)} ({age_ms / 1000:.0f} s) behind"
    if running < document["quorum"]:
        return (
            f"the standby {name} cannot take over: it has {counted(running, 'running voter')}, needs "
            f"{document['quorum']}, and is {lag}; start it with 'finality serve --site {name}'"
        )
    if records > MAX_BEHIND or age_ms > MAX_AGE_MS:
        return f"the standby {name} is {lag}; check its copier, and see 'finality site lag'"
    return ""
