"""Shows the status of the sites and the audit trail."""

from __future__ import annotations

from contextlib import suppress
from typing import Any, cast

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import site as declared
from finality.api.declarations.site import AuditTrail, SiteStatus
from finality.api.operations.caller import Caller, implements
from finality.clock import NS_PER_MS, moment_of
from finality.core.errors import FinalityError
from finality.features.self_monitoring.monitor_liveness import not_told
from finality.site.audit.trail import Trail
from finality.site.status_lines import ACCESS_DENIED, is_access_denied

_ADMIN_KINDS = ("token", "setting")
_HIDDEN = "a token for all tenants shows the details"
_PUBLIC = (
    "site",
    "active",
    "epoch",
    "fold",
    "quorum",
    "voters",
    "partitions",
    "role",
    "generation",
    "debts",
    "copy_behind",
    "summary",
    "warnings",
)


@implements(declared.show_site_status)
def show_site_status(
    caller: Caller, backend: Backend, name: str = "", *, freshness: Freshness = Freshness.LATEST
) -> list[SiteStatus]:
    """Return the status of one site or of all, without the details that a team must not see."""
    statuses = [_with_audience_warning(backend, status) for status in backend.status.sites(name, freshness)]
    return cast(list[SiteStatus], statuses if caller.tenants is None else list(map(_without_details, statuses)))


@implements(declared.list_changes)
def list_changes(
    caller: Caller,
    backend: Backend,
    kind: str = "",
    name: str = "",
    tenant: str = "",
    by: str = "",
    since: str = "",
    limit: int = 50,
) -> AuditTrail:
    """Return the newest matching audit trail entries, from the control topic and the notes topic."""
    now_ns = backend.now_ns()
    since_ms = moment_of(since[:64], now_ns) // NS_PER_MS if since else 0
    if kind in _ADMIN_KINDS:
        caller.require_role("admin")
    trail = Trail(backend.opened())
    found = [
        row
        for row in reversed(trail.changes(backend.notes.read(Freshness.CURRENT), now_ns))
        if caller.sees(row.tenant) and (row.kind not in _ADMIN_KINDS or caller.principal.may("admin"))
        if kind in ("", row.kind) and name in ("", row.name, row.subject) and tenant in ("", row.tenant)
        if by in row.by and row.at >= since_ms
    ]
    return AuditTrail([row.scrubbed() for row in found[:limit]], len(found), backend.status.unreachable_sites())


def _with_audience_warning(backend: Backend, status: dict[str, Any]) -> dict[str, Any]:
    """Warn at the active site if alerts could reach nobody. The rest of the status must not depend on the notes."""
    if status["role"] == "active" and not status["unreachable"]:
        with suppress(FinalityError):
            if warning := not_told(backend.settings.alerts, backend.notes.of_this_site(), backend.now_ns()):
                return status | {"warnings": [*status.get("warnings", ()), warning]}
    return status


def _without_details(status: dict[str, Any]) -> dict[str, Any]:
    """Return a site's status without the texts that can name servers or other tenants' jobs.

    The fields that determine the command's exit code are kept.
    """
    alerts = [{**row, "replica": "", "cause": "", "text": f"{row['name']}: {_HIDDEN}"} for row in status["alerts"]]
    is_denied = all(map(is_access_denied, status["unreachable"]))
    trouble = f"{ACCESS_DENIED}the API cannot use a server" if is_denied else "a server cannot be reached"
    return {
        **{field: status[field] for field in _PUBLIC if field in status},
        "alerts": alerts,
        "unreachable": [f"{trouble}; {_HIDDEN}"] * bool(status["unreachable"]),
        "problems": [f"site {status['site']} has a problem; {_HIDDEN}"] * bool(status["problems"]),
        "processes": [],
        "drift": [],
    }
