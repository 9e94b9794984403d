"""Lists, explains, closes and silences job alerts."""

from __future__ import annotations

import time
from secrets import token_hex
from typing import Any

import msgspec
from msgspec.structs import replace

from finality.api.operations.definition import operation
from finality.api.operations.scope import Scope
from finality.api.visitor import Visitor
from finality.core.contracts.glob import Glob
from finality.core.errors import Forbidden, NotFound
from finality.features.alerts.administer import check_silence, closing_of, exactly, latest_entry
from finality.features.alerts.listing import Listed, Listing, alert_row
from finality.features.alerts.outbox.records import CLOSINGS
from finality.features.alerts.silences import SILENCES, Silence
from finality.features.alerts.why import JobNotifications, notifications_of

__all__ = [
    "StoredSilence",
    "close_job_alert",
    "create_silence",
    "explain_notifications",
    "list_job_alerts",
    "list_silences",
    "open_alert",
    "remove_silence",
    "visible_tenants",
]

_OWNER = 200  # characters


class StoredSilence(msgspec.Struct):
    """A new silence with its ID."""

    id: str
    silence: Silence


@operation("/operations/alerts/list", "reader")
def list_job_alerts(scope: Scope) -> list[dict[str, Any]]:
    """Lists open job alerts, newest first."""
    rows = [alert_row(row) for row in _listing(scope).alerts(_now()) if scope.caller.sees(row.alert.tenant)]
    return [{**row, "told": row["notified"]} for row in rows]


@operation("/operations/alerts/why", "reader")
def explain_notifications(scope: Scope, key: str) -> JobNotifications:
    """Returns who was notified of a job and when, or why not."""
    scope.require_job(key)
    entry = latest_entry(scope.site, key)
    _listing(scope)  # This attaches the index of misses to the notes.
    return notifications_of(*entry, scope.notes, scope.context.alerts.max_age, time.time_ns())


@operation("/operations/alerts/close", "operator")
def close_job_alert(scope: Scope, alert: str, comment: str = "") -> None:
    """Ends an alert although its jobs have not recovered."""
    closing = closing_of(open_alert(_listing(scope), scope.caller, alert), comment)
    CLOSINGS.put(scope.notes, alert, closing, time.time_ns(), via=scope.write)


@operation("/operations/alerts/silence", "operator")
def create_silence(scope: Scope, silence: Silence) -> StoredSilence:
    """Stores a silence, and returns it with its ID. Only a token for all tenants can use a pattern of tenants."""
    if silence.alert:
        alert = open_alert(_listing(scope), scope.caller, silence.alert).alert
        silence = replace(
            silence, tenant=exactly(alert.tenant), contract=exactly(alert.contract) or "*", series=alert.series
        )
    elif (own := scope.caller.tenants) is not None and silence.tenant not in map(exactly, own):
        is_implied = silence.tenant == "*" and len(own) == 1
        silence = replace(silence, tenant=exactly(scope.tenant("" if is_implied else silence.tenant)))
    silence = replace(silence, owner=silence.owner or scope.responsible("")[:_OWNER])
    check_silence(silence, _now())
    ident = token_hex(4)
    SILENCES.put(scope.notes, ident, silence, time.time_ns(), via=scope.write)
    return StoredSilence(ident, silence)


@operation("/operations/alerts/silences", "reader")
def list_silences(scope: Scope) -> dict[str, Silence]:
    """Lists current and future silences by ID, in the order of their start."""
    rows = sorted(_listing(scope).silences.items(), key=lambda item: (item[1].begins, item[0]))
    return {ident: replace(row, tenant=seen) for ident, row in rows if (seen := visible_tenants(scope.caller, row))}


@operation("/operations/alerts/unsilence", "operator")
def remove_silence(scope: Scope, silence: str) -> None:
    """Ends a silence now. The caller needs every tenant that the silence can cover."""
    row, own = _listing(scope).silences.get(silence), scope.caller.tenants
    if row is None or not visible_tenants(scope.caller, row):
        raise NotFound(f"silence {silence[:40]!r} does not exist; run 'finality alerts silences' to list them")
    if own is not None and not (Glob(row.tenant).exact or row.tenant in map(exactly, own)):
        raise Forbidden("this silence can cover other tenants; ask an operator of all tenants")
    SILENCES.delete(scope.notes, silence, time.time_ns(), via=scope.write)


def open_alert(listing: Listing, caller: Visitor, ident: str) -> Listed:
    """Raises `NotFound` unless the caller can see an open alert with this ID."""
    for row in listing.alerts(_now()):
        if row.alert.id == ident and caller.sees(row.alert.tenant):
            return row
    raise NotFound("no open job alert has this ID; run 'finality alerts list' to list them")


def visible_tenants(visitor: Visitor, row: Silence) -> str:
    """The pattern for a caller who sees all tenants. Others get their own tenants that it covers, which may be none."""
    if visitor.tenants is None:
        return row.tenant
    return ", ".join(name for name in sorted(visitor.tenants) if row.covers_tenant(name))


def _listing(scope: Scope) -> Listing:
    listing = Listing()
    listing.take(scope.notes, time.time_ns())
    return listing


def _now() -> int:
    return time.time_ns() // 10**6
