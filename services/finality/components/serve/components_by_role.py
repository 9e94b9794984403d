"""Which components a site runs in each role. This module connects to nothing."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from difflib import get_close_matches
from typing import NamedTuple

from finality.components.serve.site_role import Kind, Role
from finality.components.table import COMPONENTS
from finality.core.errors import UsageError
from finality.settings import Context

VOTER = ("reconciler", "standby")  # One loop has both names, so it keeps its state through a role change.


class Task(NamedTuple):
    """One component to run. A change of any field restarts it. `generations` are the topic generations that it uses."""

    component: str
    origin: str = ""
    generations: tuple[int, ...] = ()


def select(context: Context, only: Sequence[str]) -> list[str]:
    """The components that this process may run. `only` holds the values of --only. Raises `UsageError`."""
    names = {name.strip() for value in only for name in value.split(",")}
    known = [name for name in COMPONENTS if name != "learner"]
    for name in sorted(names.difference(known)):
        near = get_close_matches(name, known, 1)
        hint = f"did you mean {near[0]!r}?" if near else f"choose from {', '.join(known)}"
        raise UsageError(f"--only {name!r} is not a component of 'finality serve'; {hint}")
    if "copier" in names and len(context.sites) < 2:
        raise UsageError(f"--only copier needs a second site, but {context.path} has only one")
    names = names or {name for name in known if COMPONENTS[name].is_served(context)}
    if names.intersection(VOTER):
        names = names.difference(VOTER) | {VOTER[0]}
    return [name for name in known if name in names]


def choose_site(context: Context, site: str) -> str:
    """The site that --site names. A configuration with one site needs no option. Raises `UsageError`."""
    if not site and len(context.sites) > 1 and "primary" not in context.sites:
        raise UsageError(f"{context.path} has several sites; specify --site {' or --site '.join(context.sites)}")
    site = site or ("primary" if "primary" in context.sites else next(iter(context.sites)))
    context.site(site)
    return site


def choose_replica(context: Context, site: str, replica: str, selected: Collection[str]) -> str:
    """The voter that --replica names. A site with one voter needs no option. Raises `UsageError`."""
    voters = context.site(site).voters
    if not replica and len(voters) > 1 and VOTER[0] in selected:
        raise UsageError(
            f"site {site} has the voters {', '.join(voters)}; specify with --replica which one this process is, "
            "or leave the reconciler out with --only"
        )
    return replica or voters[0]


def tasks_of(role: Role, selected: Sequence[str], context: Context, site: str) -> list[Task]:
    """Return the components to run at a site with this role. Ingest waits at a standby, ready for a takeover."""
    tasks: list[Task] = []
    others = [name for name in context.sites if name != site]
    is_first = role.is_named_active and role.epoch == 1
    own = (role.generation,)
    for name in selected:
        if not COMPONENTS[name].has_generation:
            tasks.append(Task(name))
        elif role.kind is Kind.ARCHIVE:
            continue  # A failback does not create new topics while a voter runs on the old ones.
        elif name == "copier":
            tasks += [Task(name, role.copies.site, (*own, role.copies.generation))] if role.copies else []
        elif name == "ingest":
            # Producers may still send to a former site, and an API stores reports at the standby during an outage.
            origins = [""] if is_first and not context.failover.is_on else ["", *others]
            may_lead = role.is_named_active or context.site(site).fed_by == "copier"
            tasks += [Task(name, origin, own) for origin in origins if may_lead]
        else:
            tasks.append(Task(name, "", own))
    return tasks
