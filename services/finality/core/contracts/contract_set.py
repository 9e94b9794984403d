"""A set of contracts that compiles each one only when it is first used.

Compiling a contract takes about a hundred times as long as reading the few fields that show whether it is relevant. A
command that needs some of a large site's contracts therefore reads only the outlines of the others.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from typing import NamedTuple

import msgspec

from finality.core.contracts.contract import Contract, compile_contract
from finality.core.contracts.glob import is_exact

__all__ = ["ContractSet", "Outline", "Place", "outline_of"]

Place = tuple[str, str]  # tenant and name


class _Selector(msgspec.Struct, frozen=True):
    job: str | None = None
    series: str | None = None


class _Spec(msgspec.Struct, frozen=True):
    selector: _Selector = _Selector()
    owner: str | None = None
    predicates: tuple[msgspec.Raw, ...] = ()
    expect: msgspec.Raw = msgspec.Raw()


class _Document(msgspec.Struct):
    spec: _Spec = _Spec()


_decode = msgspec.json.Decoder(_Document).decode


class Outline(NamedTuple):
    """`job` and `series` are those of the selector if they have no wildcard, and else "".

    `named` is the one series that the contract selects, or "" if it can select several.
    """

    job: str = ""
    series: str = ""
    named: str = ""
    owner: str = ""
    has_predicates: bool = False
    has_schedule: bool = False


def outline_of(document: bytes) -> Outline:
    """The outline of a contract's JSON document. That of an invalid document is empty."""
    try:
        spec = _decode(document).spec
    except msgspec.DecodeError:
        return Outline()
    selector = spec.selector
    job = selector.job if selector.job and is_exact(selector.job) else ""
    series = selector.series if selector.series and is_exact(selector.series) else ""
    named = job if selector.series is None else series
    has_schedule = bytes(spec.expect) not in (b"", b"null")
    return Outline(job, series, named, spec.owner or "", bool(spec.predicates), has_schedule)


class ContractSet(Mapping[Place, Contract]):
    """Contracts by tenant and name. The documents must not change afterwards."""

    def __init__(self, documents: Mapping[Place, bytes]) -> None:
        self.documents = documents
        self._compiled: dict[Place, Contract] = {}

    @classmethod
    def of(cls, contracts: Iterable[Contract]) -> ContractSet:
        """The set of contracts that are already compiled."""
        compiled = {(one.tenant, one.name): one for one in contracts}
        found = cls({place: one.document for place, one in compiled.items()})
        found._compiled = compiled
        return found

    def __getitem__(self, place: Place) -> Contract:
        if place not in self._compiled:
            self._compiled[place] = compile_contract(self.documents[place])
        return self._compiled[place]

    def __iter__(self) -> Iterator[Place]:
        return iter(self.documents)

    def __len__(self) -> int:
        return len(self.documents)

    @cached_property
    def named(self) -> dict[tuple[str, str], Place]:
        """The contract that selects exactly one series, by tenant and series. Of several, it is the last."""
        return {(place[0], row.named): place for place, row in self._outlines.items() if row.named}

    @cached_property
    def scheduled(self) -> dict[tuple[str, str], Place]:
        """Those of `named` that have a schedule."""
        return {series: place for series, place in self.named.items() if self._outlines[place].has_schedule}

    @cached_property
    def owners(self) -> frozenset[tuple[str, str]]:
        """Each tenant with each owner that its contracts name."""
        return frozenset((place[0], row.owner) for place, row in self._outlines.items() if row.owner)

    @cached_property
    def _outlines(self) -> dict[Place, Outline]:
        return {place: outline_of(document) for place, document in self.documents.items()}
