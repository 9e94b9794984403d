"""The endpoints for scripts: the reports of `finality exec`, and ping URLs in the style of healthchecks.io.

A ping is the only GET that changes something. It therefore ignores cookies, and rejects every request that a web page
made a browser send, because the browser may add a stored password or be a local, anonymous caller.

Below `/hc/`, the path contains a token. Only the route's template may therefore be logged, traced or used as a label.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any, NamedTuple

import msgspec
from litestar import MediaType, Request, Router, get, head, post, put
from litestar.concurrency import sync_to_thread
from litestar.datastructures import CacheControlHeader
from litestar.exceptions import ClientException, NotFoundException, PermissionDeniedException
from litestar.handlers import HTTPRouteHandler
from litestar.params import FromQuery

from finality.api.caller_identity import Principal
from finality.api.http.error_responses import may_answer
from finality.api.http.options_method import with_options
from finality.api.http.ping_arrival_time import arrival_of
from finality.api.http.security_schemes import SENDERS
from finality.api.intake.admission import Admission, refusals
from finality.api.intake.bodies import BODY
from finality.api.intake.ping_names import Contracts, series_of_ping
from finality.api.intake.ping_pairing import OpenRuns, Started
from finality.api.intake.request_to_records import Foreign
from finality.api.intake.routes import Accepted, body_of
from finality.api.intake.script_outputs import output_handler
from finality.api.intake.script_runs import RUN_ID, ScriptReport, record_of, script_key
from finality.api.intake.spark_ending_events import application_records, ends_application, query_ending
from finality.api.intake.unknown_retries import unknown_runs
from finality.core.error_excerpt import end_with_error
from finality.core.error_line import without_colours
from finality.core.errors import DependencyError, Rejected
from finality.core.event import MAX_MESSAGE
from finality.core.job_key import tenant_fault
from finality.core.scrubber import Scrubber
from finality.features.run_output.writer import OutputWriter, Reported
from finality.features.scripts.output_capture import Capture
from finality.features.scripts.reported_run import check_name
from finality.index.read_index import IndexReader
from finality.sources.event_rules import EventRules, RuleSettings

_REPORTS_BODY = 2_000_000
_Reports = Annotated[list[ScriptReport], msgspec.Meta(max_length=1_000)]
_MAX_HOST = 255  # characters
_TAIL = 16_384  # characters of output that are scrubbed before a message is made of them
_RETRY_NS = 10 * 10**9  # A second start within this time repeats the first.
_EMPTY_CODE = "The ping URL ended with a slash where earlier runs sent an exit code; check the variable in that URL."
_TOKENS = SENDERS[:2]
_EXAMPLE = {"name": "backup", "id": "7", "phase": "SUCCEEDED"}
_Text = FromQuery[str]
_Request = Request[Any, Any, Any]


class ReportsAccepted(Accepted, omit_defaults=True):
    """`keeps_output` is present and true if the site keeps the output of runs.

    `unknown_runs` has `NAME@ID` for each run that a report retries, but that the site does not know.
    """

    keeps_output: bool = False
    unknown_runs: tuple[str, ...] = ()


class _Intake(NamedTuple):
    """What a ping needs. `outputs` is None if the site keeps no output."""

    admission: Admission
    runs: OpenRuns
    scrub: Scrubber
    outputs: OutputWriter | None
    contracts: Contracts | None


def script_routes(
    admission: Admission,
    runs: OpenRuns,
    rules: RuleSettings | None = None,
    index: IndexReader | None = None,
    outputs: OutputWriter | None = None,
    contracts: Contracts | None = None,
) -> Router:
    """Return the routes for script reports and pings, which authenticate their callers themselves."""
    scrub = EventRules("canonical", rules or RuleSettings()).scrub_message

    @post(
        "/script-runs",
        status_code=202,
        summary="Report runs of scripts",
        request_max_body_size=_REPORTS_BODY,
        operation_class=body_of("An array of the reports that `finality exec` writes.", [_EXAMPLE]),
        security=_TOKENS,
        responses=may_answer(403, 413),
    )
    async def report(request: _Request, tenant: _Text = "", job: _Text = "") -> ReportsAccepted:
        """Used by `finality exec` and `finality.client.job`. A token with one tenant needs no `tenant`.

        `job` is the name of the sending script. If the token is rejected, that job's next missed slot mentions it.
        """
        sender = admission.sender(request, job)
        with admission.checking_tenants(job):
            tenant = _tenant_of(sender, tenant)
        body = await request.body()
        with refusals():
            reports = await sync_to_thread(_reports_in, body, scrub)
            unknown: tuple[str, ...] = ()
            if any(one.is_by_hand for one in reports):
                unknown = await sync_to_thread(unknown_runs, tenant, reports, index)
            records = [record_of(tenant, one) for one in reports]
        ended = list(filter(ends_application, reports))
        failed = [one for one in ended if one.phase != "SUCCEEDED"]
        await admission.send("canonical", [*records, *(query_ending(tenant, one) for one in failed)], sender)
        await admission.send("openlineage", [row for one in ended for row in application_records(tenant, one)], sender)
        return ReportsAccepted(len(records), outputs is not None, unknown)

    intake = _Intake(admission, runs, scrub, outputs, contracts)
    output = output_handler(admission, outputs, _tenant_of)
    successes = _ping_handlers(intake, "/ping/{name:str}", "success", "Report that a run has succeeded")
    summary = "Report `start`, `fail`, `log` or an exit code of a run"
    others = _ping_handlers(intake, "/ping/{name:str}/{event:str}", "event", summary)
    paths = ("/{key:str}/{name:str}", "/{key:str}/{name:str}/{event:str}")
    keyed = [handler for path in paths for handler in _ping_handlers(intake, path, "keyed", "")]
    routers = [
        Router("/api/v1", route_handlers=[report, output, *successes, *others], tags=["events"]),
        Router("/hc", route_handlers=keyed, include_in_schema=False),
    ]
    return Router("/", route_handlers=routers)


def _ping_handlers(intake: _Intake, path: str, kind: str, summary: str) -> list[HTTPRouteHandler]:
    shared: dict[str, Any] = {"security": _TOKENS, "responses": may_answer(403, 404, 413), "summary": summary}
    shared |= {"status_code": 200, "cache_control": CacheControlHeader(no_store=True), "media_type": MediaType.TEXT}

    @get(path, operation_id=f"ping_{kind}", **shared)
    async def ping(request: _Request, rid: _Text = "", tenant: _Text = "", order: _Text = "", host: _Text = "") -> str:
        """HEAD does the same. `rid` tells overlapping runs apart. A token with one tenant needs no `tenant`.

        `order` is the ID of the action request of which this run is the rerun. `host` names the machine that runs the
        job. An ending belongs to the start with the same `host`.
        """
        return await _ping(intake, request, rid, tenant, order, host)

    @post(path, operation_id=f"ping_{kind}_with_message", request_max_body_size=BODY, **shared)
    async def with_message(
        request: _Request, rid: _Text = "", tenant: _Text = "", order: _Text = "", host: _Text = ""
    ) -> str:
        """Like GET. The end of the body, of any content type, becomes the message of a failed run.

        A site that keeps output also adds the body to the run's output.
        """
        return await _ping(intake, request, rid, tenant, order, host)

    @put(path, operation_id=f"ping_{kind}_with_upload", request_max_body_size=BODY, **shared)
    async def with_upload(
        request: _Request, rid: _Text = "", tenant: _Text = "", order: _Text = "", host: _Text = ""
    ) -> str:
        """The same as POST, for clients that upload a file."""
        return await _ping(intake, request, rid, tenant, order, host)

    @head(path, include_in_schema=False, **shared)
    async def quietly(
        request: _Request, rid: _Text = "", tenant: _Text = "", order: _Text = "", host: _Text = ""
    ) -> None:
        await _ping(intake, request, rid, tenant, order, host)

    return with_options(ping, with_message, with_upload, quietly)


def _reports_in(body: bytes, scrub: Scrubber) -> list[ScriptReport]:
    try:
        reports = msgspec.json.decode(body, type=_Reports)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ClientException(f"the request body is not an array of reports: {str(error)[:200]}") from None
    return [msgspec.structs.replace(one, message=_message_of(one.message, scrub)) for one in reports]


def _message_of(output: str, scrub: Scrubber) -> str:
    """Return the end of a script's output as its stored message.

    Secrets are redacted before the final truncation, which could otherwise cut off the prefix that identifies one.
    """
    scrubbed = scrub(end_with_error(without_colours(output).replace("\r\n", "\n").strip(), _TAIL))
    return end_with_error(scrubbed.strip(), MAX_MESSAGE)


async def _ping(intake: _Intake, request: _Request, rid: str, tenant: str, order: str, host: str) -> str:
    admission, runs, scrub, outputs, contracts = intake
    name = request.path_params["name"]
    event = request.path_params.get("event", "")
    if _is_from_a_page(request.headers):
        raise PermissionDeniedException("a web page cannot send pings; use a program such as curl")
    sender = admission.ping_sender(request, request.path_params.get("key", ""), name)
    with admission.checking_tenants(name):
        tenant = _tenant_of(sender, tenant)
    if rid and not re.fullmatch(RUN_ID, rid):
        raise ClientException("rid must have at most 64 letters, digits, '_' and '-'; use a UUID")
    if not re.fullmatch("([0-9a-f]{32})?", order):
        raise ClientException("order must be empty, or the 32 hex digits of an action request; pass $FINALITY_ORDER")
    if len(host) > _MAX_HOST or not host.isprintable():
        raise ClientException(f"host must have at most {_MAX_HOST} printable characters; pass $(hostname)")
    rid = rid or order
    with refusals():
        name, series = await series_of_ping(contracts, tenant, check_name(name))
        pairing = f"{name}@{host}" if host else name
        if event == "log":  # It does not change the run's state.
            if (body := await _body_of(request)) and outputs:
                await _add_log(outputs, runs, tenant, name, pairing, rid, arrival_of(request.scope), body)
            return "OK"
        report = _report_of(name, event, rid or secrets.token_hex(8), arrival_of(request.scope))
        body = await _body_of(request)
        if body and report.phase != "SUCCEEDED" and (output := body.last_lines()).strip():
            report.message = await sync_to_thread(_message_of, output, scrub) or report.message
        report.order = order
        report.host = host
        phases = [report.phase]
        has_empty_code = not event and request.scope["raw_path"].partition(b"?")[0].endswith(b"/")
        if has_empty_code and await runs.had_exit_code(tenant, name):
            # The code may have been zero or not. Both endings together give UNPROVEN.
            phases = ["FAILED", "SUCCEEDED"]
            report.reason = "NO_EXIT_CODE"
            report.message = _EMPTY_CODE
        elif report.end:
            await runs.note_ending(tenant, name, event.isdigit())
        if rid:
            run = None
        elif report.phase == "RUNNING":
            run = await runs.open(tenant, pairing, Started(report.id, str(report.start)), _RETRY_NS)
        else:
            run = await runs.find(tenant, pairing)
        if run is not None:
            report.id, report.start = run.id, int(run.start)
            report.end = report.end and max(report.end, report.start)
        reports = [msgspec.structs.replace(report, phase=phase) for phase in phases]
        await admission.send(
            "canonical", [record_of(tenant, one, is_ping=True, series=series) for one in reports], sender
        )
    if body and outputs:
        at_ns = report.end or report.start
        outputs.add(Reported(script_key(tenant, report), 0, at_ns, report.phase == "FAILED", [body.text()]))
    if run is not None and report.end:
        await runs.close(tenant, pairing, run)
    return "OK"


async def _add_log(
    outputs: OutputWriter, runs: OpenRuns, tenant: str, name: str, pairing: str, rid: str, at_ns: int, body: Capture
) -> None:
    """Add a log ping's text to the run with this ID, or else to the open run of `pairing`. A log ping never fails."""
    with suppress(DependencyError, Rejected):
        if not rid and (run := await runs.find(tenant, pairing)) is not None:
            rid = run.id
        if rid:
            outputs.add(
                Reported(script_key(tenant, ScriptReport(name, rid, "RUNNING")), 0, at_ns, False, [body.text()])
            )


