"""The list of loaded actions, which the executor publishes in the notes topic (shared state).

The API and the command line can then check the name of an action without access to the action files.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import msgspec

from finality.core.contracts.contract import Contract, Fault
from finality.core.contracts.quantity import format_duration
from finality.core.errors import FinalityError
from finality.core.note_collections import Collection
from finality.core.notes import Notes

if TYPE_CHECKING:
    from finality.site.open_site import OpenSite


LOADED = "loaded"  # the ID of the only note


class KnownAction(msgspec.Struct, frozen=True, omit_defaults=True):
    """A loaded action.

    `approval_s` is how long a request waits for approval, or 0 if it needs none. `rerun` is whether it can start a
    rerun. If `work_names` is set, it does so only for the runs that have one of these names; see `same_work`.
    `work_templates` takes its place if the names have placeholders. `scope` is that of the action, and `needs` lists
    the placeholders for which a job must have a value.
    """

    approval_s: int = 0
    rerun: bool = True
    work_names: list[str] | None = None
    work_templates: list[str] | None = None
    scope: dict[str, tuple[str, ...]] = {}
    needs: list[str] = []


class KnownActions(msgspec.Struct, frozen=True):
    """The actions of each tenant, by name."""

    tenants: dict[str, dict[str, KnownAction]]

    def lacks(self, tenant: str, action: str) -> tuple[str, str] | None:
        """Return an error message and advice if the tenant has no such action, and otherwise None."""
        own = self.tenants.get(tenant, {})
        if action in own:
            return None
        names = ", ".join(sorted(own)[:10])
        advice = f"give the executor an action file with this name and metadata.tenant: {tenant}"
        return f"tenant {tenant} has no action {action!r}", f"use one of {names}, or {advice}" if names else advice


ACTIONS = Collection("actions", KnownActions, key=LOADED, about="The actions that the executor has loaded")


def actions_in(notes: Notes, now: int) -> KnownActions | None:
    """Return the actions that the most recently started executor loaded, or None if no executor has ever run."""
    return ACTIONS.get(notes, LOADED, now)


def actions_at(site: OpenSite) -> KnownActions | None:
    """Read the executor's loaded actions from a site's notes topic. Return None if they are absent or unreadable."""
    from finality.kafka.notes_topic import read_notes

    try:
        return actions_in(read_notes({site.name: site.kafka}, site.names)[0], time.time_ns())
    except FinalityError:
        return None


def action_faults(contract: Contract, known: KnownActions | None) -> list[Fault]:
    """Return warnings about a contract's compensations whose action is unknown or cannot be approved in time.

    They are not errors, because the action may be deployed later.
    """
    found = []
    for number, row in enumerate(contract.compensations if known is not None else ()):
        assert known is not None
        place = ("spec", "compensations", number)
        if lack := known.lacks(contract.tenant, row.action):
            found.append(Fault((*place, "action"), f"cannot run, because {lack[0]}", lack[1], warning=True))
        elif (wait := known.tenants[contract.tenant][row.action].approval_s * 10**9) > row.expires:
            reason = f"ends a request before its approval expires, which is after {format_duration(wait)}"
            found.append(Fault((*place, "expires"), reason, "make it longer than that", warning=True))
    return found
