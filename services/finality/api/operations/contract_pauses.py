"""The part of `resume_series` that removes a pause without an end from the series' own contract."""

from __future__ import annotations

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.operations.caller import Caller
from finality.api.operations.contracts import store_contracts
from finality.core.contracts.contract import Contract
from finality.core.errors import UsageError
from finality.features.contracts.managed_elsewhere import record_monitor
from finality.features.kubernetes.owners import owners_in
from finality.features.series.contract_pauses import without_open_pauses
from finality.features.series.contract_references import selects_only


def require_removable_pause(backend: Backend, contract: Contract, name: str) -> None:
    """Raise `UsageError` if the removal would affect other series, would be undone at once, or would end a rollout."""
    names = backend.notes.series.aliases.names(contract.tenant, name)
    if not any(selects_only(contract, one) for one in names):
        obstacle = "selects other series too; remove expect.pauses from its file, and apply that"
    elif owner := owners_in(backend.notes.records).get(f"contract/{contract.tenant}/{contract.name}"):
        obstacle = f"belongs to the Kubernetes resource {owner.resource}; remove expect.pauses there"
    elif (contract.tenant, contract.name) in backend.contracts.rollouts(Freshness.CURRENT).running:
        obstacle = "has a rollout in progress; end that first"
    else:
        return
    raise UsageError(f"the series is paused by the contract {contract.name}, which {obstacle}")


def remove_pause(caller: Caller, backend: Backend, contract: Contract) -> str:
    """Apply the contract without its open pauses, and return the warning for the user."""
    changed = without_open_pauses(contract, backend.now_ns())
    store_contracts(caller, backend, [changed], lambda fault: None, contract.version)
    record_monitor(backend.notes.records, contract, changed, backend.now_ns(), backend.notes.write)
    return (
        f"the pause was removed from the contract {contract.name}; if you keep it in a file, remove expect.pauses "
        "there too, because applying that file pauses the series again"
    )
