"""Validates contracts for the API."""

from __future__ import annotations

from collections.abc import Sequence

from finality.api.documents import (
    CheckedContract,
    ContractFault,
)
from finality.core.contracts.contract import Contract, Fault
from finality.core.contracts.kubernetes_resources import TenantOf
from finality.core.contracts.read_yaml import load_contracts
from finality.core.series_aliases import NO_ALIASES, Aliases
from finality.features.contracts.admission import faults_alone, faults_beside
from finality.features.contracts.circles import circle_faults


def check_contracts(
    text: str, tenant_of: TenantOf, applied: Sequence[Contract], aliases: Aliases = NO_ALIASES
) -> list[CheckedContract]:
    """Check each document alone and against the applied contracts."""
    documents = load_contracts(text, "contract", tenant_of=tenant_of)
    return [_checked(*_beside(applied, aliases, *found)) for found in documents]


def fault_row(fault: Fault) -> ContractFault:
    """A fault as the API returns it."""
    return ContractFault(
        line=fault.line, path=fault.path, reason=fault.reason, suggestion=fault.suggestion, warning=fault.warning
    )


def _checked(contract: Contract | None, faults: Sequence[Fault]) -> CheckedContract:
    rows = list(map(fault_row, faults))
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


def _beside(
    ruling: Sequence[Contract], aliases: Aliases, contract: Contract | None, faults: Sequence[Fault]
) -> tuple[Contract | None, Sequence[Fault]]:
    """Add the semantic faults of a well-formed contract. The contract becomes None if it would be rejected."""
    if contract is None:
        return None, faults
    faults = [*faults, *faults_alone(contract), *faults_beside(contract, ruling)]
    faults += circle_faults(contract, ruling, aliases)
    return (contract if all(fault.warning for fault in faults) else None), faults
