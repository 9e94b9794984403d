"""Chooses what a list or a notification says about the misses of an alert."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import NamedTuple

from msgspec.structs import replace

from finality.features.alerts.alert_state import (
    KNOWN,
    NAMED_SERIES,
    WORST,
    BrokenJob,
    DeliveryState,
    StoredAlert,
    short_name,
)
from finality.features.alerts.notification import AlertNotification
from finality.features.alerts.outbox.grouping import deciding_misses
from finality.features.alerts.outbox.miss_records import Miss
from finality.features.alerts.outbox.relapses import have_recovered, relapses_in, shows_recovery
from finality.features.alerts.problem import ENDINGS
from finality.features.series.profile import Profile, combined, with_texts_of
from finality.index.series_members import is_placeholder_key

_RECOVERED = ("recovered", "repaired")


class _Digest(NamedTuple):
    root: BrokenJob
    jobs: tuple[BrokenJob, ...]
    series: tuple[str, ...]
    is_incident: bool
    lead: Profile  # that of the root
    profiles: tuple[Profile, ...]  # those of `jobs`
    is_root_ok: bool  # The root has recovered, but a run that followed from it has not.


def describe_alert(alert: StoredAlert, misses: Collection[Miss]) -> None:
    """Set an alert's display fields from its misses."""
    runs = _without_budgets(misses)
    counted = _one_per_run([miss for miss in runs if _counts(miss)] or _last_to_leave(runs))
    deciding = [] if any(map(_counts, runs)) else [miss for miss in counted if miss.end_reason in ("closed", "aged")]
    digest = _digest(counted, runs, lambda miss: False, deciding)
    alert.root = digest.root
    alert.worst = digest.jobs
    alert.is_root_ok = digest.is_root_ok
    alert.profile = combined([miss.profile for miss in counted], digest.lead if _has_lead(alert) else None)
    is_own = not _has_lead(alert) or with_texts_of(digest.lead, alert.profile) == alert.profile
    alert.root_profile = None if is_own else replace(digest.lead, tags=())
    alert.additions += _has_another_problem(alert, counted, len(digest.series))
    alert.affected, alert.affected_count = digest.series[:NAMED_SERIES], len(digest.series)
    if not alert.is_summary:
        alert.jobs = {short_name(miss.run.job): miss.fingerprint for miss in counted[-KNOWN:]}
        alert.more = sum(1 + miss.replaced for miss in counted) - len(alert.jobs)
        alert.since = max(miss.missed for miss in runs)
    alert.most = max(alert.most, alert.count)


def _has_another_problem(alert: StoredAlert, misses: list[Miss], series_count: int) -> bool:
    """Whether a series has started to fail since the alert was last described, and not as part of a known incident.

    A renamed series has no new run. Beyond `NAMED_SERIES`, only a growing count shows a further series.
    """
    if len(alert.affected) < alert.affected_count:
        return series_count > alert.affected_count
    causes = (miss for miss in misses if miss.series and not miss.end_reason and miss.incident == miss.key)
    return bool(alert.affected) and any(
        miss.series not in alert.affected and short_name(miss.run.job) not in alert.jobs for miss in causes
    )


def describe_news(
    notification: AlertNotification, alert: StoredAlert, misses: Collection[Miss], name: str, message: DeliveryState
) -> AlertNotification:
    """Fill in a notification with the incident's root-cause run and the misses that concern the receiver `name`."""

    def is_new(miss: Miss) -> bool:
        return miss.receipts[name].is_waiting

    notification = _described(notification, alert, _covered(misses, name, message), name, message, is_new)
    own = [miss for miss in misses if name in miss.receipts and miss.receipts[name].reaches]
    own = [miss for miss in own if is_new(miss) or (miss.cause != "BUDGET" and _is_current(alert, miss))]
    if not (message.open and all(miss.cause in ENDINGS for miss in own) and have_recovered(own)):
        return notification
    relapses = relapses_in((miss for miss in own if _is_current(alert, miss)), name, message)
    return notification._replace(has_recovered=True, has_relapsed=bool(relapses.of_alert))


def _is_current(alert: StoredAlert, miss: Miss) -> bool:
    return alert.is_summary or miss.turn == alert.turn


def describe_present(
    notification: AlertNotification, alert: StoredAlert, misses: Collection[Miss], name: str
) -> AlertNotification:
    """Fill in the editable Slack message of an open alert with everything that is failing, whether new or not."""
    return _described(notification, alert, misses, name, alert.deliveries[name], lambda miss: False)


