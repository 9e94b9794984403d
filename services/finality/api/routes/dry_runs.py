"""Dry runs of contracts on recorded events or stored runs, and contracts that are suggested from stored runs."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Annotated, Any

from litestar import Request, get, post
from litestar.handlers import HTTPRouteHandler
from litestar.params import JSONBody, QueryParameter

from finality.api.analysis.dry_runs import on_events, on_history
from finality.api.backend.server_backend import ServedBackend
from finality.api.caller_identity import Visitor
from finality.api.documents import Rehearsal, RehearsalAsked
from finality.api.http.auth_guard import caller_of, visitor_of
from finality.api.http.error_responses import may_answer
from finality.api.http.limits import EVENTS_BODY
from finality.api.operations.analyses import suggest_contracts
from finality.core.contracts.contract import Contract
from finality.core.errors import UsageError
from finality.features.contracts.documents import Suggestions

__all__ = ["dry_run_routes"]


def dry_run_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes for dry runs and suggestions. The work is done in a worker process."""

    def applied(visitor: Visitor) -> list[Contract]:
        return [row.contract for row in backend.contracts.applied() if visitor.sees(row.contract.tenant)]

    @post(
        "/contracts/dry-run",
        summary="Dry-run contracts",
        responses=may_answer(403, 413),
        status_code=200,
        sync_to_thread=True,
        request_max_body_size=EVENTS_BODY,
    )
    def dry_run(request: Request[Any, Any, Any], data: JSONBody[RehearsalAsked]) -> Rehearsal:
        """Evaluates the given contracts on recorded events, or on the stored runs of a period. Applies nothing."""
        if (data.events is None) != bool(data.history):
            raise UsageError("specify either 'events' or 'history', such as \"history\": \"30d\"")
        visitor = visitor_of(request)
        if data.events is None:
            call = partial(
                on_history,
                data,
                backend.settings.kubernetes.tenant_of,
                visitor,
                backend.runs.index,
                applied(visitor),
                backend.runs.has_ticks(),
            )
        else:
            call = partial(on_events, data, backend.settings.kubernetes.tenant_of, backend.rules)
        return backend.analyses.run(visitor.tenants, call)

    @get("/contracts/suggestions", summary="Suggest contracts", responses=may_answer(), sync_to_thread=True)
    def suggestions(
        request: Request[Any, Any, Any],
        history: Annotated[str, QueryParameter(description="A duration or a time.", max_length=64)] = "30d",
        tenant: Annotated[str, QueryParameter(description="Only series of this tenant.", max_length=256)] = "",
        zone: Annotated[str, QueryParameter(description="The time zone to prefer.", max_length=64)] = "",
    ) -> Suggestions:
        """Suggests one contract for each series from its stored runs. Applies nothing."""
        return suggest_contracts(caller_of(request), backend, history, tenant, zone)

    return [dry_run, suggestions]
