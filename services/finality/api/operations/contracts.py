"""Applies, lists, compares and removes contracts."""

from __future__ import annotations

import time
from typing import Any

import msgspec

from finality.api.operations.definition import Wait, operation
from finality.api.operations.scope import Scope
from finality.clock import rfc3339
from finality.core.contracts.contract import Contract
from finality.core.errors import FinalityError, NotFound
from finality.features.contracts.apply import (
    Applied,
    Stored,
    applied_contracts,
    applied_set,
    apply_all,
    differences,
    load_all,
    removal_of,
    remove_contract,
)
from finality.features.contracts.last_selected import last_selected_in
from finality.features.schedules.expected_runs import decided_in, outlook
from finality.features.series.registry import Registry
from finality.formats.document_files import DocumentFiles
from finality.kafka.notes_topic import read_notes
from finality.site.await_command import await_command
from finality.site.open_site import OpenSite

__all__ = [
    "ContractChanges",
    "apply_contracts",
    "compare_contracts",
    "delete_contract",
    "list_contracts",
    "list_expected_runs",
    "resolve_namespace",
    "show_contract",
]


class ContractChanges(msgspec.Struct):
    """Each contract has its command's number and the partitions that processed it. The site has `partitions`."""

    contracts: list[dict[str, Any]]
    partitions: int
    notes: list[str]


@operation("/operations/contracts/apply", "operator")
def apply_contracts(scope: Scope, files: DocumentFiles, wait: Wait = 30) -> ContractChanges:
    """Applies the contracts in the files, and skips those that are unchanged."""
    contracts, site = _own_contracts(scope, files), scope.site
    stored: list[Stored] = []
    try:
        done = apply_all(site, contracts, lambda fault: scope.report(fault.render()), stored.append)
    except FinalityError:
        for contract, place, _ in stored:
            scope.report(f"{contract.name} {contract.version}: stored as command {place[1]}")
        raise
    last = max(row.place for row in done)
    processed = sorted(await_command(site, last, wait))  # Partitions process commands in order.
    rows = [
        {"name": one.name, "version": one.version, "number": place[1], "partitions": processed, "changed": changed}
        for one, place, changed in done
    ]
    return ContractChanges(rows, site.genesis.partitions, scope.messages)


@operation("/operations/contracts/remove", "operator")
def delete_contract(scope: Scope, name: str, tenant: str = "", wait: Wait = 30) -> ContractChanges:
    """Removes a contract. If it was already removed, this only waits for the partitions."""
    tenant, site = scope.tenant(tenant), scope.site
    place = removal_of(site, tenant, name)
    if place is None:
        _applied(site, tenant, name)
        place = remove_contract(site, tenant, name)
    scope.report(
        f"the removal of {name} is stored as command {place[1]}; partitions apply it after their earlier input"
    )
    row = {"tenant": tenant, "name": name, "number": place[1], "partitions": sorted(await_command(site, place, wait))}
    return ContractChanges([row], site.genesis.partitions, scope.messages)


@operation("/operations/contracts/list", "reader")
def list_contracts(scope: Scope) -> list[dict[str, Any]]:
    """Lists the latest version of every applied contract, and when it last selected a run."""
    applied, selected = applied_contracts(scope.site), _last_selected(scope.site)
    return [
        _applied_row(one) | {"last_selected": selected.get(key)}
        for key, one in applied.items()
        if scope.caller.sees(key[0])
    ]


@operation("/operations/contracts/show", "reader")
def show_contract(scope: Scope, name: str, tenant: str = "") -> dict[str, Any]:
    """Returns the latest version of a contract with its document."""
    tenant = scope.tenant(tenant)
    applied = _applied(scope.site, tenant, name)
    return {**_applied_row(applied), "document": msgspec.json.decode(applied.contract.document)}


@operation("/operations/contracts/expected", "reader")
def list_expected_runs(scope: Scope) -> list[dict[str, Any]]:
    """Lists the upcoming and missed runs of each contract that has a schedule."""
    contracts = [row.contract for key, row in applied_contracts(scope.site).items() if scope.caller.sees(key[0])]
    notes, now = scope.notes, time.time_ns()
    return [
        row.document()
        for row in outlook(contracts, decided_in(notes, now), now, registry=Registry(notes, time.time_ns))
    ]


@operation("/operations/contracts/diff", "reader")
def compare_contracts(scope: Scope, files: DocumentFiles) -> list[dict[str, Any]]:
    """Compares the contracts in the files with the applied ones."""
    contracts, known, rows = _own_contracts(scope, files), applied_set(scope.site), []
    for contract in contracts:
        applied = known.get((contract.tenant, contract.name))
        changes = differences(applied, contract)
        state = "new" if applied is None else "changed" if changes else "same"
        fields = [{"path": path, "old": old, "new": new} for path, old, new in changes]
        rows.append({"tenant": contract.tenant, "name": contract.name, "state": state, "fields": fields})
    return rows


@operation("/operations/contracts/tenant", "reader")
def resolve_namespace(scope: Scope, namespace: str) -> str:
    """Returns the tenant that the site gives to a document with this `metadata.namespace`."""
    return scope.tenant(scope.tenant_of(namespace))


def _own_contracts(scope: Scope, files: DocumentFiles) -> list[Contract]:
    contracts = load_all(files, scope.tenant_of)
    for contract in contracts:
        scope.require_tenant(contract.tenant)
    return contracts


def _last_selected(site: OpenSite) -> dict[tuple[str, str], str]:
    """The contracts are listed even if the notes cannot be read."""
    try:
        notes, _ = read_notes({site.name: site.kafka}, site.names)
    except FinalityError:
        return {}
    return {place: rfc3339(at) if at else "" for place, at in last_selected_in(notes, time.time_ns()).items()}


def _applied_row(applied: Applied) -> dict[str, Any]:
    contract = applied.contract
    return {
        "tenant": contract.tenant,
        "name": contract.name,
        "version": contract.version,
        "number": applied.number,
        "expected": contract.expected,
    }


def _applied(site: OpenSite, tenant: str, name: str) -> Applied:
    known = applied_contracts(site)
    if (tenant, name) not in known:
        names = ", ".join(sorted(name for owner, name in known if owner == tenant)) or "none"
        raise NotFound(
            f"contract {name[:80]!r} of tenant {tenant[:80]!r} is not applied; applied contracts: {names[:150]}"
        )
    return known[tenant, name]
