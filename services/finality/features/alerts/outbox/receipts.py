"""Computes the receipt of each miss of an alert for one receiver, and what that receiver has not been sent yet."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from functools import cache
from math import inf
from typing import NamedTuple

from finality.features.alerts.alert_state import UNFINISHED, BrokenJob, DeliveryState, StoredAlert
from finality.features.alerts.outbox.miss_records import Miss, Receipt
from finality.features.alerts.outbox.next_message import GATHER_MS, GIVEN_UP_MS, UPDATE_MS, Backlog, update_at
from finality.features.alerts.outbox.relapses import Relapses, relapses_in
from finality.features.alerts.receiver_matching import mismatch
from finality.options import ReceiverOptions

_PENDING = Receipt("pending")


class Receiver(NamedTuple):
    """An alert receiver's settings and status, as the outbox needs them.

    `options` is None if it has been removed. `renewed` is when its settings last changed. A team's destination has
    `is_chosen`, and the options of the receiver that allows it.
    """

    name: str
    options: ReceiverOptions | None
    is_disabled: bool = False
    renewed: int = 0
    is_chosen: Callable[[Miss], bool] | None = None

    def wants(self, miss: Miss) -> bool:
        """Whether the receiver should get this miss: by its filters and the contract's route, or by a team's choice."""
        if self.is_chosen is not None:
            return self.is_chosen(miss)
        return self.options is not None and any(
            not mismatch(self.name, self.options, miss.tenant, miss.contract, cause, miss.route, miss.profile)
            for cause in filter(None, (miss.cause, miss.earlier_cause))
        )


def why_unmatched(miss: Miss, receivers: Sequence[Receiver]) -> str:
    """Explain why no receiver matched a miss, with one sentence for each of the tenant's first five receivers."""
    about = miss.tenant, miss.contract, miss.cause, miss.route, miss.profile
    known = [(one.name, one.options) for one in receivers if one.options is not None]
    own = [(name, options) for name, options in known if miss.tenant in (options.tenants or (miss.tenant,))]
    return "".join(f" {name}: {mismatch(name, options, *about)}." for name, options in own[:5])


def receipts_of(
    alert: StoredAlert, misses: Sequence[Miss], receiver: Receiver, silenced: Mapping[str, str], now_ms: int, quiet: int
) -> dict[str, Receipt]:
    """Recompute one receiver's receipts for an alert's misses, and return those that change, by miss key.

    `silenced` maps the key of each silenced miss to its silence's ID.
    """
    name = receiver.name
    told = alert.deliveries.get(receiver.name)
    changes = {}
    silenced = _without_repeated(misses, name, told, silenced)
    # For each job, the earliest run start from which the receiver knows that it is failing.
    known: dict[object, int] = {}
    relapses = cache(lambda: _relapses(alert, misses, name))
    for miss in sorted(misses, key=lambda miss: miss.sequence):
        job = miss.owner, miss.cause
        started = miss.first_started or miss.started
        receipt = before = miss.receipts.get(name)
        if _is_undecided(miss, before, receiver):
            is_known = known.get(job, inf) <= started and not relapses().includes(miss)
            is_known = is_known or alert.cause == "NOT_JUDGED"
            receipt = _decide(alert, miss, receiver, silenced.get(miss.key, ""), is_known, now_ms)
            if receipt != before:
                changes[miss.key] = receipt
        is_heard = receipt is not None and receipt.reaches and receipt.at and _is_current(alert, told, miss)
        if is_heard and (not miss.end_reason or not miss.series or now_ms - miss.ended < quiet):
            known[job] = min(started, known.get(job, started))
    return changes


def receipts_without_recovery(
    alert: StoredAlert, recovered: Miss, reopened: Miss, receivers: Sequence[Receiver]
) -> dict[str, Receipt]:
    """Return the receipts that still hold after a recovery was withdrawn, because their receivers never heard of it.

    While an alert stays open, only a reminder or an edited Slack message can show a recovery.
    """
    if alert.remind or (recovered.alert, recovered.turn) != (reopened.alert, reopened.turn):
        return {}
    names = [one.name for one in receivers if one.options is not None and not one.options.is_slack_bot]
    return {name: one for name in names if (one := recovered.receipts.get(name)) and one.reaches and one.at}


