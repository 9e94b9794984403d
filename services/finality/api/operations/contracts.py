"""Applies, lists, compares and removes contracts."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache
from typing import cast

import msgspec

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import contracts as declared
from finality.api.declarations.contracts import (
    AppliedContract,
    ContractChanges,
    ContractCommand,
    ContractDifference,
    ListedContract,
    ScheduledRuns,
    ShownContract,
)
from finality.api.operations.caller import Caller, implements, requires
from finality.clock import rfc3339
from finality.core.contracts.contract import Contract, Fault
from finality.core.errors import FinalityError, NotFound
from finality.features.contracts.apply import Applied, Stored, differences
from finality.features.contracts.files import load_all
from finality.features.contracts.last_selected import last_selected_in
from finality.features.schedules.expected_runs import Outlook, outlook
from finality.features.series.contract_references import unused_selectors
from finality.formats.document_files import DocumentFiles


def visible_contracts(caller: Caller, backend: Backend, freshness: Freshness = Freshness.RECENT) -> list[Applied]:
    """Return the applied contracts of the caller's tenants."""
    return [row for row in backend.contracts.applied(freshness) if caller.sees(row.contract.tenant)]


def find_expected_runs(caller: Caller, backend: Backend, freshness: Freshness) -> list[Outlook]:
    """Return the upcoming and missed runs of each of the caller's contracts that has a schedule."""
    contracts = [row.contract for row in visible_contracts(caller, backend, freshness)]
    return list(outlook(contracts, backend.notes.timetables, backend.now_ns(), registry=backend.notes.series))


@requires("operator")
def store_contracts(
    caller: Caller,
    backend: Backend,
    contracts: Sequence[Contract],
    warn: Callable[[Fault], None],
    if_version: str | None = None,
) -> list[Stored]:
    """Append the contracts that have changed. After an error, report which of them were stored."""
    for contract in contracts:
        caller.require_tenant(contract.tenant)
    applied = cache(lambda: backend.contracts.as_set(Freshness.CURRENT).values())
    for fault in unused_selectors(contracts, backend.notes.aliases(), applied):
        warn(fault)
    stored: list[Stored] = []
    try:
        return backend.commands.apply_contracts(contracts, warn, stored.append, if_version)
    except FinalityError:
        for contract, place, _ in stored:
            caller.report(f"{contract.name} {contract.version}: stored as command {place[1]}")
        raise


@implements(declared.apply_contracts)
def apply_contracts(caller: Caller, backend: Backend, files: DocumentFiles, wait: float = 30) -> ContractChanges:
    """Store the contracts in the files, and wait until the partitions have processed them."""
    contracts = load_all(files, backend.tenant_of)
    stored = store_contracts(caller, backend, contracts, lambda fault: caller.report(fault.render()))
    last = max(row.place for row in stored)  # Partitions process commands in order.
    processed = sorted(backend.commands.wait(last, wait))
    rows = [
        ContractCommand(
            name=contract.name, version=contract.version, number=place[1], partitions=processed, changed=changed
        )
        for contract, place, changed in stored
    ]
    return ContractChanges(rows, backend.commands.partitions, caller.messages)


@implements(declared.delete_contract)
def delete_contract(
    caller: Caller, backend: Backend, name: str, tenant: str = "", wait: float = 30, if_version: str | None = None
) -> ContractChanges:
    """Remove a contract unless it is already removed, and wait until the partitions have processed the removal."""
    tenant = caller.tenant(tenant)
    place = backend.commands.removal_of(tenant, name)
    if place is None:
        _applied_contract(backend, tenant, name, Freshness.CURRENT)
        place = backend.commands.remove_contract(tenant, name, if_version)
    caller.report(
        f"the removal of {name} is stored as command {place[1]}; partitions apply it after their earlier input"
    )
    processed = sorted(backend.commands.wait(place, wait))
    row = ContractCommand(tenant=tenant, name=name, number=place[1], partitions=processed)
    return ContractChanges([row], backend.commands.partitions, caller.messages)


@implements(declared.list_contracts)
def list_contracts(caller: Caller, backend: Backend) -> list[ListedContract]:
    """Return the caller's contracts with the minute in which each last selected a run."""
    contracts = visible_contracts(caller, backend, Freshness.LATEST)
    selected = _last_selected(backend)
    return [
        {**_summary(row), "last_selected": selected.get((row.contract.tenant, row.contract.name))} for row in contracts
    ]


@implements(declared.show_contract)
def show_contract(caller: Caller, backend: Backend, name: str, tenant: str = "") -> ShownContract:
    """Return one contract with its document."""
    applied = _applied_contract(backend, caller.tenant(tenant), name, Freshness.LATEST)
    return {**_summary(applied), "document": msgspec.json.decode(applied.contract.document)}


@implements(declared.list_expected_runs)
def list_expected_runs(caller: Caller, backend: Backend) -> list[ScheduledRuns]:
    """Return the expected runs as the command shows them."""
    return [cast(ScheduledRuns, row.document()) for row in find_expected_runs(caller, backend, Freshness.LATEST)]


@implements(declared.compare_contracts)
def compare_contracts(caller: Caller, backend: Backend, files: DocumentFiles) -> list[ContractDifference]:
    """Return what applying the files would change. Scripts act on the result, so it never uses stale data."""
    contracts = load_all(files, backend.tenant_of)
    for contract in contracts:
        caller.require_tenant(contract.tenant)
    known = backend.contracts.as_set(Freshness.CURRENT)
    return [_difference(known.get((contract.tenant, contract.name)), contract) for contract in contracts]


@implements(declared.resolve_namespace)
def resolve_namespace(caller: Caller, backend: Backend, namespace: str) -> str:
    """Return the tenant of a namespace, if it is one of the caller's."""
    return caller.tenant(backend.tenant_of(namespace))


def _difference(applied: Contract | None, contract: Contract) -> ContractDifference:
    fields = [{"path": path, "old": old, "new": new} for path, old, new in differences(applied, contract)]
    return ContractDifference(
        tenant=contract.tenant,
        name=contract.name,
        state="new" if applied is None else "changed" if fields else "same",
        fields=fields,
    )


def _last_selected(backend: Backend) -> dict[tuple[str, str], str]:
    """Return when each contract last selected a run, or {} if that cannot be read.

    The times come from the notes topic, because a command may have no job index.
    """
    try:
        times_ns = last_selected_in(backend.notes.of_this_site(), backend.now_ns())
    except FinalityError:
        return {}
    return {place: rfc3339(time_ns) if time_ns else "" for place, time_ns in times_ns.items()}


def _summary(applied: Applied) -> AppliedContract:
    contract = applied.contract
    return AppliedContract(
        tenant=contract.tenant,
        name=contract.name,
        version=contract.version,
        number=applied.number,
        expected=contract.expected,
    )


def _applied_contract(backend: Backend, tenant: str, name: str, freshness: Freshness) -> Applied:
    own = {row.contract.name: row for row in backend.contracts.applied(freshness) if row.contract.tenant == tenant}
    if name not in own:
        names = ", ".join(sorted(own)) or "none"
        raise NotFound(
            f"contract {name[:80]!r} of tenant {tenant[:80]!r} is not applied; applied contracts: {names[:150]}"
        )
    return own[name]
