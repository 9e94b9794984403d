"""Describes a proposed contract in the words that both the dashboard and the command show."""

from __future__ import annotations

from finality.api.backend.backend import Backend
from finality.api.declarations.monitors import Monitor, PastMiss
from finality.clock import rfc3339
from finality.core.contracts.quantity import format_duration
from finality.core.error_line import error_line
from finality.core.plurals import counted
from finality.features.alerts.run_description import what_happened, what_missed
from finality.features.alerts.tenant_receivers import routable
from finality.features.contracts.documents import Suggestion
from finality.features.contracts.suggest import Proposal
from finality.features.schedules.validation_and_slots import next_slots
from finality.features.self_monitoring.monitor_liveness import has_receivers
from finality.features.series.destinations import allowed
from finality.index.runs import Run

__all__ = ["describe_monitor"]

_LISTED_MISSES = 5


def describe_monitor(backend: Backend, proposal: Proposal, notify: list[str], has_run: bool) -> Monitor:
    """Return the document for a proposal and its destinations."""
    contract = proposal.contract
    expect = contract.expect
    upcoming = next_slots(expect, backend.now_ns(), 1) if expect and expect.cron else []
    receivers = backend.settings.alerts.receivers
    return Monitor(
        tenant=contract.tenant,
        series=proposal.suggestion.series,
        contract=contract.name,
        version=contract.version,
        text=proposal.suggestion.text,
        cron=(expect and expect.cron) or "",
        every=(expect and expect.every) or "",
        zone=expect.zone if expect and expect.cron else "",
        deadline=format_duration(contract.deadline) if contract.deadline else "",
        next_run=rfc3339(upcoming[0]) if upcoming else "",
        has_run=has_run,
        notices=proposal.notices,
        blind_spots=[line.replace(" as expect.cron", "") for line in proposal.blind_spots],  # A form has a field.
        history=_history(proposal.suggestion),
        misses=list(map(_past_miss, proposal.misses[:_LISTED_MISSES])),
        remarks=list(proposal.remarks),
        notify=notify,
        audience=_audience(backend, contract.tenant, notify),
        allowed_channels=allowed(receivers, contract.tenant, "slack"),
        allowed_domains=allowed(receivers, contract.tenant, "email"),
    )


def _history(found: Suggestion) -> str:
    if not found.runs:
        return "There is no run in the last 30 days to try it on."
    runs = counted(found.runs, "run", grouped=True)
    missed = f", and {counted(found.missed_runs, 'missing run', grouped=True)}" if found.missed_runs else ""
    return f"In the last 30 days, it would have reported {found.flagged:,} of {runs}{missed}."


def _past_miss(run: Run) -> PastMiss:
    detail = "" if run.reason == "NEVER_BEGAN" else error_line(run.message) or what_missed(run)
    return PastMiss(time=rfc3339(run.began), what=": ".join(filter(None, (what_happened(run), detail))))


def _audience(backend: Backend, tenant: str, notify: list[str]) -> str:
    """Return a sentence about who is notified. If the API has no receivers configured, it uses the validator's."""
    options = backend.settings.alerts
    if options.receivers:
        has_own = bool(routable(options, frozenset({tenant})))
    else:
        has_own = has_receivers(options, backend.notes.records, backend.now_ns())
    audience = [*notify, *(["the site's matching receivers"] if has_own else [])]
    if audience:
        return f"Alerts go to {' and '.join(filter(None, (', '.join(audience[:-1]), audience[-1])))}."
    if allowed(options.receivers, tenant, "slack") or allowed(options.receivers, tenant, "email"):
        return "Alerts would notify no one, because no destination is chosen."
    return "Alerts would notify no one, because the site's configuration has no receiver for this tenant."
