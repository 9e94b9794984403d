"""Contracts: those that rule, and new ones: checked, tried on recorded events, applied."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Lock
from typing import Any

import msgspec
from litestar import Request, get, post, put
from litestar.exceptions import PermissionDeniedException, TooManyRequestsException
from litestar.handlers import HTTPRouteHandler
from litestar.params import JSONBody

from finality.api.documents import (
    CheckedContract,
    ContractFault,
    ContractRow,
    ContractText,
    Rehearsal,
    RehearsalAsked,
    RehearsedJob,
)
from finality.api.http.given import Given
from finality.api.http.limits import EVENTS_BODY, REHEARSED
from finality.api.http.methods import with_options
from finality.api.http.problems import may_answer
from finality.api.http.visitors import must_be, visitor_of
from finality.core.contracts.contract import Contract, Fault
from finality.core.contracts.read_yaml import load_contract, load_contracts
from finality.core.errors import UsageError
from finality.site.contracts import Applied
from finality.site.promises.admission import faults_alone, faults_beside
from finality.site.rehearsal import Rehearsal as Fold
from finality.sources.event_rules import RuleSettings
from finality.sources.files import FileRecords
from finality.sources.reading.other_forms import shown_path

__all__ = ["contract_routes"]

_NAME = "contract"  # of the document, in faults
_WAIT = {"Retry-After": "5"}


def contract_routes(given: Given) -> Sequence[HTTPRouteHandler]:
    """The addresses under `/api/v1/contracts`."""
    folding = Lock()

    @get("/contracts", summary="List contracts", responses=may_answer(), sync_to_thread=True)
    def contracts(request: Request[Any, Any, Any]) -> list[ContractRow]:
        """Lists the latest version of every applied contract."""
        visitor = visitor_of(request)
        return [_row(applied) for applied in given.contracts() if visitor.sees(applied.contract.tenant)]

    @post(
        "/contracts/check",
        summary="Validate contracts",
        responses=may_answer(413),
        status_code=200,
        sync_to_thread=True,
    )
    def check(request: Request[Any, Any, Any], data: JSONBody[ContractText]) -> list[CheckedContract]:
        """Validates each document of a contract file, alone and against the applied contracts. Applies nothing."""
        visitor = visitor_of(request)
        ruling = [applied.contract for applied in given.contracts() if visitor.sees(applied.contract.tenant)]
        return [
            _checked(*_beside(ruling, *found)) for found in load_contracts(data.text, _NAME, tenant_of=given.tenant_of)
        ]

    @post(
        "/contracts/dry-run",
        summary="Dry-run contracts",
        responses=may_answer(413),
        status_code=200,
        sync_to_thread=True,
        request_max_body_size=EVENTS_BODY,
    )
    def dry_run(data: JSONBody[RehearsalAsked]) -> Rehearsal:
        """Evaluates recorded events against the given contracts. Applies nothing."""
        contracts = [_sound(*found) for found in load_contracts(data.contract, _NAME, tenant_of=given.tenant_of)]
        if not folding.acquire(blocking=False):
            raise TooManyRequestsException("another dry run is in progress; retry in a moment", headers=_WAIT)
        try:
            return _rehearse(contracts, data, given.rules)
        finally:
            folding.release()

    @put("/contracts", summary="Apply a contract", responses=may_answer(403, 413), sync_to_thread=True)
    def apply(request: Request[Any, Any, Any], data: JSONBody[ContractText]) -> ContractRow:
        """Applies a new version of a contract to jobs that start from now on. Requires the operator role."""
        visitor = visitor_of(request)
        must_be(visitor, "operator")
        contract = _sound(*load_contract(data.text, _NAME, tenant_of=given.tenant_of))
        if not visitor.sees(contract.tenant):
            raise PermissionDeniedException(
                f"{visitor.name} does not have permission to apply contracts for tenant {contract.tenant}"
            )
        number, warnings = given.apply(contract)
        return _row(Applied(contract, number), warnings)

    return [*with_options(contracts, apply), check, dry_run]


def _beside(
    ruling: Sequence[Contract], contract: Contract | None, faults: Sequence[Fault]
) -> tuple[Contract | None, Sequence[Fault]]:
    """With what is wrong with a contract of a sound shape; None for one that would be refused."""
    if contract is None:
        return None, faults
    faults = [*faults, *faults_alone(contract), *faults_beside(contract, ruling)]
    return (contract if all(fault.warning for fault in faults) else None), faults


def _row(applied: Applied, warnings: Sequence[Fault] = ()) -> ContractRow:
    contract = applied.contract
    document = msgspec.json.decode(contract.document)
    return ContractRow(
        tenant=contract.tenant,
        name=contract.name,
        version=contract.version,
        number=applied.number,
        document=document,
        warnings=list(map(_fault, warnings)),
    )


def _sound(contract: Contract | None, faults: Sequence[Fault]) -> Contract:
    if contract is None:
        raise UsageError(next(fault for fault in faults if not fault.warning).render())
    return contract


def _fault(fault: Fault) -> ContractFault:
    return ContractFault(
        line=fault.line, path=fault.path, reason=fault.reason, suggestion=fault.suggestion, warning=fault.warning
    )


def _checked(contract: Contract | None, faults: Sequence[Fault]) -> CheckedContract:
    rows = list(map(_fault, faults))
    if contract is None:
        return CheckedContract(ok=False, tenant="", name="", version="", expected={}, faults=rows)
    return CheckedContract(
        ok=True,
        tenant=contract.tenant,
        name=contract.name,
        version=contract.version,
        expected=dict(contract.expected),
        faults=rows,
    )


def _rehearse(contracts: Sequence[Contract], asked: RehearsalAsked, rules: RuleSettings) -> Rehearsal:
    with TemporaryDirectory(prefix="finality-api-") as folder:
        file = Path(folder) / "events"
        file.write_text(asked.events, "utf-8")
        fold, records = Fold(contracts), FileRecords([file], asked.source, asked.zone, rules=rules)
        try:
            fold.read(records, lambda *_: None)
        except UsageError as error:
            message = str(error).replace(shown_path(file), "events").replace(str(file), "events")
            raise UsageError(message) from None
    results = fold.results()
    rows = [
        RehearsedJob(
            key=row["job"],
            contract=row["contract"],
            outcome=row["outcome"],
            phase=row["phase"],
            expected=row["expected"],
            actual=row["actual"],
            delta=row["delta"],
        )
        for row in results[:REHEARSED]
    ]
    rejected = fold.rejected + records.refused.total()
    return Rehearsal(
        outcomes=fold.count(results), jobs=len(fold.said), selected=len(results), rejected=rejected, results=rows
    )
