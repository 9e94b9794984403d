"""Lists, sets, removes and previews daily and weekly summaries."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import summaries as declared
from finality.api.operations.caller import Caller, implements
from finality.api.operations.series import EDITING, current_overview
from finality.api.operations.versions import require_version, version_of
from finality.clock import MS_PER_S, NS_PER_MS, rfc3339
from finality.core.errors import NotFound, UsageError
from finality.core.heartbeat_probe import SYSTEM_TENANT
from finality.features.alerts.mail_text import mail_text
from finality.features.alerts.tenant_receivers import explained
from finality.features.series.destinations import (
    DESTINATIONS,
    is_destination,
    parse_destination,
    receiver_for,
    require_allowed,
)
from finality.features.summaries.content import open_summaries
from finality.features.summaries.documents import SummaryPreview, SummarySchedule
from finality.features.summaries.message import notification_of
from finality.features.summaries.subscriptions import PROGRESS, TEAM_SUBSCRIPTIONS, Subscription, subscriptions_of
from finality.features.summaries.throttle import Throttle
from finality.options import SLACK_CHANNEL_ID, ReceiverOptions

_WEEKLY = "Mon 08:00"  # A recipient without a schedule is shown a week.


@implements(declared.list_summaries)
def list_summaries(caller: Caller, backend: Backend) -> list[SummarySchedule]:
    """Return the subscriptions of the caller's destinations, and of the receivers that serve its tenants."""
    receivers = _visible_receivers(caller, backend)
    found = subscriptions_of(receivers, backend.notes.records, backend.now_ms())
    alerted = _alerted(backend)
    return [_schedule(backend, one, alerted) for one in found if not one.tenant or caller.sees(one.tenant)]


@implements(declared.set_summary)
def set_summary(
    caller: Caller,
    backend: Backend,
    tenant: str,
    destination: str,
    every: str,
    zone: str = "UTC",
    all_jobs: bool = False,
    if_version: str | None = None,
) -> SummarySchedule:
    """Store a destination's schedule. Setting the same one again changes nothing."""
    recipient = parse_destination(destination)
    subscription = Subscription(recipient, every.strip(), zone or "UTC", caller.tenant(tenant), all_jobs=all_jobs)
    subscription.check()
    require_allowed(backend.settings.alerts.receivers, subscription.tenant, [subscription.recipient])
    with EDITING:
        stored = _current(backend, subscription.ident)
        if stored is None or replace(stored, since=0) != subscription:
            _require_seen(if_version, stored, recipient)
            stored = replace(subscription, since=backend.now_ms())
            backend.notes.put(TEAM_SUBSCRIPTIONS, stored.ident, stored)
    return _schedule(backend, stored, _alerted(backend))


@implements(declared.remove_summary)
def remove_summary(
    caller: Caller, backend: Backend, tenant: str, destination: str, if_version: str | None = None
) -> None:
    """Delete a destination's schedule."""
    ident = f"{caller.tenant(tenant)}/{parse_destination(destination)}"
    with EDITING:
        if (stored := _current(backend, ident)) is None:
            raise NotFound(f"{ident} gets no summary; run 'finality summaries list' to list those who do")
        _require_seen(if_version, stored, stored.recipient)
        backend.notes.delete(TEAM_SUBSCRIPTIONS, ident)


@implements(declared.preview_summary)
def preview_summary(
    caller: Caller, backend: Backend, recipient: str, tenant: str = "", all_jobs: bool | None = None
) -> SummaryPreview:
    """Return the summary of a period that ends now."""
    options = backend.settings.alerts
    subscription = _subscription(caller, backend, recipient, tenant)
    if all_jobs is not None and subscription.tenant:
        subscription = replace(subscription, all_jobs=all_jobs)
    elif all_jobs:
        raise UsageError(f"{recipient} is a receiver, whose settings choose its jobs; preview it without --all-jobs")
    overview = current_overview(backend)
    now = backend.now_ms()
    period = subscription.period_up_to(now + -now % MS_PER_S)  # A report states its period in whole seconds.
    pause = Throttle() if caller.is_remote else lambda: None
    with open_summaries(overview, backend.contracts.history(), period, pause) as summaries:
        summary = summaries.summary(subscription, options.receivers, caller.sees)
    tenants = list(filter(caller.sees, overview.jobs.tenants() - {SYSTEM_TENANT}))
    shows_tenant = len(tenants) > 1 and subscription.spans_tenants(options.receivers)
    return SummaryPreview(text=mail_text(notification_of(summary, options.link, shows_tenant)), summary=summary)


def _current(backend: Backend, ident: str) -> Subscription | None:
    return TEAM_SUBSCRIPTIONS.get(backend.notes.read(Freshness.CURRENT), ident, backend.now_ns())


def _require_seen(if_version: str | None, stored: Subscription | None, recipient: str) -> None:
    change = f"someone has {'changed' if stored else 'removed'} the summary of {recipient} since you read it"
    require_version(if_version, version_of(stored), change if if_version else f"{recipient} already gets a summary")


def _subscription(caller: Caller, backend: Backend, recipient: str, tenant: str) -> Subscription:
    receivers = _visible_receivers(caller, backend)
    if is_destination(recipient) or (SLACK_CHANNEL_ID.fullmatch(recipient) and recipient not in receivers):
        weekly = Subscription(parse_destination(recipient), _WEEKLY, "UTC", caller.tenant(tenant))
        require_allowed(backend.settings.alerts.receivers, weekly.tenant, [weekly.recipient])
        return TEAM_SUBSCRIPTIONS.get(backend.notes.records, weekly.ident, backend.now_ns()) or weekly
    if recipient not in receivers:
        known = f"one of {', '.join(receivers)}, or " if receivers else ""
        raise NotFound(f"receiver {recipient[:80]!r} is not configured; use {known}a #channel or a mail address")
    return Subscription(recipient, receivers[recipient].summary or _WEEKLY, receivers[recipient].summary_zone)


def _visible_receivers(caller: Caller, backend: Backend) -> Mapping[str, ReceiverOptions]:
    own = {name: row for name, row in backend.settings.alerts.receivers.items() if not row.has_only_destinations}
    return {name: row for name, row in own.items() if not row.tenants or any(map(caller.sees, row.tenants))}


def _alerted(backend: Backend) -> set[tuple[str, str]]:
    """Return the tenant and the name of each destination that a series or a contract sends its alerts to."""
    choices = DESTINATIONS.all(backend.notes.records, backend.now_ns()).values()
    return {(choice.tenant, name) for choice in choices for name in choice.destinations}


def _schedule(backend: Backend, subscription: Subscription, alerted: set[tuple[str, str]]) -> SummarySchedule:
    tenant = subscription.tenant
    recipient = subscription.recipient
    schedule = SummarySchedule(recipient=recipient, tenant=tenant, every=subscription.every, zone=subscription.zone)
    schedule.all_jobs = subscription.all_jobs
    schedule.version = version_of(subscription)
    if tenant and not subscription.all_jobs and (tenant, recipient) not in alerted:
        schedule.warning = f"No job sends its alerts to {recipient}, so its summary would cover nothing."
    progress = PROGRESS.get(backend.notes.records, subscription.ident, backend.now_ns())
    if progress is not None and progress.subscription == subscription:
        schedule.last = rfc3339(progress.after * NS_PER_MS) if progress.is_answered else ""
        schedule.problem = progress.fault and f"The last summary was not accepted: {explained(progress.fault)}."
    if tenant and not receiver_for(backend.settings.alerts.receivers, tenant, recipient):
        schedule.problem = "The site no longer allows this destination, so it gets no summary."
    return schedule