def _without_repeated(
    misses: Sequence[Miss], name: str, told: DeliveryState | None, silenced: Mapping[str, str]
) -> Mapping[str, str]:
    """Leave out the silenced misses of a message that is repeated whole, because it also has other news."""
    if not silenced or told is None or told.how != "doubtful" or not told.is_fixed:
        return silenced
    waiting = (miss for miss in misses if name in miss.receipts and miss.receipts[name].is_waiting)
    repeated = {miss.key for miss in waiting if miss.sequence <= told.covers}
    if repeated <= silenced.keys():
        return silenced
    return {key: silence for key, silence in silenced.items() if key not in repeated}


def _relapses(alert: StoredAlert, misses: Sequence[Miss], name: str) -> Relapses:
    """Return the first relapses among the misses that a receiver has heard of or may still hear of."""
    own = (miss for miss in misses if name in miss.receipts and (miss.receipts[name].reaches or not miss.end_reason))
    current = (miss for miss in own if alert.is_summary or miss.turn == alert.turn)
    return relapses_in(current, name, alert.deliveries.get(name))


def _is_undecided(miss: Miss, receipt: Receipt | None, receiver: Receiver) -> bool:
    """Whether a miss's receipt must be recomputed.

    An ended miss is sent only if it was waiting. One that is still failing is also sent to a new receiver.
    """
    if receipt is None:
        return not miss.end_reason and receiver.wants(miss)
    return receipt.is_waiting or (not receipt.reaches and not miss.end_reason)


def _is_current(alert: StoredAlert, told: DeliveryState | None, miss: Miss) -> bool:
    return told is not None and (alert.is_summary or miss.turn >= told.turn)


def _decide(alert: StoredAlert, miss: Miss, receiver: Receiver, silence: str, is_known: bool, now_ms: int) -> Receipt:
    told = alert.deliveries.get(receiver.name)
    before = miss.receipts.get(receiver.name)
    if told is not None and miss.sequence <= told.covers and before is not None:
        if told.how == "taken" and before.is_waiting:
            return Receipt("merged" if alert.is_summary or miss.upstream else "sent", told.at, alert.id)
        if told.how == "refused" and told.at >= receiver.renewed and before.state != "silenced":
            return Receipt("failed", told.at, f"it rejected the notification: {alert.faults.get(receiver.name, '')}")
    if not receiver.wants(miss):
        is_rerouted = receiver.options and not receiver.is_chosen and miss.route and receiver.name not in miss.route
        change = "the miss was routed to other receivers" if is_rerouted else "its settings changed"
        return Receipt("failed", detail=f"{change} before the notification was sent")
    if receiver.options is None:
        return Receipt("failed", detail=f"the site does not allow tenant {miss.tenant} to use this destination")
    has_notice = alert.cause == "NOT_JUDGED" and told is not None and told.open and told.how == "taken"
    if silence and not has_notice:  # A notice gets no updates, so the silence would only hold back its ending.
        return Receipt("silenced", detail=silence)
    if receiver.is_disabled:
        return Receipt("failed", detail="it is disabled, because it responded with 410 Gone")
    if not alert.is_open and now_ms - alert.retries_from >= GIVEN_UP_MS:
        return Receipt("failed", now_ms, f"retries ended after three days: {alert.faults.get(receiver.name, '')}")
    if told is not None and told.open and (told.how == "taken" or told.reminders):
        # An update that is being retried must keep its news, even if the miss has since changed to a known cause.
        is_in_retry = told.how == "doubtful" and miss.sequence <= told.covers and bool(before and before.is_waiting)
        return Receipt("merged", now_ms if is_known and not is_in_retry else 0, alert.id)
    return _PENDING


