"""Lists, explains, acknowledges, closes and silences job alerts, and tests their receivers."""

from __future__ import annotations

from collections.abc import Callable
from secrets import token_hex
from typing import cast

from msgspec.structs import replace

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import alerts as declared
from finality.api.declarations.alerts import ListedAlert, StoredSilence
from finality.api.declarations.jobs import unknown_job_text
from finality.api.documents import Acknowledged
from finality.api.documents.alerts import UncheckedRun
from finality.api.http.timestamps import time_of_ms
from finality.api.operations.alert_selection import AlertSelection
from finality.api.operations.caller import Caller, implements, requires
from finality.api.operations.jobs import find_run
from finality.api.operations.series import EDITING
from finality.api.operations.versions import require_version, version_of
from finality.core.contracts.glob import Glob, literal_pattern
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import DependencyError, Forbidden, NotFound, UsageError
from finality.features.alerts.acknowledgements import ACKNOWLEDGEMENTS, Acknowledgement
from finality.features.alerts.alert_state import StoredAlert
from finality.features.alerts.checkpoints import position_of
from finality.features.alerts.explain_notifications import JobNotifications, notifications_of
from finality.features.alerts.listing import Listed, alert_row
from finality.features.alerts.outbox.miss_records import CLOSINGS, MISSES, Closing
from finality.features.alerts.request_validation import check_silence, closing_of
from finality.features.alerts.silence_advice import pause_advice
from finality.features.alerts.silences import SILENCES, Silence
from finality.features.alerts.try_receivers import Tried, try_receivers
from finality.settings.scrubbing import scrub

_CONTRACTS_WAIT_S = 0.5
_MAX_UNCHECKED = 500  # runs
_MAX_OWNER = 200  # characters
_MAX_COMMENT = 200  # characters


def open_alert(caller: Caller, backend: Backend, ident: str) -> Listed:
    """Return an open alert. Raises `NotFound` unless it belongs to one of the caller's tenants."""
    for row in backend.notes.listing.alerts(backend.now_ms()):
        if row.alert.id == ident and caller.sees(row.alert.tenant):
            return row
    raise NotFound("no open job alert has this ID; run 'finality alerts list' to list them")


def alert_document(backend: Backend, row: Listed) -> ListedAlert:
    """Return an alert with its acknowledgement and its recovery, if it has them."""
    fields = alert_row(row)
    document = cast(ListedAlert, {**fields, "told": fields["notified"]})
    document["version"] = _version(backend, row.alert)
    if (acknowledgement := _acknowledgement(backend, row.alert)) is not None:
        document["acknowledged"] = _acknowledged(acknowledgement)
    if (closing := _closing(backend, row.alert)) is not None:
        document["dismissal"] = closing.text
    if (recovery := backend.notes.listing.recovery(row, _quiet_ms(backend))) is not None:
        document["recovered"] = time_of_ms(recovery.at)
        if recovery.closes:
            document["closes"] = time_of_ms(recovery.closes)
    elif row.alert.is_open and row.alert.is_root_ok:
        document["is_root_ok"] = True
    return document


@implements(declared.list_job_alerts)
def list_job_alerts(caller: Caller, backend: Backend, *, selection: AlertSelection | None = None) -> list[ListedAlert]:
    """Return the caller's open job alerts, or only the selected ones, newest first."""
    rows = [row for row in backend.notes.listing.alerts(backend.now_ms()) if caller.sees(row.alert.tenant)]
    return [alert_document(backend, row) for row in (rows if selection is None else selection.among(rows))]


@requires("reader")
def list_ended_alerts(caller: Caller, backend: Backend, ident: str = "") -> list[ListedAlert]:
    """Return the caller's job alerts that ended in the last seven days, or those with one ID, newest first.

    The list leaves out those that concern only deleted series.
    """
    rows = backend.notes.listing.ended(backend.now_ms(), _quiet_ms(backend), caller.sees, ident)
    deleted = frozenset() if ident else backend.notes.deleted_series(None, caller.tenants)
    current = backend.notes.aliases().current

    def is_deleted(alert: StoredAlert) -> bool:
        names = alert.affected or [alert.series]
        return all((alert.tenant, current(alert.tenant, name)) in deleted for name in names)

    return [alert_document(backend, row) for row in rows if not is_deleted(row.alert)]


