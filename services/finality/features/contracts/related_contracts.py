"""Finds the few contracts of a tenant that can affect whether another one is admitted."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from finality.core.contracts.contract import Contract, compile_contract
from finality.core.contracts.contract_set import Outline, outline_of
from finality.features.schedules.example_job import example_job, example_series

__all__ = ["Neighbours"]

_Key = tuple[str, str]
_WILDCARD, _PREDICATES = ("wildcard", ""), ("predicates", "")


class Neighbours:
    """An index of one tenant's contracts by the exact job or series that each selects."""

    def __init__(self, documents: Iterable[tuple[str, bytes]]) -> None:
        self._documents: dict[str, bytes] = {}
        self._filed: defaultdict[_Key, set[str]] = defaultdict(set)
        for name, document in documents:
            self.put(name, document)

    def put(self, name: str, document: bytes) -> None:
        """Add or replace a contract. It also stays under its earlier keys, which only makes `near` return more."""
        outline = outline_of(document)
        self._documents[name] = document
        self._filed[_key_of(outline)].add(name)
        if outline.has_predicates:
            self._filed[_PREDICATES].add(name)

    def near(self, contract: Contract) -> tuple[list[Contract], int]:
        """Return the other contracts that admission must compare with this one, and the number of those left out.

        They are those that may have the same selector, may select the contract's example job, or share the limit on
        patterns. A contract that names other series is compared with all.
        """
        keys = [_key_of(outline_of(contract.document))]
        if contract.expect is not None and (example := example_job(contract)) is not None:
            keys += [_WILDCARD, ("job", example[2]), ("series", example_series(contract))]
        if contract.predicates:
            keys.append(_PREDICATES)
        names = {name for key in keys for name in self._filed.get(key, ())}
        if contract.terms is not None and (contract.terms.upstream or contract.terms.followed_by):
            names = set(self._documents)
        names.discard(contract.name)
        others = len(self._documents) - (contract.name in self._documents)
        return [compile_contract(self._documents[name]) for name in sorted(names)], others - len(names)


def _key_of(outline: Outline) -> _Key:
    if outline.job:
        return "job", outline.job
    return ("series", outline.series) if outline.series else _WILDCARD
