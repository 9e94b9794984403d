"""The dashboard's routes for job alerts, their acknowledgements, and silences."""

from __future__ import annotations

from functools import partial
from typing import Annotated, Any

import msgspec
from litestar import Request, Router, delete, get, post, put
from litestar.exceptions import PermissionDeniedException
from litestar.handlers import HTTPRouteHandler
from litestar.params import JSONBody, Parameter
from msgspec.structs import replace

from finality.api.backend.backend import Backend
from finality.api.caller_identity import Access
from finality.api.declarations.alerts import ListedAlert
from finality.api.documents import AcknowledgementAsked, JobAlert, SilenceAsked, SilenceRow
from finality.api.documents.alerts import AlertedJob
from finality.api.http.auth_guard import caller_of, doorkeeper
from finality.api.http.error_responses import may_answer
from finality.api.http.options_method import with_options
from finality.api.operations import alerts as operations
from finality.api.operations.alert_selection import AlertSelection
from finality.api.routes.jobs import Word
from finality.core.contracts.glob import literal_pattern
from finality.core.errors import UsageError
from finality.features.alerts.ended_alerts import MAX_ENDED
from finality.features.alerts.listing import Listing, silence_row
from finality.features.alerts.silences import Silence

_MS_PER_MINUTE = 60_000
Ask = Request[Any, Any, Any]
Id = Annotated[str, Parameter(max_length=200)]
_Ended = Annotated[bool, Parameter(description=f"List the latest {MAX_ENDED} alerts that ended in the last 7 days.")]
_IfVersion = Annotated[str | None, Parameter(description="The alert's version that was read.", max_length=100)]
_OnlyId = Annotated[str, Parameter(description="Only the alert with this ID.", max_length=200)]
_Incident = Annotated[str, Parameter(description="Only this open alert and those merged into it.", max_length=200)]
_About = Annotated[str, Parameter(description="Only the open alerts that can concern such a job.", max_length=512)]
_Merged = Annotated[bool, Parameter(description="If false, open alerts that are part of another one are left out.")]

_Brief = Annotated[
    bool,
    Parameter(
        description="Leave the jobs' `message`, `proof`, `url`, `owed` and `got` empty, "
        "and also `worst` and `version` of an alert that has ended."
    ),
]


def job_alert_routes(backend: Backend, access: Access) -> Router:
    """Return the routes below `/api/v1/job-alerts` and `/api/v1/silences`."""

    @get("/job-alerts", summary="List job alerts", responses=may_answer(), sync_to_thread=True)
    def job_alerts(
        request: Ask,
        ended: _Ended = False,
        alert: _OnlyId = "",
        *,
        incident: _Incident = "",
        tenant: _About = "",
        series: _About = "",
        contract: _About = "",
        merged: _Merged = True,
        brief: _Brief = False,
    ) -> list[JobAlert]:
        """Lists open job alerts, or those that have ended, newest first."""
        caller = caller_of(request)
        if ended:
            listed = operations.list_ended_alerts(caller, backend, alert)
        else:
            selection = AlertSelection(alert, incident, tenant, series, contract, merged)
            listed = operations.list_job_alerts(caller, backend, selection=selection)
        found = list(map(_job_alert, listed))
        if alert and not ended and found and found[0].cause == "NOT_JUDGED":
            found[0].unchecked_runs = operations.list_unchecked_runs(caller, backend, alert)
        return list(map(_brief_alert, found)) if brief else found

    @get("/silences", summary="List silences", responses=may_answer(), sync_to_thread=True)
    def silences(request: Ask, tenant: Word = "", contract: Word = "", series: Word = "") -> list[SilenceRow]:
        """Lists current and future silences of job alerts. With a tenant, only those that cover the given job."""
        caller = caller_of(request)
        if tenant and not caller.sees(tenant):
            return []
        is_wanted = partial(
            _covers, backend.notes.listing, tenant, contract, backend.notes.aliases().names(tenant, series)
        )
        found = operations.list_silences(caller, backend, is_wanted=is_wanted)
        return [
            _silence_row(backend, ident, silence, operations.silence_advice(caller, backend, silence))
            for ident, silence in found.items()
        ]

    add, remove = _silence_routes(backend)
    handlers = [job_alerts, *with_options(silences, add), remove, *_alert_changes(backend)]
    return Router("/api/v1", route_handlers=handlers, guards=[doorkeeper(access)])