def _described(
    notification: AlertNotification,
    alert: StoredAlert,
    misses: Collection[Miss],
    name: str,
    message: DeliveryState,
    is_new: Callable[[Miss], bool],
) -> AlertNotification:
    first_turn = 0 if alert.is_summary else message.turn - (not message.open)
    own = [miss for miss in misses if name in miss.receipts and miss.receipts[name].reaches]
    if not (own := [miss for miss in own if miss.turn >= first_turn or is_new(miss)]):
        return notification
    runs = _without_budgets(own)
    shown = [miss for miss in runs if not message.open or _counts(miss) or is_new(miss)] or runs
    counted = {miss.key: 1 + miss.replaced for miss in _one_per_run(shown)}
    shown = [miss for miss in shown if miss.key in counted or is_new(miss)]  # A message names each job that is news.
    deciding = [] if message.open else deciding_misses(runs)
    if not message.open and notification.why != "recovered" and _is_decided_elsewhere(runs, misses, first_turn):
        notification = notification._replace(why=deciding[0].end_reason if deciding else "recovered")
    digest = _digest(
        shown, _without_budgets(misses), is_new, [miss for miss in deciding if miss.end_reason == notification.why]
    )
    has_news = any(map(is_new, own))
    profile = combined([miss.profile for miss in runs])
    budgets = {miss.contract: miss.run.text for miss in own if miss.cause == "BUDGET"}
    named_budgets = tuple(sorted(budgets))[:NAMED_SERIES]
    is_reminder = message.open and message.reminders > 0 and not has_news
    if message.labels:
        contract, cause, series = message.labels
        notification = notification._replace(contract=contract, cause=cause, series=series, part=alert.id)
    return notification._replace(
        number=len(digest.series) if alert.is_summary else sum(counted.values()),
        jobs=digest.jobs if (message.open or has_news) and alert.cause != "NOT_JUDGED" else (),
        root=digest.root,
        profiles=digest.profiles,
        is_root_ok=digest.is_root_ok and message.open and not _has_relapsed(digest.root, runs, name, message),
        affected=digest.series[:NAMED_SERIES],
        affected_count=len(digest.series),
        budgets=named_budgets,
        budget_figures=tuple(budgets[name] for name in named_budgets),
        recovered=_recovered_series(runs, misses, digest.root),
        is_held=is_reminder and shows_recovery(runs, name, message),
        is_update=has_news and message.open and message.reminders > 0,
        is_incident=digest.is_incident,
        states=tuple(sorted({miss.run.state for miss in shown})) if alert.is_summary else (),
        profile=with_texts_of(digest.lead, profile) if _has_lead(alert) else profile,
        dismissal=""
        if message.open
        else max(runs, key=lambda miss: (miss.end_reason == notification.why, miss.ended)).dismissal,
        failing_ms=None if message.open else failing_ms_of(runs, notification.opened),
    )


def _is_decided_elsewhere(own: list[Miss], everything: Collection[Miss], first_turn: int) -> bool:
    """Whether an alert has ended without a recovery because of a miss that is not one of the receiver's `own`."""
    keys = {miss.key for miss in own}
    deciding = deciding_misses([miss for miss in _without_budgets(everything) if miss.turn >= first_turn])
    return (
        bool(deciding)
        and deciding[0].key not in keys
        and all(miss.end_reason and miss.cause in ENDINGS for miss in own)
    )


def _has_relapsed(root: BrokenJob, misses: list[Miss], name: str, message: DeliveryState) -> bool:
    return bool(relapses_in((miss for miss in misses if root.is_of(miss.series)), name, message).of_jobs)


def _one_per_run(misses: list[Miss]) -> list[Miss]:
    """Leave out a missed slot if its late run is among these records, and a rerun if its original job is."""
    jobs = {miss.run.job for miss in misses}
    linked = [miss for miss in misses if miss.same_run in jobs and miss.same_run != miss.run.job]
    repeated = {miss.same_run if is_placeholder_key(miss.same_run) else miss.run.job for miss in linked}
    return [miss for miss in misses if miss.run.job not in repeated] or misses


def _last_to_leave(ended: list[Miss]) -> list[Miss]:
    """Return what an open alert shows once all its misses have ended.

    If one was closed or the last one has aged, the alert is not shown as recovered, so it must not name a series that
    is well again.
    """
    if any(miss.end_reason == "closed" for miss in deciding_misses(ended)):
        return [miss for miss in ended if miss.end_reason == "closed"]
    has_aged = max(ended, key=lambda miss: miss.ended).end_reason == "aged"
    return [miss for miss in ended if miss.end_reason == "aged"] if has_aged else ended


def failing_ms_of(misses: list[Miss], opened: int) -> int | None:
    """Return the time from the first miss to the end of the last recovering run, or None if that is unknown.

    The alert's opening limits the start, because a later entry or run can replace the time of the first miss. A slot
    whose run was only reported late does not count, so the result is 0 if the alert has no other miss.
    """
    if any(miss.was_punctual for miss in misses):
        misses = [miss for miss in misses if not miss.was_punctual]
        if not misses:
            return 0
        opened = min(miss.joined for miss in misses)
    ends = [miss.recovered_at for miss in misses if miss.end_reason in _RECOVERED]
    if not ends or not all(ends) or not all(miss.end_reason for miss in misses):
        return None
    return max(ends) - min(opened, *(miss.failing_since for miss in misses))