@requires("reader")
def list_unchecked_runs(caller: Caller, backend: Backend, ident: str) -> list[UncheckedRun]:
    """Return the earliest runs of an open notice about an outage."""
    row = open_alert(caller, backend, ident)
    misses = MISSES.all(backend.notes.records, backend.now_ns()).values()
    own = [miss for miss in misses if (miss.alert, miss.turn) == (row.key, row.alert.turn) and not miss.end_reason]
    runs = (UncheckedRun(time_of_ms(miss.slot), miss.series or miss.contract) for miss in own)
    return sorted(runs)[:_MAX_UNCHECKED]


@implements(declared.explain_notifications)
def explain_notifications(
    caller: Caller, backend: Backend, key: str, *, freshness: Freshness = Freshness.LATEST
) -> JobNotifications:
    """Return who was notified of a run, or why no notification was sent."""
    found = find_run(caller, backend, key, freshness)
    if found is None:
        raise UsageError(unknown_job_text(key))
    position = 0 if found.latest is None else position_of(found.latest.epoch, found.latest.number)
    max_age = backend.settings.alerts.max_age
    return notifications_of(found.run, found.partition, position, backend.notes.records, max_age, backend.now_ns())


@implements(declared.acknowledge_job_alert)
def acknowledge_job_alert(
    caller: Caller, backend: Backend, alert: str, comment: str = "", owner: str = "", if_version: str | None = None
) -> Acknowledged:
    """Record who is handling an open alert."""
    if len(comment) > _MAX_COMMENT:
        raise UsageError(f"the comment can have {_MAX_COMMENT} characters; shorten it")
    name = caller.responsible(owner)[:_MAX_OWNER]
    with EDITING:
        seen = _seen_alert(caller, backend, alert, if_version).alert
        now_ms = backend.now_ms()
        acknowledgement = Acknowledgement(seen.opened, name, now_ms, scrub(comment), seen.tenant, seen.additions)
        backend.notes.put(ACKNOWLEDGEMENTS, alert, acknowledgement)
    return _acknowledged(acknowledgement)


@requires("operator")
def withdraw_acknowledgement(caller: Caller, backend: Backend, alert: str, if_version: str | None = None) -> None:
    """Mark an open alert as unacknowledged again."""
    with EDITING:
        _seen_alert(caller, backend, alert, if_version)
        backend.notes.delete(ACKNOWLEDGEMENTS, alert)


@implements(declared.close_job_alert)
def close_job_alert(
    caller: Caller, backend: Backend, alert: str, comment: str = "", if_version: str | None = None
) -> None:
    """Store the request to close an alert. The validator then ends it."""
    with EDITING:
        row = _seen_alert(caller, backend, alert, if_version)
        backend.notes.put(CLOSINGS, alert, closing_of(row, scrub(comment), caller.responsible("")[:_MAX_OWNER]))


@implements(declared.create_silence)
def create_silence(caller: Caller, backend: Backend, silence: Silence) -> StoredSilence:
    """Limit a silence to its alert or to the caller's tenants, check it, and store it."""
    own = caller.tenants
    if silence.alert:
        alert = open_alert(caller, backend, silence.alert).alert
        silence = replace(
            silence,
            tenant=literal_pattern(alert.tenant),
            contract=literal_pattern(alert.contract) or "*",
            series=alert.series,
        )
    elif own is not None and silence.tenant not in map(literal_pattern, own):
        is_implied = silence.tenant == "*" and len(own) == 1
        silence = replace(silence, tenant=literal_pattern(caller.tenant("" if is_implied else silence.tenant)))
    silence = replace(silence, owner=silence.owner or caller.responsible("")[:_MAX_OWNER], reason=scrub(silence.reason))
    check_silence(silence, backend.now_ms())
    ident = token_hex(4)
    backend.notes.put(SILENCES, ident, silence)
    return StoredSilence(ident, silence, silence_advice(caller, backend, silence))