def _report_of(name: str, event: str, ident: str, now: int) -> ScriptReport:
    if event == "start":
        return ScriptReport(name, ident, "RUNNING", start=now)
    if event == "fail":
        return ScriptReport(name, ident, "FAILED", end=now, reason="ERROR", message="The script reported a failure.")
    if not event:
        return ScriptReport(name, ident, "SUCCEEDED", end=now)
    if not re.fullmatch("[0-9]{1,3}", event) or int(event) > 255:
        raise NotFoundException("a ping URL ends with the name, /start, /fail, /log, or an exit code from /0 to /255")
    report = ScriptReport(name, ident, "SUCCEEDED", end=now, metrics={"exit_code": str(int(event))})
    if int(event):
        report.phase, report.reason, report.message = "FAILED", "ERROR", f"The script exited with code {int(event)}."
    return report


async def _body_of(request: _Request) -> Capture | None:
    if request.method not in ("POST", "PUT"):
        return None
    body = Capture()
    async for chunk in request.stream():
        body.add(chunk)
    return body if body.size else None


def _is_from_a_page(headers: Mapping[str, str]) -> bool:
    """Whether a web page made a browser send this request. A typed URL does not count.

    Unlike `is_foreign`, this includes links, prefetching and Finality's own pages.
    """
    marks = ("origin", "referer", "sec-purpose")
    return headers.get("sec-fetch-site", "none") != "none" or any(name in headers for name in marks)


def _tenant_of(sender: Principal, named: str) -> str:
    if fault := tenant_fault(named):
        raise ClientException(fault)
    if named and not sender.sees(named):
        raise Foreign(f"{sender.name} does not have permission to send events for this tenant")
    if named or sender.tenants is None:
        return named or "default"
    if len(sender.tenants) != 1:
        raise ClientException("the token does not have exactly one tenant; choose one with --tenant or ?tenant=")
    return next(iter(sender.tenants))
