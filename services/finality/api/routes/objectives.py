"""The routes for error budgets and compliance reports."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Annotated, Any

import msgspec
from litestar import Litestar, Request, get
from litestar.exceptions import TooManyRequestsException
from litestar.handlers import HTTPRouteHandler
from litestar.openapi.datastructures import ResponseSpec
from litestar.openapi.spec import OpenAPIMediaType, OpenAPIType, Schema
from litestar.params import Parameter, QueryParameter
from litestar.response import Stream

from finality.api.backend.server_backend import ServedBackend
from finality.api.http.auth_guard import authenticated_principal, caller_of
from finality.api.http.contract_responses import ObjectiveCache
from finality.api.http.error_responses import may_answer
from finality.api.http.limits import EXPORT_S, EXPORTS
from finality.api.http.tenant_concurrency_limit import SharedSlots
from finality.api.http.timestamps import moment
from finality.api.operations.reports import open_report
from finality.api.routes.job import require_current
from finality.api.routes.jobs import Since, Until, Word
from finality.features.objectives.compliance import period_of
from finality.features.objectives.documents import ComplianceReport, ExplainedCompliance, ObjectiveStatus
from finality.features.objectives.report_explanations import verdict_note
from finality.features.objectives.report_files import FILES, Format

Ask = Request[Any, Any, Any]
_Name = Annotated[str, Parameter(min_length=1, max_length=512)]
Chosen = Annotated[
    Format, QueryParameter(name="format", description="`csv` has the figures, and `runs-csv` their runs.")
]


def objective_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes `/api/v1/objectives`, `/api/v1/report` and `/api/v1/report/contract`."""
    free = SharedSlots(EXPORTS)
    cache = ObjectiveCache(backend)

    @get("/objectives", summary="List objectives", responses=may_answer(), sync_to_thread=True)
    def objectives(request: Ask) -> list[ObjectiveStatus]:
        """Lists the error budget and the burn rates of each contract that has an objective."""
        principal = authenticated_principal(request)
        require_current(backend.runs.index.catching_up)
        contracts = [row.contract for row in backend.contracts.applied() if principal.sees(row.contract.tenant)]
        return [cache.status(contract) for contract in contracts if contract.objective is not None]

    def report_parts(request: Ask, span: tuple[int, int], tenant: str, contract: str, kind: Format) -> Iterator[bytes]:
        tenants = authenticated_principal(request).tenants
        require_current(backend.runs.index.catching_up)
        history = backend.contracts.history()
        if not free.acquire(tenants):
            raise TooManyRequestsException(
                "too many reports are in progress; retry later", headers={"Retry-After": "10"}
            )
        try:
            caller = caller_of(request)
            with open_report(caller, backend, backend.site, history, span, tenant, contract, EXPORT_S) as write:
                yield from write(kind, backend.settings.alerts.link)
        finally:
            free.release(tenants)

    described = ResponseSpec(ComplianceReport, generate_examples=False, description="The report in the chosen format.")

    @get("/report", summary="Get a compliance report", responses={**may_answer(), 200: described}, sync_to_thread=True)
    def compliance(
        request: Ask,
        tenant: Word = "",
        contract: Word = "",
        since: Since = None,
        until: Until = None,
        kind: Chosen = "json",
    ) -> Stream:
        """Reports how each contract fared in a period, by default the last 30 days and at most 400."""
        span = period_of(moment("since", since), moment("until", until), time.time_ns())
        body = report_parts(request, span, tenant, contract, kind)
        (name, media_type) = FILES[kind]
        headers = {"Content-Disposition": f'attachment; filename="{name}"', "Cache-Control": "no-store"}
        return Stream(chain((next(body),), body), media_type=media_type, headers=headers)

    @get("/report/contract", summary="Explain a contract's compliance", responses=may_answer(), sync_to_thread=True)
    def explained_compliance(request: Ask, tenant: _Name, contract: _Name) -> ExplainedCompliance:
        """Returns one contract's row of the report on the last 30 days, and why its verdict is incomplete."""
        parts = report_parts(request, period_of(None, None, time.time_ns()), tenant, contract, "json")
        report = msgspec.json.decode(b"".join(parts), type=ComplianceReport)
        row = next(iter(report.contracts), None)
        return ExplainedCompliance(contract=row, verdict_note=verdict_note(row) if row else "", made=report.made)

    return [objectives, compliance, explained_compliance]


def document_formats(app: Litestar, root: str) -> None:
    """Add the report's other media types to the OpenAPI document. Litestar declares only one for each status."""
    item: Any = (app.openapi_schema.paths or {})[f"{root}/report"]
    for _, media_type in FILES.values():
        item.get.responses["200"].content.setdefault(media_type, OpenAPIMediaType(Schema(type=OpenAPIType.STRING)))
