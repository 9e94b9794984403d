"""The routes that list, validate, dry-run and apply contracts."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Annotated, Any

import msgspec
from litestar import Request, get, post, put
from litestar.exceptions import PermissionDeniedException
from litestar.handlers import HTTPRouteHandler
from litestar.params import JSONBody, QueryParameter

from finality.api.analysis.contract_checks import check_contracts, fault_row
from finality.api.analysis.dry_runs import on_events, on_history, sound_contract
from finality.api.backend.server_backend import ServedBackend
from finality.api.caller_identity import Principal
from finality.api.documents import (
    CheckedContract,
    ContractRow,
    ContractText,
    Rehearsal,
    RehearsalAsked,
)
from finality.api.documents.contracts import ContractChange
from finality.api.http.auth_guard import authenticated_principal, caller_of, must_be
from finality.api.http.error_responses import may_answer
from finality.api.http.limits import EVENTS_BODY
from finality.api.http.options_method import with_options
from finality.api.http.timestamps import time_of
from finality.api.operations.analyses import suggest_contracts
from finality.api.operations.contracts import store_contracts, visible_contracts
from finality.core.contracts.contract import Contract, Fault
from finality.core.contracts.read_yaml import load_contract
from finality.core.errors import Retry, UsageError
from finality.features.contracts.apply import Applied
from finality.features.contracts.documents import Suggestions

_NAME = "contract"  # The document's name in error messages.


def contract_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes below `/api/v1/contracts`."""

    @get("/contracts", summary="List contracts", responses=may_answer(), sync_to_thread=True)
    def contracts(request: Request[Any, Any, Any]) -> list[ContractRow]:
        """Lists the latest version of every applied contract."""
        return _with_last_selected(backend, list(map(_row, visible_contracts(caller_of(request), backend))))

    @post(
        "/contracts/check",
        summary="Validate contracts",
        responses=may_answer(413),
        status_code=200,
        sync_to_thread=True,
    )
    def check(request: Request[Any, Any, Any], data: JSONBody[ContractText]) -> list[CheckedContract]:
        """Validates each document of a contract file, alone and against the applied contracts. Applies nothing."""
        caller = caller_of(request)
        ruling = [applied.contract for applied in visible_contracts(caller, backend)]
        tenant_of = backend.settings.kubernetes.tenant_of
        call = partial(check_contracts, data.text, tenant_of, ruling, backend.notes.aliases())
        return backend.checks.run(caller.tenants, call)

    @put("/contracts", summary="Apply a contract", responses=may_answer(403, 409, 413), sync_to_thread=True)
    def apply(request: Request[Any, Any, Any], data: JSONBody[ContractChange]) -> ContractRow:
        """Applies a new version of a contract to jobs that start from now on. Requires the operator role."""
        principal = authenticated_principal(request)
        must_be(principal, "operator")
        contract = sound_contract(*load_contract(data.text, _NAME, tenant_of=backend.settings.kubernetes.tenant_of))
        if not principal.sees(contract.tenant):
            raise PermissionDeniedException(
                f"{principal.name} does not have permission to apply contracts for tenant {contract.tenant}"
            )
        warnings: list[Fault] = []
        (stored,) = store_contracts(caller_of(request), backend, [contract], warnings.append, data.if_version)
        return _with_last_selected(backend, [_row(Applied(contract, stored.place[1]), warnings)])[0]

    return [*with_options(contracts, apply), check, *_dry_run_routes(backend)]


def _with_last_selected(backend: ServedBackend, rows: list[ContractRow]) -> list[ContractRow]:
    """Set `last_selected` on each row. It stays None while the job index is incomplete or busy."""
    if not backend.runs.index.catching_up:
        with suppress(Retry):
            selected = backend.runs.index.last_selected()
            for row in rows:
                row.last_selected = time_of(selected.get((row.tenant, row.name)))
    return rows


def _row(applied: Applied, warnings: Sequence[Fault] = ()) -> ContractRow:
    contract = applied.contract
    document = msgspec.json.decode(contract.document)
    return ContractRow(
        tenant=contract.tenant,
        name=contract.name,
        version=contract.version,
        number=applied.number,
        document=document,
        warnings=list(map(fault_row, warnings)),
    )


def _dry_run_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the routes for dry runs and suggestions. The work is done in a worker process."""

    def applied(principal: Principal) -> list[Contract]:
        return [row.contract for row in backend.contracts.applied() if principal.sees(row.contract.tenant)]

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
        principal = authenticated_principal(request)
        if data.events is None:
            call = partial(
                on_history,
                data,
                backend.settings.kubernetes.tenant_of,
                principal,
                backend.runs.index,
                applied(principal),
                backend.runs.has_ticks(),
            )
        else:
            call = partial(on_events, data, backend.settings.kubernetes.tenant_of, backend.rules)
        return backend.analyses.run(principal.tenants, call)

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
