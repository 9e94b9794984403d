"""Merges an alert on an error budget into the incident of the miss that burns it."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from msgspec.structs import replace

from finality.features.alerts.alert_state import StoredAlert
from finality.features.alerts.outbox.grouping import has_open_alert, is_mutual
from finality.features.alerts.outbox.miss_records import Miss
from finality.features.alerts.outbox.miss_table import MissTable


def merge_budget(
    alert: StoredAlert, alerts: Mapping[str, StoredAlert], misses: MissTable, audience: Callable[[str], tuple[str, ...]]
) -> Miss | None:
    """Merge an error budget alert into the incident of the miss that burns the budget, to avoid a second notification.

    Receivers that are already notified of the incident are excluded from `alert`. Return a record that mentions the
    budget in that incident, or None. A receiver that accepts only budget alerts gets the incident's first one.
    """
    cause = misses.latest("subject", alert.worst[0].job) if alert.worst else None
    if cause is None:
        return None
    anchor = _anchor(cause, alerts, misses)
    mentioned = misses.find("alert", (anchor.alert, anchor.turn))
    related = [one for one in mentioned if one.incident == anchor.incident]
    receipts = {name: one for miss in (*related, cause) for name, one in miss.receipts.items() if one.reaches}
    known_as = next((one.detail for one in receipts.values()), "")
    alert.incident = alerts[anchor.delivering_alert].id if anchor.delivering_alert in alerts else known_as
    reached = tuple(receipts)
    others = {
        name
        for ident, other in _siblings(alert, alerts).items()
        for name in audience(ident)
        if name not in other.covered
    }
    alert.covered = tuple(sorted({*alert.covered, *reached, *others}))
    routed = tuple(name for name in reached if not cause.route or name in cause.route or name in cause.receipts)
    if not routed or not has_open_alert(alerts, anchor):
        return None
    if any(one.cause == "BUDGET" and one.contract == cause.contract for one in mentioned):
        return None  # An alert mentions each budget once, whichever miss represents it.
    links = tuple(dict.fromkeys((cause.subject, anchor.subject)))
    miss = replace(cause, cause="BUDGET", earlier_cause="", run=alert.worst[0], links=links, route=routed)
    # The record is created as ended, so that it does not keep the incident open.
    return replace(
        miss, key=alert.id, joined=0, replaced=0, unreached_threshold=0, end_reason="repaired", has_dependants=False
    )


def stands_for_others(alert: StoredAlert, alerts: Mapping[str, StoredAlert]) -> bool:
    """Whether some receiver got this budget alert in place of the alert of another budget that is still burning."""
    return any(other.count and alert.deliveries.keys() & other.covered for other in _siblings(alert, alerts).values())


def _anchor(cause: Miss, alerts: Mapping[str, StoredAlert], misses: MissTable) -> Miss:
    """Return the miss whose incident a budget alert should join, which is normally `cause`.

    A miss below its failure threshold has no alert, but a linked upstream or downstream miss may have opened one.
    """
    links = filter(is_mutual, (cause.subject, *cause.links)) if cause.unreached_threshold else ()
    related = (one for link in links for one in misses.find("link", (cause.tenant, link)))
    return next((one for one in related if has_open_alert(alerts, one)), cause)


def _siblings(alert: StoredAlert, alerts: Mapping[str, StoredAlert]) -> dict[str, StoredAlert]:
    found = alerts.items() if alert.incident else ()
    return {ident: one for ident, one in found if one.incident == alert.incident and one.is_open and one is not alert}