def silence_advice(caller: Caller, backend: Backend, silence: Silence) -> str:
    """Return the advice to use a repeating pause instead of this silence, or "" if it does not apply or is unknown."""
    try:
        contracts = backend.contracts.as_set(Freshness.RECENT, _CONTRACTS_WAIT_S) if silence.every else None
    except DependencyError:
        return ""
    return pause_advice(silence, contracts, backend.notes.series, caller.tenants) if contracts else ""


@implements(declared.list_silences)
def list_silences(
    caller: Caller, backend: Backend, *, is_wanted: Callable[[Silence], bool] = lambda silence: True
) -> dict[str, Silence]:
    """Return the silences that concern the caller, by ID and in the order of their start."""
    silences = sorted(backend.notes.listing.silences.items(), key=lambda item: (item[1].begins, item[0]))
    return {
        ident: replace(silence, tenant=tenants)
        for ident, silence in silences
        if (tenants := _visible_tenants(caller, silence)) and is_wanted(silence)
    }


@implements(declared.remove_silence)
def remove_silence(caller: Caller, backend: Backend, silence: str) -> None:
    """End a silence, unless it can cover a tenant that the caller lacks."""
    stored = backend.notes.listing.silences.get(silence)
    if stored is None or not _visible_tenants(caller, stored):
        raise NotFound(f"silence {silence[:40]!r} does not exist; run 'finality alerts silences' to list them")
    if caller.tenants is not None and not (
        Glob(stored.tenant).exact or stored.tenant in map(literal_pattern, caller.tenants)
    ):
        raise Forbidden("this silence can cover other tenants; ask an operator of all tenants")
    backend.notes.delete(SILENCES, silence)


@requires("admin")
def send_test_alerts(caller: Caller, backend: Backend, receiver: str) -> list[Tried]:
    """Send a test alert to one receiver or to all. The responses can quote secrets, so a route must not return them."""
    caller.require_all_tenants("testing any receiver")
    return list(try_receivers(backend.settings.alerts, receiver))


def _seen_alert(caller: Caller, backend: Backend, ident: str, if_version: str | None) -> Listed:
    """Like `open_alert`, and also raise `Conflict` if the alert has changed since the caller read it."""
    if if_version is not None:
        backend.notes.read(Freshness.CURRENT)
    row = open_alert(caller, backend, ident)
    taken = _acknowledgement(backend, row.alert)
    change = f"{taken.owner} has acknowledged this alert" if taken else "this alert or its series have changed"
    require_version(if_version, _version(backend, row.alert), f"{change} since you read it")
    return row


def _version(backend: Backend, alert: StoredAlert) -> str:
    return version_of((alert.opened, alert.additions, _acknowledgement(backend, alert)))


def _acknowledgement(backend: Backend, alert: StoredAlert) -> Acknowledgement | None:
    stored = backend.notes.acknowledgements.get(alert.id)
    return stored if stored is not None and stored.covers(alert) else None


def _closing(backend: Backend, alert: StoredAlert) -> Closing | None:
    """Return the request that has closed an ended alert, or the summary that it was part of."""
    if alert.is_open or alert.end_reason != "closed" or alert.dismissal:
        return None
    requests = (CLOSINGS.get(backend.notes.records, ident, backend.now_ns()) for ident in (alert.id, alert.summary))
    return next((one for one in requests if one is not None and one.opened <= alert.ended), None)


def _quiet_ms(backend: Backend) -> int:
    return parse_written_duration(backend.settings.alerts.quiet) // 10**6


def _acknowledged(stored: Acknowledgement) -> Acknowledged:
    return Acknowledged(owner=stored.owner, at=time_of_ms(stored.at), comment=stored.comment)


def _visible_tenants(caller: Caller, silence: Silence) -> str:
    """Return the silence's tenants as the caller may see them.

    A caller with all tenants gets the pattern. Any other caller gets its own tenants that the silence covers.
    """
    if caller.tenants is None:
        return silence.tenant
    return ", ".join(name for name in sorted(caller.tenants) if silence.covers_tenant(name))
