"""Searches the applied contracts. Schedules and error budgets are computed only for the requested page."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Annotated, Any, Literal

import msgspec
from litestar import Request, get
from litestar.handlers import HTTPRouteHandler
from litestar.params import Parameter

from finality.api.backend.server_backend import ServedBackend
from finality.api.documents import ExpectedRuns
from finality.api.http.auth_guard import authenticated_principal
from finality.api.http.contract_responses import ObjectiveCache, expected_runs_of
from finality.api.http.error_responses import may_answer
from finality.api.http.limits import PAGE
from finality.api.http.timestamps import time_of
from finality.api.routes.jobs import Word
from finality.core.contracts.contract import Contract
from finality.core.errors import DependencyError
from finality.features.objectives.documents import ObjectiveStatus
from finality.features.schedules.expected_runs import outlook

_Text = Annotated[
    str, Parameter(max_length=512, description="Words in the name, tenant, selector, owner or description.")
]
_Only = Annotated[Literal["", "scheduled", "objective", "unused"], Parameter(description="`unused`: selected no run.")]
_Cursor = Annotated[str | None, Parameter(description="The previous page's `next`.", pattern="^[0-9]{1,9}$")]
_Selected = dict[tuple[str, str], int] | None


class ContractEntry(msgspec.Struct, kw_only=True):
    """`last_selected` is the time of the contract's latest run, "" if it has none, or null if that is unknown."""

    tenant: str
    name: str
    version: str
    document: dict[str, Any]
    last_selected: str | None = None
    expected: ExpectedRuns | None = None
    objective: ObjectiveStatus | None = None


class ContractPage(msgspec.Struct, kw_only=True):
    """`counts` has the number of matches under `all` and each value of `only`. `tenants` are those with contracts."""

    contracts: list[ContractEntry]
    next: str | None
    counts: dict[str, int]
    tenants: list[str]


def contract_search_routes(backend: ServedBackend) -> Sequence[HTTPRouteHandler]:
    """Return the route `/api/v1/contracts/search`."""
    objectives = ObjectiveCache(backend)

    @get("/contracts/search", summary="Search contracts", responses=may_answer(), sync_to_thread=True)
    def search_contracts(
        request: Request[Any, Any, Any],
        text: _Text = "",
        tenant: Word = "",
        name: Word = "",
        only: _Only = "",
        limit: Annotated[int, Parameter(ge=1, le=200)] = PAGE,
        cursor: _Cursor = None,
    ) -> ContractPage:
        """Lists one page of the applied contracts by name, with their schedules and error budgets."""
        principal = authenticated_principal(request)
        words = set(text.casefold().split())
        first = int(cursor or 0)
        visible = [row.contract for row in backend.contracts.applied() if principal.sees(row.contract.tenant)]
        found = [one for one in visible if tenant in ("", one.tenant) and name in ("", one.name) and _has(one, words)]
        found.sort(key=lambda one: (one.name not in words, one.name, one.tenant))
        selected = _last_selected(backend)
        groups = {
            "all": found,
            "scheduled": [one for one in found if one.expect is not None],
            "objective": [one for one in found if one.objective is not None],
            "unused": [one for one in found if selected is not None and (one.tenant, one.name) not in selected],
        }
        chosen = groups[only or "all"]
        return ContractPage(
            contracts=[_entry(backend, one, selected, objectives.status) for one in chosen[first : first + limit]],
            next=str(first + limit) if first + limit < len(chosen) else None,
            counts={group: len(members) for group, members in groups.items()},
            tenants=sorted({one.tenant for one in visible}),
        )

    return [search_contracts]


def _has(contract: Contract, words: set[str]) -> bool:
    if not words:
        return True
    spec = msgspec.json.decode(contract.document)["spec"]
    selector = spec.get("selector", {})
    labels = [f"{name}={value}" for name, value in selector.pop("labels", {}).items()]
    about = [contract.tenant, contract.name, spec.get("owner", ""), spec.get("description", "")]
    names = [glob.name for glob in (contract.names, contract.series) if glob is not None]
    text = " ".join(map(str, [*about, *names, *selector.values(), *labels])).casefold()
    return all(word in text for word in words)


def _last_selected(backend: ServedBackend) -> _Selected:
    """Return when each contract last selected a run, or None while the job index is incomplete or busy."""
    with suppress(DependencyError):
        return None if backend.runs.index.catching_up else backend.runs.index.last_selected()
    return None


def _entry(
    backend: ServedBackend, contract: Contract, selected: _Selected, status: Callable[[Contract], ObjectiveStatus]
) -> ContractEntry:
    document = msgspec.json.decode(contract.document)
    entry = ContractEntry(tenant=contract.tenant, name=contract.name, version=contract.version, document=document)
    for row in outlook([contract], backend.notes.timetables, time.time_ns(), registry=backend.notes.series):
        entry.expected = expected_runs_of(row)
    if selected is not None:
        entry.last_selected = time_of(selected.get((contract.tenant, contract.name)))
        with suppress(DependencyError):
            entry.objective = None if contract.objective is None else status(contract)
    return entry
