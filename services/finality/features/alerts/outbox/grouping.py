"""Decides which alert a miss belongs to, when it leaves that alert, and when the alert ends.

An incident stays open for at least two minutes if its upstream run has no outcome yet, so that this run's own miss can
join it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from functools import partial

from finality.core.contracts.document import BUILT_IN
from finality.features.alerts.alert_state import StoredAlert, ident_of
from finality.features.alerts.outbox.miss_records import Miss, Receipt
from finality.features.alerts.outbox.miss_table import MissTable
from finality.features.alerts.problem import ENDINGS
from finality.index.series_members import Member

_DEPENDANTS_MS = 120_000  # The runs that depend on a miss can get their outcomes after it has recovered.
_CATCH_UP_MS = 45_000
_MAX_DECIDING = 100
_FORGOTTEN_MS = 30 * 86_400_000


def absent_link(series: str) -> str:
    """Return the key that links a miss to the next miss of an upstream series whose run is unfinished or absent."""
    return f"absent {series}"


def settling_link(job: str) -> str:
    """Return the key that links a miss to an upstream run that looks healthy, in case its outcome is a miss."""
    return f"settling {job}"


def is_mutual(link: str) -> bool:
    """Whether all misses that have this link are one incident. The other links only await an upstream miss."""
    return not link.startswith((absent_link(""), settling_link("")))


def overlaps(member: str, other: str) -> bool:
    """Whether a run of one member of a series also counts for the other. An empty key matches all members."""
    return member == other or not (member and other) or Member.parse(member).overlaps(Member.parse(other))


def own_alert(miss: Miss) -> str:
    """The key of the alert that the miss opens unless it joins another."""
    if miss.cause == "NOT_JUDGED":
        return ident_of(miss.tenant, str(miss.missed), miss.cause)
    return ident_of(miss.tenant, miss.contract, miss.cause, miss.series if miss.by_series else "", miss.route)


def alert_for(miss: Miss, misses: MissTable, alerts: Mapping[str, StoredAlert]) -> tuple[str, str]:
    """Choose the alert that a miss joins or opens, and return the keys of that alert and of the incident."""
    is_open = partial(has_open_alert, alerts)
    if (related := next(filter(is_open, _related(miss, misses)), None)) is not None:
        return related.alert, related.incident
    if miss.series and miss.cause in ENDINGS:  # A series that keeps failing in another way is still one problem.
        for other in filter(is_open, misses.find("failing", miss.scope)):
            is_same = other.contract in (miss.contract, BUILT_IN) and other.route == miss.route
            is_worse = alerts[other.alert].cause == "UNPROVEN" != miss.cause
            if is_same and not is_worse and not other.upstream and overlaps(miss.member, other.member):
                return other.alert, miss.key
    return own_alert(miss), miss.key


def already_heard(miss: Miss, misses: MissTable, alerts: Mapping[str, StoredAlert]) -> dict[str, Receipt]:
    """Return the receipts of a miss that needs no alert, because all its receivers were notified of its incident."""
    if any(has_open_alert(alerts, other) for other in _related(miss, misses)):
        return {}
    for link in (*miss.links, miss.subject) if miss.end_reason == "recovered" and not miss.unreached_threshold else ():
        for other in misses.find("link", (miss.tenant, link)) if is_mutual(link) else ():
            heard = {name: one for name, one in other.receipts.items() if one.reaches and one.at}
            if heard.keys() >= miss.receipts.keys():
                return {name: Receipt("merged", heard[name].at, heard[name].detail) for name in miss.receipts}
    return {}


def has_open_alert(alerts: Mapping[str, StoredAlert], miss: Miss) -> bool:
    """Whether the alert that the miss has joined is still open."""
    return miss.alert in alerts and alerts[miss.alert].turn == miss.turn


def _related(miss: Miss, misses: MissTable) -> Iterator[Miss]:
    for link in filter(is_mutual, (*miss.links, miss.subject)):
        yield from misses.find("link", (miss.tenant, link))
    if miss.cause not in ENDINGS:
        return
    yield from misses.find("link", (miss.tenant, settling_link(miss.subject)))
    awaited = [miss.series]
    if miss.upstream is not None and absent_link(miss.upstream.series) in miss.links:
        awaited.append(miss.upstream.series)
        yield from misses.find("failing", (miss.tenant, miss.upstream.series, ""))
    for series in awaited:
        yield from (one for one in misses.find("link", (miss.tenant, absent_link(series))) if not one.end_reason)


def leaves_at(miss: Miss, quiet: int) -> int | None:
    """Return when an unrecovered miss ages out and stops keeping its alert open, or None if it does not."""
    if miss.end_reason or miss.is_recurring or any(one.state == "silenced" for one in miss.receipts.values()):
        return None
    is_brief = miss.cause == "NOT_JUDGED" or miss.is_one_off_branch or (miss.series and not miss.by_series)
    return miss.joined + (quiet if is_brief else _FORGOTTEN_MS)


def is_held(alert: StoredAlert, own: Collection[Miss], misses: MissTable) -> bool:
    """Whether an alert must stay open because one of its series, or its contract, is still failing in another alert."""
    if alert.cause not in ENDINGS or ending_of(own) == "closed":
        return False
    if not alert.series and misses.find("failing contract", (alert.tenant, alert.contract, alert.receivers)):
        return True
    return bool(holding_misses(alert, own, misses))


def holding_misses(alert: StoredAlert, own: Collection[Miss], misses: MissTable) -> list[Miss]:
    """Return an alert's latest miss of each member that is failing again in another alert."""
    by_time = sorted(own, key=lambda miss: miss.missed)
    named = {(miss.scope, miss.route, miss.member): miss for miss in by_time if miss.series}
    contract = "" if alert.series else alert.contract  # After an edit of `groupBy`, a series has an alert of its own.

    def holds(other: Miss, miss: Miss) -> bool:
        is_same_member = other.contract == contract or overlaps(miss.member, other.member)
        return other.is_recurring and other.route == miss.route and is_same_member

    return [miss for miss in named.values() if any(holds(other, miss) for other in misses.find("failing", miss.scope))]


