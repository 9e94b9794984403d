"""What each site is, as all control topics together say it, and what is still to be done after a takeover."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from finality.core.errors import FinalityError
from finality.core.interfaces import ActiveSite
from finality.kafka.send_command import read_control
from finality.settings import Context
from finality.site.changes.processes import processes_of, settings_status
from finality.site.changes.readiness import problems_of
from finality.site.open_site import OpenSite, open_site
from finality.site.status import status_of

__all__ = ["Said", "roles_of", "statuses_of"]


class Said(NamedTuple):
    """What a site says: who leads by its control topic, whether that was a forced takeover, its topics' generation."""

    leads: ActiveSite
    is_forced: bool
    generation: int


def statuses_of(context: Context, names: Sequence[str]) -> list[dict[str, Any]]:
    """The documents of these sites, see `schemas/cli/site-status.json`."""
    said: dict[str, Said] = {}
    opened: dict[str, OpenSite] = {}
    for name in context.sites:
        try:
            site = open_site(context, name)
            control = read_control(site.kafka, site.names)
        except FinalityError:
            continue  # its own document says why
        if control.leads is not None:
            opened[name] = site
            said[name] = Said(control.leads, control.is_forced, site.names.generation)
    documents = [status_of(context, name) for name in names]
    documents = [{**document, **roles_of(document["site"], document["active"], said)} for document in documents]
    active = opened.get(max(said.values()).leads.site) if said else None
    return [_with_problems(row, opened.get(row["site"]), active) for row in documents]


def _with_problems(document: dict[str, Any], site: OpenSite | None, active: OpenSite | None) -> dict[str, Any]:
    now = time.time_ns() // 10**6
    fields, problems = settings_status(processes_of(site, now) if site is not None else [], now)
    return {**document, **fields, "problems": [*problems_of(document, site, active), *problems]}


def roles_of(name: str, names_itself: bool | None, said: Mapping[str, Said]) -> dict[str, Any]:
    """Role, generation and debts of a site. names_itself: its log says that it leads; None: it could not be asked.
    said: by site, of those that answer."""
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
    if (leader.site, leader.generation) == (name, own.generation):
        role = "active" if names_itself else "standby"
    elif names_itself and newest.is_forced:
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
