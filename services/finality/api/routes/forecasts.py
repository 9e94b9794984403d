"""The routes for jobs at risk and for the dependencies of a series."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import cache
from typing import Any

from litestar import Request, get
from litestar.handlers import HTTPRouteHandler

from finality.api.backend.server_backend import ServedBackend
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.error_responses import may_answer
from finality.api.http.team_filter import of_team
from finality.api.routes.jobs import InSeries, Word
from finality.api.routes.series import Labels, Name, Owner
from finality.core.contracts.contract import Contract
from finality.core.errors import DependencyError
from finality.features.forecast.at_risk import Forecast
from finality.features.forecast.dependencies import dependencies_of
from finality.features.forecast.documents import AtRisk, Dependencies
from finality.features.objectives.objective_history import version_of
from finality.site.contract_changes import ContractHistory

_MAX_AGE_S = 60.0
_DUTY = 20  # A forecast is reused for this many times its duration, because every open page asks for it.
Ask = Request[Any, Any, Any]

_CONTRACTS_WAIT_S = 0.5  # The forecast is part of the overview, which must not wait for Kafka.


def _earlier_versions(backend: ServedBackend) -> Callable[[tuple[str, str], str], Contract | None]:
    """Return a lookup that reads the contracts' history at most once, and finds nothing while Kafka is unavailable."""

    @cache
    def history() -> ContractHistory:
        try:
            return backend.contracts.history()
        except DependencyError:
            return ContractHistory({})

    return lambda name, version: version_of(history().changes.get(name, ()), version)


def forecast_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes `/api/v1/at-risk` and `/api/v1/series/dependencies`."""
    kept: list[AtRisk] = []
    kept_until = 0.0

    def contracts() -> list[Contract]:
        return [row.contract for row in backend.contracts.applied(timeout_s=_CONTRACTS_WAIT_S)]

    def every_risk() -> list[AtRisk]:
        nonlocal kept, kept_until
        if time.monotonic() >= kept_until:
            applied = contracts()
            now = backend.runs.log_time_ns(backend.now_ns())
            began = time.monotonic()
            forecast = Forecast(backend.runs.index, now, _earlier_versions(backend))
            found = [risk for _, risk in forecast.at_risk(applied)]
            kept = sorted(found, key=lambda risk: (not risk.due, risk.due, risk.key))
            kept_until = began + min(_MAX_AGE_S, _DUTY * (time.monotonic() - began))
        return kept

    @get("/at-risk", summary="List jobs at risk", responses=may_answer(), sync_to_thread=True)
    def at_risk(
        request: Ask, tenant: Word = "", series: InSeries = "", *, owner: Owner = "", label: Labels = None
    ) -> list[AtRisk]:
        """Lists the open jobs that are unlikely to meet their contract in time, those that are due first."""
        principal = authenticated_principal(request)
        seen = [risk for risk in every_risk() if principal.sees(risk.tenant)]
        seen = [risk for risk in seen if tenant in ("", risk.tenant) and series in ("", risk.series)]
        return of_team(backend, seen, lambda risk: (risk.tenant, risk.series), owner, label)

    @get(
        "/series/dependencies", summary="Get the dependencies of a series", responses=may_answer(), sync_to_thread=True
    )
    def dependencies(request: Ask, tenant: Name, name: Name) -> Dependencies:
        """Returns the series upstream and downstream of one series, and which of them a failure endangers."""
        own = [one for one in contracts() if one.tenant == tenant and authenticated_principal(request).sees(tenant)]
        if not any(one.terms for one in own):
            return Dependencies(series=[], dependencies=[], truncated=False)
        late = {risk.series for risk in every_risk() if risk.tenant == tenant}
        return dependencies_of(name, own, backend.runs.index.series_states(tenant), late)

    return [at_risk, dependencies]