def ends_at(alert: StoredAlert, own: Collection[Miss], quiet: int, started: int = 0, followed_until_ms: int = 0) -> int:
    """Return when an alert without failing runs may end. It waits if it flaps, or if only an unrelated run succeeded.

    `started` is when the validator started. The outcomes of dependent runs may have been waiting for that, unless the
    previous validator was still running when their time was up.
    """
    if any(miss.end_reason == "closed" for miss in own):
        return 0  # It cannot be shown as recovered, so it would call healthy series failing while it waits.
    is_unproven = any(not miss.series and miss.end_reason == "recovered" for miss in own)
    settled = max((miss.ended + _DEPENDANTS_MS for miss in own if miss.has_dependants), default=0)
    if settled > followed_until_ms:
        settled = max(settled, started + _CATCH_UP_MS)
    awaiting = (miss for miss in own if any(link.startswith(absent_link("")) for link in miss.links))
    settled = max([settled, *(miss.joined + _DEPENDANTS_MS for miss in awaiting)])  # Their root may still miss.
    return max(settled, alert.last_added_ms + quiet if is_unproven or _is_flapping(alert, own) else 0)


def has_dismissed_series(own: Collection[Miss]) -> bool:
    """Whether a job's latest miss was closed without a recovery, and no later miss of its series has recovered."""
    recovered = [miss for miss in own if miss.series and miss.end_reason in ("recovered", "repaired")]
    return any(
        not any(later.series == miss.series and later.missed > miss.missed for later in recovered)
        for miss in deciding_misses(own)
        if miss.end_reason == "closed"
    )


def _is_flapping(alert: StoredAlert, own: Collection[Miss]) -> bool:
    """Whether an alert has returned with a new failure, unless an operator had closed it.

    After a backlog, it can also return with misses that had recovered before its last ending.
    """
    runs = [miss for miss in own if miss.cause != "BUDGET"]
    is_old_news = bool(runs) and all(0 < miss.recovered_at <= alert.ended for miss in runs)
    return alert.returned and alert.end_reason != "closed" and not is_old_news


def ending_of(own: Collection[Miss]) -> str:
    """Return why an alert with these misses ends: "closed", "aged", or "recovered" if each job's latest miss
    recovered.
    """
    return next((miss.end_reason for miss in deciding_misses(own)), "recovered")


def deciding_misses(own: Collection[Miss]) -> list[Miss]:
    """Return the latest misses of an alert's jobs that ended without a recovery, with the closed ones first."""
    latest = {miss.owner: miss for miss in sorted(own, key=lambda miss: miss.missed)}.values()
    unrecovered = [miss for miss in latest if miss.end_reason in ("closed", "aged")]
    return sorted(unrecovered, key=lambda miss: (miss.end_reason != "closed", -miss.ended))[:_MAX_DECIDING]
