"""The status of the sites, and the audit trail."""

from __future__ import annotations

import time
from typing import Annotated, Any

import msgspec

from finality.api.operations.definition import operation
from finality.api.operations.scope import Scope
from finality.clock import moment_of
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import read_notes
from finality.site.audit.changes import Change
from finality.site.audit.trail import Trail
from finality.site.roles import statuses_of

__all__ = ["AuditTrail", "list_changes", "show_site_status"]

_ADMIN_KINDS = ("token", "setting")
_HIDDEN = "a token for all tenants shows the details"
_PUBLIC = ("site", "active", "epoch", "fold", "quorum", "voters", "partitions", "role", "generation", "debts")


class AuditTrail(msgspec.Struct):
    """`total` counts all matches. Changes that only the `unreachable` sites have stored are missing."""

    changes: list[Change]
    total: int
    unreachable: list[str]


@operation("/operations/site/status", "reader")
def show_site_status(scope: Scope, name: str = "") -> list[dict[str, Any]]:
    """Returns the status of one site or all. Only a token for all tenants sees processes and the texts of problems."""
    context = scope.context
    if name:
        context.site(name)
    found = statuses_of(context, [name] if name else list(context.sites))
    return found if scope.caller.tenants is None else list(map(_without_details, found))


@operation("/operations/audit", "reader")
def list_changes(
    scope: Scope,
    kind: str = "",
    name: str = "",
    tenant: str = "",
    by: str = "",
    since: str = "",
    limit: Annotated[int, msgspec.Meta(ge=1, le=100_000)] = 50,
) -> AuditTrail:
    """Lists the audit trail, newest first. Only an admin sees the changes to tokens and settings."""
    now, caller = time.time_ns(), scope.caller
    first = moment_of(since[:64], now) // 10**6 if since else 0
    if kind in _ADMIN_KINDS:
        scope.require_role("admin")
    site = scope.site
    notes, away = read_notes({key: KafkaSettings.of(row.kafka) for key, row in site.context.sites.items()}, site.names)
    found = [
        row
        for row in reversed(Trail(site).changes(notes, now))
        if caller.sees(row.tenant) and (row.kind not in _ADMIN_KINDS or caller.may("admin"))
        if kind in ("", row.kind) and name in ("", row.name, row.subject) and tenant in ("", row.tenant)
        if by in row.by and row.at >= first
    ]
    return AuditTrail([row.scrubbed() for row in found[:limit]], len(found), list(away))


def _without_details(status: dict[str, Any]) -> dict[str, Any]:
    """The texts can name servers and other tenants' jobs. What decides the command's exit code stays."""
    alerts = [{**row, "replica": "", "cause": "", "text": f"{row['name']}: {_HIDDEN}"} for row in status["alerts"]]
    return {
        **{field: status[field] for field in _PUBLIC},
        "alerts": alerts,
        "unreachable": [f"a server cannot be reached; {_HIDDEN}"] * bool(status["unreachable"]),
        "problems": [f"site {status['site']} has a problem; {_HIDDEN}"] * bool(status["problems"]),
        "processes": [],
        "drift": [],
    }
