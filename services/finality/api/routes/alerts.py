"""Job alerts, their acknowledgements, and silences. A caller sees and changes only those of its own tenants."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Annotated, Any, Protocol

import msgspec
from litestar import Request, Router, delete, get, post, put
from litestar.exceptions import PermissionDeniedException
from litestar.handlers import HTTPRouteHandler
from litestar.params import JSONBody, Parameter

from finality.api.documents import Acknowledged, AcknowledgementAsked, JobAlert, SilenceAsked, SilenceRow
from finality.api.http.methods import with_options
from finality.api.http.moments import time_of_ms
from finality.api.http.problems import may_answer
from finality.api.http.visitors import acting_for, doorkeeper, must_be, visitor_of
from finality.api.noted import Noted
from finality.api.operations.alerts import close_job_alert, create_silence, open_alert, remove_silence, visible_tenants
from finality.api.operations.scope import NotesScope
from finality.api.routes.jobs import Word
from finality.api.visitor import Access, Visitor
from finality.core.errors import UsageError
from finality.features.alerts.acknowledgements import ACKNOWLEDGEMENTS, Acknowledgement
from finality.features.alerts.administer import exactly
from finality.features.alerts.listing import Listed, Listing, alert_row, silence_row
from finality.features.alerts.silences import Silence

__all__ = ["NoteWriter", "alert_routes"]

_OWNER = 200  # characters
Ask = Request[Any, Any, Any]
Id = Annotated[str, Parameter(max_length=200)]


class NoteWriter(Protocol):
    """Reads and writes the notes; see `Gate`."""

    @property
    def noted(self) -> Noted:
        """The notes, including what `say` has written."""

    def say(self, kind: str, ident: str, says: dict[str, Any] | None, ends: int = 0) -> None:
        """Write a note, or withdraw it with None. ends: ns UTC."""


def alert_routes(access: Access, listing: Listing, notes: NoteWriter | None = None) -> Router:
    """`/api/v1/job-alerts` and `/api/v1/silences`. Without `notes` they are read-only."""

    @get("/job-alerts", summary="List job alerts", responses=may_answer(), sync_to_thread=False)
    def job_alerts(request: Ask) -> list[JobAlert]:
        """Lists open job alerts, newest first."""
        visitor, known = visitor_of(request), notes.noted.acknowledgements if notes else {}
        return [_alert(row, known) for row in listing.alerts(_now()) if visitor.sees(row.alert.tenant)]

    @get("/silences", summary="List silences", responses=may_answer(), sync_to_thread=False)
    def silences(request: Ask, tenant: Word = "", contract: Word = "", series: Word = "") -> list[SilenceRow]:
        """Lists current and future silences of job alerts. With a tenant, only those that cover the given job."""
        found = []
        for ident, row in sorted(listing.silences.items(), key=lambda item: (item[1].begins, item[0])):
            seen = visible_tenants(visitor_of(request), row)
            if seen and (
                not tenant or (visitor_of(request).sees(tenant) and _covers(listing, row, tenant, contract, series))
            ):
                found.append({**silence_row(ident, row, _now()), "tenant": seen})
        return msgspec.convert(found, list[SilenceRow])

    handlers = [job_alerts, silences]
    if notes is not None:
        add, remove = _silence_routes(notes)
        handlers = [job_alerts, *with_options(silences, add), remove, *_acknowledgement_routes(listing, notes)]
    return Router("/api/v1", route_handlers=handlers, guards=[doorkeeper(access)])


def _silence_routes(notes: NoteWriter) -> tuple[HTTPRouteHandler, HTTPRouteHandler]:
    @post("/silences", summary="Add a silence", responses=may_answer(403, 404, 413), sync_to_thread=True)
    def add_silence(request: Ask, data: JSONBody[SilenceAsked]) -> SilenceRow:
        """Suppresses the notifications of an alert, a contract or a series. Requires the operator role."""
        visitor, now = _operator(request), _now()
        if not visitor.sees(data.tenant):
            raise PermissionDeniedException(f"{visitor.name} does not have permission to silence tenant {data.tenant}")
        stored = create_silence(_scope(request, notes), _silence(data, now))
        return msgspec.convert(silence_row(stored.id, stored.silence, now), SilenceRow)

    @delete("/silences/{ident:str}", summary="End a silence", responses=may_answer(403, 404), sync_to_thread=True)
    def end_silence(request: Ask, ident: Id) -> None:
        """Ends a silence now. Requires the operator role for every tenant that the silence can cover."""
        remove_silence(_scope(request, notes), ident)

    return add_silence, end_silence


def _acknowledgement_routes(listing: Listing, notes: NoteWriter) -> list[HTTPRouteHandler]:
    path = "/job-alerts/{ident:str}/acknowledgement"

    @put(path, summary="Acknowledge a job alert", responses=may_answer(403, 404, 413), sync_to_thread=True)
    def acknowledge(request: Ask, ident: Id, data: JSONBody[AcknowledgementAsked]) -> JobAlert:
        """Records that the caller is handling an open alert, which stops its reminders. Requires the operator role."""
        visitor, now = _operator(request), _now()
        row = open_alert(listing, visitor, ident)
        note = Acknowledgement(row.alert.opened, visitor.name[:_OWNER], now, data.comment, row.alert.tenant)
        with acting_for(visitor_of(request)):
            ACKNOWLEDGEMENTS.put(notes.noted.notes, ident, note, time.time_ns(), via=notes.say)
        return _alert(row, {ident: note})

    @delete(path, summary="Withdraw an acknowledgement", responses=may_answer(403, 404), sync_to_thread=True)
    def withdraw_acknowledgement(request: Ask, ident: Id) -> None:
        """Marks an open alert as unacknowledged again. Requires the operator role."""
        open_alert(listing, _operator(request), ident)
        with acting_for(visitor_of(request)):
            ACKNOWLEDGEMENTS.delete(notes.noted.notes, ident, time.time_ns(), via=notes.say)

    @post(
        "/job-alerts/{ident:str}/close",
        summary="Close a job alert",
        responses=may_answer(403, 404, 413),
        status_code=202,
        sync_to_thread=True,
    )
    def close_alert(request: Ask, ident: Id, data: JSONBody[AcknowledgementAsked]) -> JobAlert:
        """Ends an alert on misses although they have not recovered. Requires the operator role."""
        visitor = _operator(request)
        row = open_alert(listing, visitor, ident)
        close_job_alert(_scope(request, notes), ident, data.comment)
        return _alert(row, {})

    return [*with_options(acknowledge, withdraw_acknowledgement), close_alert]


def _scope(request: Ask, notes: NoteWriter) -> NotesScope:
    return NotesScope(visitor_of(request), notes.noted.notes, notes.say)


def _operator(request: Ask) -> Visitor:
    visitor = visitor_of(request)
    must_be(visitor, "operator")
    return visitor


def _alert(row: Listed, acknowledgements: Mapping[str, Acknowledgement]) -> JobAlert:
    alert, note = msgspec.convert(alert_row(row), JobAlert), acknowledgements.get(row.alert.id)
    if note is not None and note.covers(row.alert.opened):
        alert.acknowledged = Acknowledged(owner=note.owner, at=time_of_ms(note.at), comment=note.comment)
    return alert


def _silence(asked: SilenceAsked, now: int) -> Silence:
    if not (asked.contract or asked.series or asked.alert or asked.series_owner or asked.labels):
        raise UsageError("a silence needs a contract or a series, an owner, a label, or the ID of an alert")
    tenant, contract, ends = exactly(asked.tenant), exactly(asked.contract) or "*", now + asked.minutes * 60_000
    return Silence(
        tenant,
        contract,
        asked.reason,
        "",
        now,
        ends,
        series=asked.series,
        alert=asked.alert,
        series_owner=asked.series_owner,
        labels=asked.labels,
    )


def _covers(listing: Listing, row: Silence, tenant: str, contract: str, series: str) -> bool:
    if (row.series_owner or row.labels) and not any(map(row.covers_profile, listing.profiles(tenant, series))):
        return False
    return row.series in ("", series) and (row.covers(tenant, contract) if contract else row.covers_tenant(tenant))


def _now() -> int:
    return time.time_ns() // 10**6