def backlog_of(alert: StoredAlert, misses: Sequence[Miss], name: str, silenced: Mapping[str, str]) -> Backlog:
    """Return when a receiver's next opening or update for an alert is due, and which misses it would cover."""
    own = [miss for miss in misses if name in miss.receipts]
    told = alert.deliveries.get(name)
    waiting = [miss for miss in own if miss.receipts[name].is_waiting]
    confirmed = _confirmed_at(waiting, own, name)
    if not waiting:
        runs = [miss for miss in own if miss.cause != "BUDGET"] or own
        if all(miss.key in silenced for miss in [one for one in runs if not one.end_reason] or runs):
            return Backlog(is_silenced=True)
        held = {miss.sequence for miss in own if miss.receipts[name].state == "silenced"}
        return Backlog(is_update_silenced=told is not None and told.covers in held, confirmed=confirmed)
    covers = max(miss.sequence for miss in waiting)
    if told is not None and told.open:
        # A further miss of a series that is known to fail is merged without a message, so it introduces no incident.
        covered = [miss for miss in own if miss.sequence <= told.covers]
        heard = [miss for miss in covered if miss.receipts[name].reaches and miss.receipts[name].at]
        named = [miss for miss in heard if miss.upstream is None or miss.upstream.job]  # An absent root explains less.
        incidents = {miss.incident for miss in named}
        roots = {_root(miss.upstream) for miss in heard if miss.upstream}
        roots |= {(miss.run.job, is_open) for miss in heard for is_open in (True, False)}
        times = [update_at(told, miss.joined, miss.incident in incidents and _follows(miss, roots)) for miss in waiting]
        # The limit on updates must not hide the first miss of an upstream contract that the receiver has not heard of.
        known = {alert.contract, *(miss.contract for miss in heard)}
        causes = [miss for miss in waiting if miss.has_dependants and not miss.upstream and miss.contract not in known]
        times += [miss.joined + UPDATE_MS for miss in causes if not alert.is_summary]
        relapse = _relapses(alert, own, name).of_alert  # Nor must it leave a recovery as the receiver's latest news.
        times += [miss.joined + UPDATE_MS for miss in waiting if miss.key == relapse]
        oldest = min(miss.sequence for miss in waiting)
        is_silenced = oldest > told.covers and any(
            miss.sequence == told.covers and miss.receipts[name].state == "silenced" for miss in own
        )
        return Backlog(min(times), covers, first=oldest, is_last_silenced=is_silenced, confirmed=confirmed)
    first = min(
        waiting, key=lambda miss: (miss.cause == "BUDGET", miss.cause == "UNPROVEN", bool(miss.upstream), miss.sequence)
    )
    due = min(miss.joined + GATHER_MS - miss.waited if miss.series or miss.links else 0 for miss in waiting)
    is_own = (
        alert.is_summary or first.cause == "BUDGET" or (first.contract, first.cause) == (alert.contract, alert.cause)
    )
    labels = () if is_own else (first.contract, first.cause, first.series)
    return Backlog(due, covers, labels=labels, confirmed=confirmed)


def _confirmed_at(waiting: Sequence[Miss], own: Sequence[Miss], name: str) -> int:
    """Return until when a message for people waits, because each failure that it is about may be over by then.

    A dependant also waits for a root that the receiver has heard of, because its own success cannot meet its `after`
    term until the root's has an outcome.
    """
    failing = [miss for miss in waiting if not miss.end_reason] or [miss for miss in own if not miss.end_reason]
    roots = {miss.run.job: miss.confirmed for miss in own if miss.confirmed and miss.receipts[name].at}
    times = (max(miss.confirmed, roots.get(miss.upstream.job, 0) if miss.upstream else 0) for miss in failing)
    return min(times, default=0)


def _follows(miss: Miss, roots: Container[tuple[str, bool]]) -> bool:
    """Whether the miss is a consequence of a root-cause run that the receiver has already been notified of.

    The root's own miss is new information even if the incident is known.
    """
    if miss.cause == "BUDGET" or miss.upstream is None:
        return miss.cause == "BUDGET" or not miss.has_dependants
    return miss.is_explained and _root(miss.upstream) in roots


def _root(upstream: BrokenJob) -> tuple[str, bool]:
    """Return a root-cause run's key and whether it is unfinished.

    The flag is part of its identity, because its actual miss is new to a receiver that knew it only as unfinished.
    """
    return upstream.job, upstream.what == UNFINISHED