def _silence_routes(backend: Backend) -> tuple[HTTPRouteHandler, HTTPRouteHandler]:
    @post("/silences", summary="Add a silence", responses=may_answer(403, 404, 413), sync_to_thread=True)
    def add_silence(request: Ask, data: JSONBody[SilenceAsked]) -> SilenceRow:
        """Suppresses the notifications of an alert, a contract or a series. Requires the operator role."""
        caller = caller_of(request)
        caller.require_role("operator")
        if not caller.sees(data.tenant):
            name = caller.principal.name
            raise PermissionDeniedException(f"{name} does not have permission to silence tenant {data.tenant}")
        stored = operations.create_silence(caller, backend, _silence(data, backend.now_ms()))
        return _silence_row(backend, stored.id, stored.silence)

    @delete("/silences/{ident:str}", summary="End a silence", responses=may_answer(403, 404), sync_to_thread=True)
    def end_silence(request: Ask, ident: Id) -> None:
        """Ends a silence now. Requires the operator role for every tenant that the silence can cover."""
        operations.remove_silence(caller_of(request), backend, ident)

    return add_silence, end_silence


def _alert_changes(backend: Backend) -> list[HTTPRouteHandler]:
    path = "/job-alerts/{ident:str}/acknowledgement"

    def current_alert(request: Ask, ident: str) -> JobAlert:
        caller = caller_of(request)
        caller.require_role("operator")
        return _job_alert(operations.alert_document(backend, operations.open_alert(caller, backend, ident)))

    @put(path, summary="Acknowledge a job alert", responses=may_answer(403, 404, 409, 413), sync_to_thread=True)
    def acknowledge(request: Ask, ident: Id, data: JSONBody[AcknowledgementAsked]) -> JobAlert:
        """Records that the caller is handling an open alert, which stops its reminders. Requires the operator role."""
        caller = caller_of(request)
        taken = operations.acknowledge_job_alert(caller, backend, ident, data.comment, if_version=data.if_version)
        return replace(current_alert(request, ident), acknowledged=taken)

    @delete(path, summary="Withdraw an acknowledgement", responses=may_answer(403, 404, 409), sync_to_thread=True)
    def withdraw_acknowledgement(request: Ask, ident: Id, if_version: _IfVersion = None) -> None:
        """Marks an open alert as unacknowledged again. Requires the operator role."""
        operations.withdraw_acknowledgement(caller_of(request), backend, ident, if_version)

    @post(
        "/job-alerts/{ident:str}/close",
        summary="Close a job alert",
        responses=may_answer(403, 404, 409, 413),
        status_code=202,
        sync_to_thread=True,
    )
    def close_alert(request: Ask, ident: Id, data: JSONBody[AcknowledgementAsked]) -> JobAlert:
        """Ends an alert on misses although they have not recovered. Requires the operator role."""
        alert = current_alert(request, ident)
        operations.close_job_alert(caller_of(request), backend, ident, data.comment, data.if_version)
        return alert

    return [*with_options(acknowledge, withdraw_acknowledgement), close_alert]


def _job_alert(alert: ListedAlert) -> JobAlert:
    return msgspec.convert(alert, JobAlert)


def _brief_alert(alert: JobAlert) -> JobAlert:
    """Keep what a list of alerts shows. One that has ended has no buttons, which need its version and its jobs."""
    root = alert.root and _brief_job(alert.root)
    if alert.ended:
        return replace(alert, root=root, worst=[], version="")
    return replace(alert, root=root, worst=list(map(_brief_job, alert.worst)))


def _brief_job(job: AlertedJob) -> AlertedJob:
    return replace(job, message="", proof="", url="", owed={}, got={})


def _silence_row(backend: Backend, ident: str, silence: Silence, advice: str = "") -> SilenceRow:
    return msgspec.convert(silence_row(ident, silence, backend.now_ms()) | {"advice": advice}, SilenceRow)


def _silence(asked: SilenceAsked, now_ms: int) -> Silence:
    if not (asked.contract or asked.series or asked.alert or asked.series_owner or asked.labels):
        raise UsageError("a silence needs a contract or a series, an owner, a label, or the ID of an alert")
    return Silence(
        tenant=literal_pattern(asked.tenant),
        contract=literal_pattern(asked.contract) or "*",
        reason=asked.reason,
        owner="",
        begins=now_ms,
        ends=now_ms + asked.minutes * _MS_PER_MINUTE,
        series=asked.series,
        alert=asked.alert,
        series_owner=asked.series_owner,
        labels=asked.labels,
    )


def _covers(listing: Listing, tenant: str, contract: str, names: tuple[str, ...], silence: Silence) -> bool:
    """Whether a silence covers this contract and the series with these names. Without a tenant, each does."""
    if not tenant:
        return True
    has_profile = silence.series_owner or silence.labels
    if has_profile and not any(map(silence.covers_profile, listing.profiles(tenant, names[0]))):
        return False
    covers_contract = silence.covers(tenant, contract) if contract else silence.covers_tenant(tenant)
    return silence.covers_series(names) and covers_contract
