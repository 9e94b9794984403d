"""Finds the places where a contract names a series exactly."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import msgspec

from finality.core.contracts.check import Fault
from finality.core.contracts.contract import Contract
from finality.core.series_aliases import Aliases

_Tree = dict[str, Any]


def selects_only(contract: Contract, name: str) -> bool:
    """Whether a contract selects this series by its name, and no other."""
    pattern = contract.series or contract.names
    return pattern is not None and bool(name) and pattern.name == name


def depends_on(contract: Contract, tenant: str, name: str) -> bool:
    """Whether a contract has this tenant's series in `after` or `followedBy`."""
    return contract.terms is not None and bool(_references(_tree(contract), contract.tenant, tenant, name))


def unused_selectors(
    contracts: Sequence[Contract], aliases: Aliases, applied: Callable[[], Iterable[Contract]]
) -> Iterator[Fault]:
    """Yield a warning for each contract that selects a former name, if the current name has a contract too."""
    for contract in contracts:
        for (tenant, name), current in aliases.former.items():
            if tenant != contract.tenant or not selects_only(contract, name):
                continue
            others = (one for one in (*contracts, *applied()) if one.tenant == tenant and one.name != contract.name)
            if rival := next((one for one in others if selects_only(one, current)), None):
                reason = f"the series {name!r} of the contract {contract.name} was renamed to {current!r}"
                advice = f"the contract {rival.name} judges its runs, so remove one of the two"
                yield Fault(("spec", "selector"), reason, advice, warning=True)


def _tree(contract: Contract) -> _Tree:
    return msgspec.json.decode(contract.document, type=_Tree)


def _references(tree: _Tree, own_tenant: str, tenant: str, name: str) -> list[_Tree]:
    entries = [entry for field in ("after", "followedBy") for entry in tree["spec"].get(field) or ()]
    return [entry for entry in entries if (entry.get("tenant") or own_tenant, entry["series"]) == (tenant, name)]
