"""Finds and changes the places where a contract names a series exactly.

A rename leaves these contracts unchanged: those of other tenants, of a Kubernetes resource or with a rollout in
progress, and those that would become invalid. A selector stays if it is a pattern, or if the new series has a contract
of its own. The old name keeps its settings, in case a host goes on failing under it.
"""

from __future__ import annotations

import re
from typing import Any

import msgspec

from finality.core.contracts.contract import Contract, compile_contract

__all__ = ["depends_on", "selects_only", "with_new_name"]

_Tree = dict[str, Any]


def selects_only(contract: Contract, name: str) -> bool:
    """Whether a contract selects this series by its name, and no other."""
    pattern = contract.series or contract.names
    return pattern is not None and pattern.pattern == _pattern_for(name)


def depends_on(contract: Contract, tenant: str, name: str) -> bool:
    """Whether a contract has this tenant's series in `after` or `followedBy`."""
    return contract.terms is not None and bool(_references(_tree(contract), contract.tenant, tenant, name))


def with_new_name(contract: Contract, name: str, new_name: str, *, in_selector: bool) -> Contract:
    """Return a contract in which a series of its own tenant has a new name. Raises `ContractError`."""
    tree = _tree(contract)
    for reference in _references(tree, contract.tenant, contract.tenant, name):
        reference["series"] = new_name
    selector = tree["spec"].get("selector", {})
    for field in ("series", "job") if in_selector else ():
        if selector.get(field) == _pattern_for(name):
            selector[field] = _pattern_for(new_name)
    return compile_contract(msgspec.json.encode(tree))


def _tree(contract: Contract) -> _Tree:
    return msgspec.json.decode(contract.document, type=_Tree)


def _references(tree: _Tree, own_tenant: str, tenant: str, name: str) -> list[_Tree]:
    entries = [entry for field in ("after", "followedBy") for entry in tree["spec"].get(field) or ()]
    return [entry for entry in entries if (entry.get("tenant") or own_tenant, entry["series"]) == (tenant, name)]


def _pattern_for(name: str) -> str:
    return re.sub(r"[*?[]", r"[\g<0>]", name)