def _has_lead(alert: StoredAlert) -> bool:
    """Whether the alert's title is about one run. A summary or a notice shows only an owner that all its runs share."""
    return not alert.is_summary and alert.cause != "NOT_JUDGED"


def _recovered_series(own: list[Miss], everything: Collection[Miss], root: BrokenJob) -> tuple[str, ...]:
    """Return the series whose latest miss has recovered, among those of the receiver's `own` misses and the root's."""
    runs = [*own, *(miss for miss in _without_budgets(everything) if root.is_of(miss.series))]
    latest = {miss.series: miss for miss in sorted(runs, key=lambda miss: miss.missed) if miss.series}
    return tuple(name for name, miss in latest.items() if miss.end_reason in _RECOVERED)


def _covered(misses: Collection[Miss], name: str, message: DeliveryState) -> Collection[Miss]:
    """Return the misses that a message covers. A retry omits those that joined after its first attempt.

    A later update reports them.
    """
    own = [miss for miss in misses if name in miss.receipts and miss.receipts[name].reaches]
    later = {miss.key for miss in own if miss.receipts[name].is_waiting and miss.sequence > message.covers}
    return [miss for miss in misses if miss.key not in later] if len(later) < len(own) else misses


def _without_budgets(misses: Collection[Miss]) -> list[Miss]:
    return [miss for miss in misses if miss.cause != "BUDGET"] or list(misses)


def _counts(miss: Miss) -> bool:
    return not miss.end_reason or (not miss.series and miss.end_reason == "recovered")


def _digest(shown: list[Miss], everything: list[Miss], is_new: Callable[[Miss], bool], deciding: list[Miss]) -> _Digest:
    """Select the runs that an alert shows, and its root-cause run.

    `deciding` are the misses because of which it has ended without a recovery. The ending is about one of them.
    Unsent and failing runs come first, each after its root. Every series appears before a second run of any series.
    """

    def order(miss: Miss) -> tuple[int, ...]:
        worst = (0, -miss.missed) if miss.series else (-miss.run.lacks, miss.missed)
        return (
            miss.key not in ended_by,
            not is_new(miss),
            bool(miss.end_reason),
            roots[miss.incident] is not miss,
            *worst,
        )

    ended_by = {miss.key for miss in deciding}
    roots = _roots(everything)
    roots |= _roots([miss for miss in deciding if roots[miss.incident].end_reason in _RECOVERED])
    ordered = sorted(shown, key=order)
    leading = dict[object, Miss]()
    for miss in ordered:
        leading.setdefault(miss.owner, miss)
    chosen = [*list(leading.values())[:WORST], *ordered[:WORST]]
    named = list({one.key: one for miss in chosen for one in (roots[miss.incident], miss)}.values())[:WORST]
    root = roots[ordered[0].incident]
    series = dict.fromkeys(miss.series for miss in ordered if miss.series)
    is_incident = any(miss.upstream or roots[miss.incident].series != miss.series for miss in shown)
    is_upstream_ok = root.key in ended_by and any(
        miss.end_reason in _RECOVERED and root.upstream and root.upstream.is_of(miss.series) for miss in everything
    )
    upstream = None if is_upstream_ok else root.upstream
    lead = root.upstream_profile if upstream else root.profile
    is_root_ok = not ordered[0].end_reason and _has_recovered(root, everything)
    jobs = tuple(miss.run for miss in named)
    profiles = tuple(miss.profile for miss in named)
    return _Digest(upstream or root.run, jobs, tuple(series), is_incident, lead, profiles, is_root_ok)


def _has_recovered(root: Miss, everything: list[Miss]) -> bool:
    if root.upstream or not root.series or root.end_reason not in _RECOVERED:
        return False
    return all(miss.end_reason for miss in everything if miss.series == root.series)


def _roots(misses: list[Miss]) -> dict[str, Miss]:
    """Map each incident to its root: the earliest miss that was not caused by an upstream run or a child run.

    If an incident has two misses with one job key, the newer one counts, because the job's page shows its error.
    """
    parents = {miss.parent for miss in misses}
    current = {(miss.incident, miss.run.job) for miss in misses if not miss.is_key_reused}
    misses = [miss for miss in misses if not miss.is_key_reused or (miss.incident, miss.run.job) not in current]
    distinct = {miss.key for miss in _one_per_run(misses)}

    def order(miss: Miss) -> tuple[int, ...]:
        return miss.key not in distinct, bool(miss.upstream), miss.is_skipped, miss.run.job in parents, miss.missed

    return {miss.incident: miss for miss in sorted(misses, key=order, reverse=True)}
