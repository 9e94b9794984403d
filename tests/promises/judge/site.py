"""Promises 6 and 7: Finality reports its own failures, and isolates its tenants."""

from __future__ import annotations

from promises.exemptions import exempt
from promises.judge.evidence import MINUTE, Violation
from promises.judge.last_resort import is_seen_by_validator

# What the group of a system alert must contain to be about a fault of this kind, or of this service.
_GROUPS = {
    "kafka": ("/outcomes",),
    "redis": ("/outcomes",),
    "ingest": ("/outcomes", "/component/ingest"),
    "reconciler": ("/outcomes", "/component/reconciler"),
    "validator": ("/component/validator",),
    "api": ("/component/api",),
    "source": ("/source/",),
    "receiver-503": ("/receiver/",),
}


def own_failures_are_reported(judge):
    """6. Within five minutes of an outage, a receiver is notified of the cause or the heartbeat stops."""
    for fault in judge.company.faults:
        due = fault.begin + 5 * MINUTE
        is_reported = _has_heartbeat_stopped(judge, fault, due) or _is_announced(judge, fault, due)
        if not judge.company.receivers:  # The module `last_resort` reads the channel instead.
            is_reported = is_reported or is_seen_by_validator(fault)
        if fault.end > due and _breaks_promises(judge, fault, due) and not is_reported:
            yield Violation(6, "own failure not reported", None, due, f"{fault.kind} {fault.target}")


def tenants_are_isolated(judge):
    """7. A tenant sees only its own data. The checks of promises 2 and 3 report the delays that another causes."""
    shown = {(tenant, other) for tenant, others in judge.seen.visible_tenants.items() for other in others}
    tenants = {receiver.name: receiver.tenant for receiver in judge.company.receivers}
    for one in judge.seen.notifications:
        shown |= {(tenants[one.receiver], key.partition("/")[0]) for key in one.keys if tenants[one.receiver]}
    for tenant, other in sorted(shown):
        if tenant != other:
            yield Violation(7, "foreign data shown", None, judge.seen.until, f"{tenant} sees {other}")


def _breaks_promises(judge, fault, due):
    """Whether Finality must report a fault.

    A failover is excluded, because the site works until it is destroyed. A receiver outage counts only once there is
    something to send.
    """
    if fault.kind == "receiver-503":
        requests = [
            at for at, name in judge.seen.rejected_requests if name == fault.target and fault.begin <= at < due - MINUTE
        ]
        return not exempt("idle-receiver-down", not requests)
    return fault.kind == "source" or (fault.stops_site and fault.kind != "failover")


def _has_heartbeat_stopped(judge, fault, due):
    """Whether the heartbeat stopped because of this fault, and had not already stopped for no reason."""
    beats = [at for at in judge.seen.heartbeats if at < min(fault.end, due + 10 * MINUTE)]
    if not beats or beats[-1] >= due:
        return False
    return beats[-1] > fault.begin - 2 * MINUTE or len(judge.faults_between(fault.begin - 3 * MINUTE, fault.begin)) > 1


def _is_announced(judge, fault, due):
    groups = _GROUPS.get(fault.kind) or _GROUPS.get(fault.target, ())
    alerts = [alert for alert in judge.alerts.all if alert.cause == "SYSTEM"]
    current = [alert for alert in alerts if alert.opening.at <= due and alert.ended > fault.begin]
    return any(group in alert.opening.data["contract"] for alert in current for group in groups)


CHECKS = (own_failures_are_reported, tenants_are_isolated)
