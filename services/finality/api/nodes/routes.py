"""The endpoint for agents, and the lists of nodes and interventions."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from heapq import nlargest
from typing import Annotated, Any

import msgspec
from litestar import Request, Router, get, post
from litestar.concurrency import sync_to_thread
from litestar.exceptions import ClientException
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.backend.server_backend import ServedBackend
from finality.api.caller_identity import Principal
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.error_responses import may_answer
from finality.api.http.security_schemes import SENDERS
from finality.api.http.timestamps import time_of_ms
from finality.api.intake.admission import Admission
from finality.api.intake.own_faults import own_faults
from finality.api.intake.routes import body_of
from finality.api.nodes.reports import take_report
from finality.core.results.agent_reports import Action, AgentReport, JobAnswer
from finality.core.results.node_reports import NodeReport, Pressure

_BODY = 1_000_000
_MAX_INTERVENTIONS = 500
_EXAMPLE = {"node": "n1", "jobs": [{"reference": {"kind": "slurm", "id": "4711"}}]}
_Ask = Request[Any, Any, Any]
_Filter = Annotated[str, Parameter(description="An exact value. Default: all.", max_length=512)]


class NodeMinute(msgspec.Struct):
    """The means of the minute that ended at `at`, as shares from 0 to 1."""

    at: str
    cpu: float | None
    memory: float | None
    cpu_pressure: float | None
    memory_pressure: float | None
    io_pressure: float | None


class NodeRow(msgspec.Struct, kw_only=True):
    """A node as its agent last reported it. Null means unknown. tenants: empty for a node that all tenants share.

    cpu, memory: shares in use. load: for each core. cpu_drift: the standard deviation of CPU use divided by its mean.
    stable_seconds, mean_stable_seconds: the current stable period, and the mean of those in the last seven days.
    """

    node: str
    tenants: list[str]
    at: str
    is_stale: bool
    cores: int | None
    memory_bytes: int | None
    cpu: float | None
    memory: float | None
    load: float | None
    pressure: Pressure
    cpu_drift: float | None
    history: list[NodeMinute]
    stable_seconds: int | None
    mean_stable_seconds: int | None
    disturbances: int
    disturbance: str
    jobs: int
    frozen: int
    guard: str
    is_short_of_memory: bool
    has_ebpf: bool


class InterventionRow(msgspec.Struct):
    """A decision of the guard or the watchdog. job: "" if it concerns a node. advised: it was not carried out."""

    at: str
    node: str
    job: str
    action: Action
    reason: str
    advised: bool


def agent_routes(backend: ServedBackend, admission: Admission, by_root: Collection[str] = ()) -> Router:
    """Return the route for agent reports, which authenticates its callers itself. For `by_root`, see `take_report`."""

    @post(
        "/agent-reports",
        status_code=200,
        summary="Report a node and its jobs",
        request_max_body_size=_BODY,
        operation_class=body_of("The report that `finality agent` writes, with at most 100 jobs.", _EXAMPLE),
        security=SENDERS[:2],
        responses=may_answer(403, 413),
    )
    async def report_node(request: _Ask) -> list[JobAnswer]:
        """Used by `finality agent`. It returns the key and the rules of each job, and never creates one."""
        sender = admission.agent(request)
        try:
            report = msgspec.json.decode(await request.body(), type=AgentReport)
        except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
            raise ClientException(f"the request body is not an agent's report: {str(error)[:200]}") from None
        with own_faults():
            answers, records = await sync_to_thread(take_report, backend, sender, report, by_root)
        await admission.send("canonical", records, sender)
        return answers

    return Router("/api/v1", route_handlers=[report_node], tags=["events"])


def node_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes `/api/v1/nodes` and `/api/v1/interventions`."""

    @get("/nodes", summary="List nodes", responses=may_answer(), sync_to_thread=True)
    def list_nodes(request: _Ask) -> list[NodeRow]:
        """Lists the nodes that have reported in the last day. Shared nodes need access to all tenants."""
        principal = authenticated_principal(request)
        now = time.time_ns()
        found = [(_tenants_of(ident), report) for ident, report in backend.notes.nodes.items()]
        rows = [_row(report, tenants, now) for tenants, report in found if _sees(principal, tenants)]
        return sorted(rows, key=lambda row: (row.node, row.tenants))

    @get("/interventions", summary="List interventions", responses=may_answer(), sync_to_thread=True)
    def list_interventions(request: _Ask, job: _Filter = "", node: _Filter = "") -> list[InterventionRow]:
        """Lists the latest 500 decisions of the guard and the job watchdog from the last seven days, newest first."""
        principal = authenticated_principal(request)
        found = (
            (one.at, place, record, one)
            for record in backend.notes.interventions.values()
            if job in ("", record.job) and node in ("", record.node)
            if _sees(principal, [record.job.partition("/")[0]] if record.job else [])
            for place, one in enumerate(record.decisions)
        )
        return [
            InterventionRow(time_of_ms(at), record.node, record.job, one.action, one.reason, one.advised)
            for at, _, record, one in nlargest(_MAX_INTERVENTIONS, found, key=lambda row: row[:2])
        ]

    return [list_nodes, list_interventions]


def _tenants_of(ident: str) -> list[str]:
    return ident.rpartition("/")[0].split(",") if "/" in ident else []


def _sees(principal: Principal, tenants: list[str]) -> bool:
    return principal.tenants is None or (bool(tenants) and all(map(principal.sees, tenants)))


def _row(report: NodeReport, tenants: list[str], now: int) -> NodeRow:
    history = [NodeMinute(time_of_ms(point.at * 1000), *msgspec.structs.astuple(point)[1:]) for point in report.history]
    fields = msgspec.structs.asdict(report)
    fields.update(at=time_of_ms(report.at), history=history, tenants=tenants, is_stale=report.is_stale(now))
    return NodeRow(**fields)
