"""Assembles the API's Litestar application."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from math import ceil
from typing import Any

from litestar import Litestar, Request, Router
from litestar.openapi import OpenAPIConfig
from litestar.openapi.plugins import JsonRenderPlugin
from litestar.openapi.spec import Components, Server

from finality.api.access.session_routes import SignIn
from finality.api.backend.freshness import track_staleness
from finality.api.backend.server_backend import ServedBackend
from finality.api.caller_identity import Access
from finality.api.declarations.operation import all_operations
from finality.api.documents import (
    INCOMPLETE_HEADER,
    STALE_HEADER,
    AcknowledgementAsked,
    ApprovalAsked,
    ContractText,
    RehearsalAsked,
    RerunAsked,
    SilenceAsked,
)
from finality.api.documents.contracts import ContractChange
from finality.api.documents.settings import ReceiverTestRequest, TokenRequest
from finality.api.http.auth_guard import doorkeeper
from finality.api.http.error_responses import HANDLERS, PRINCIPAL
from finality.api.http.job_key_routing import KeyPaths
from finality.api.http.limits import BODY
from finality.api.http.security_schemes import PRINCIPALS, SCHEMES
from finality.api.nodes.routes import node_routes
from finality.api.placement.policy_routes import PolicyAsked, policy_routes
from finality.api.placement.routes import placement_routes
from finality.api.rollouts.opa_routes import opa_routes
from finality.api.rollouts.routes import rollout_routes
from finality.api.routes.actions import approval_routes, rerun_routes
from finality.api.routes.causes import cause_routes
from finality.api.routes.contract_search import contract_search_routes
from finality.api.routes.contracts import contract_routes
from finality.api.routes.deleted_series import deleted_series_routes
from finality.api.routes.downloads import download_routes
from finality.api.routes.drills import drill_routes
from finality.api.routes.expected_runs import expected_routes
from finality.api.routes.exports import export_routes
from finality.api.routes.features_in_use import navigation_routes
from finality.api.routes.forecasts import forecast_routes
from finality.api.routes.job import job_routes
from finality.api.routes.jobs import jobs_routes
from finality.api.routes.objectives import document_formats, objective_routes
from finality.api.routes.operations import operation_routes
from finality.api.routes.pages import page_routes
from finality.api.routes.run_output import output_routes
from finality.api.routes.scaling import scaling_routes
from finality.api.routes.series import series_routes
from finality.api.routes.sites import site_routes
from finality.api.routes.streams import stream_routes
from finality.api.routes.summary import summary_routes
from finality.api.routes.timeline import timeline_routes
from finality.features.placement.claim_documents import ClaimAsked
from finality.features.placement.policy import PolicyConstraints, PreemptibleFallback, TopologyAware

ROOT = "/api/v1"


def build_app(backend: ServedBackend, access: Access, more: Sequence[Any] = (), prefix: str = "") -> KeyPaths:
    """Build the application. `more` has further route handlers or routers. For `prefix`, see `BelowPrefix`."""
    about_series = (series_routes, deleted_series_routes)
    about_jobs = (*about_series, jobs_routes, job_routes, export_routes, stream_routes, summary_routes)
    parts = (*about_jobs, site_routes, drill_routes, contract_routes, expected_routes, scaling_routes)
    further = (output_routes, rerun_routes, approval_routes, cause_routes, objective_routes, forecast_routes)
    changes = (node_routes, placement_routes, rollout_routes, opa_routes, operation_routes)
    browsing = (contract_search_routes, navigation_routes, timeline_routes)
    handlers = [handler for part in (*parts, *browsing, *further, *changes) for handler in part(backend)]
    policies = Router("/v1", route_handlers=policy_routes(backend), guards=[doorkeeper(access)])
    public = (*page_routes(prefix), *download_routes())
    return KeyPaths(
        [Router(ROOT, route_handlers=handlers, guards=[doorkeeper(access)]), policies, *public, *more],
        exception_handlers=HANDLERS,
        middleware=[partial(_StaleHeader, outage_s=backend.stale_s)],
        on_startup=[backend.changes.attach],
        openapi_config=OpenAPIConfig(
            title="Finality",
            version="1",
            description="Job outcomes, unmet requirements and their proofs.",
            path=ROOT,
            servers=[Server(url=prefix or "/")],
            components=Components(security_schemes=SCHEMES),
            security=PRINCIPALS,
            render_plugins=[_Document(path="/openapi.json")],
            use_handler_docstrings=True,
            operation_id_creator=lambda handler, method, path: handler.handler_name,
        ),
        request_max_body_size=BODY,
        logging_config=None,
    )


class _Document(JsonRenderPlugin):
    """The OpenAPI document. It is built on the first request, because that takes as long as the rest of a start."""

    _rendered = b""

    def render(self, request: Request[Any, Any, Any], openapi_schema: dict[str, Any]) -> bytes:
        """Render the document with the corrections of `_correct_document`."""
        if not self._rendered:
            _correct_document(request.app)
            self._rendered = super().render(request, request.app.openapi_schema.to_schema())
        return self._rendered


def _correct_document(app: Litestar) -> None:
    _order_path_parameters(app)
    document_formats(app, ROOT)
    schemas = app.openapi_schema.components.schemas
    # Litestar leaves out that these forbid unknown members.
    placing = (ClaimAsked, PolicyAsked, PolicyConstraints, PreemptibleFallback, TopologyAware)
    kinds: tuple[type, ...] = (
        *placing,
        *(operation.request_type for operation in all_operations()),
        AcknowledgementAsked,
        ApprovalAsked,
        ContractChange,
        ContractText,
        RehearsalAsked,
        RerunAsked,
        ReceiverTestRequest,
        TokenRequest,
        SignIn,
        SilenceAsked,
    )
    for kind in kinds:
        if kind.__name__ in schemas:
            schemas[kind.__name__].additional_properties = False


def _order_path_parameters(app: Litestar) -> None:
    """Sort each OpenAPI operation's path parameters by their position in the path.

    Litestar's order varies between runs.
    """
    for path, item in (app.openapi_schema.paths or {}).items():
        for operation in filter(None, (item.get, item.head, item.post, item.put, item.delete)):
            parameters: list[Any] = operation.parameters or []
            parameters.sort(key=lambda row: path.index(f"{{{row.name}}}") if row.param_in == "path" else len(path))


class _StaleHeader:
    """ASGI middleware that adds the `Finality-Stale-Seconds` header if an authenticated caller gets stale data.

    During an outage, every response gets it, because neither the job index nor the notes topic is updated. A
    response from an index that is catching up gets the header `Finality-Incomplete`.
    """

    def __init__(self, app: Any, outage_s: Callable[[], float]) -> None:
        self._app = app
        self._outage_s = outage_s

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        """Pass the request on, and add the header to its response if that is needed."""

        async def send_with_age(message: Any) -> None:
            if message["type"] == "http.response.start" and PRINCIPAL in scope["state"]:
                outage_s = self._outage_s()
                if outage_s or staleness.age_s is not None:
                    age_s = ceil(max(outage_s, staleness.age_s or 0.0))
                    header = (STALE_HEADER.lower().encode(), str(age_s).encode())
                    message = {**message, "headers": [*message["headers"], header]}
                if staleness.incomplete:
                    header = (INCOMPLETE_HEADER.lower().encode(), staleness.incomplete.encode("ascii", "replace"))
                    message = {**message, "headers": [*message["headers"], header]}
            await send(message)

        with track_staleness() as staleness:
            await self._app(scope, receive, send_with_age)
