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
from finality.core.contracts.glob import only_name

Place = tuple[str, str]  # tenant and name


class _Selector(msgspec.Struct, frozen=True):
    job: str | None = None
    series: str | None = None


class _Spec(msgspec.Struct, frozen=True):
    selector: _Selector = _Selector()
    owner: str | None = None
    predicates: tuple[msgspec.Raw, ...] = ()
    expect: msgspec.Raw = msgspec.Raw()
    ping_id: str | None = msgspec.field(default=None, name="pingId")


class _Document(msgspec.Struct):
    spec: _Spec = _Spec()


_decode = msgspec.json.Decoder(_Document).decode


class Outline(NamedTuple):
    """The few fields of a contract that can be read without compiling it.

    `job` and `series` are the selector's values if they have no wildcard, and otherwise "". `named` is the single
    series that the contract selects, or "" if it can select several.
    """

    job: str = ""
    series: str = ""
    named: str = ""
    owner: str = ""
    has_predicates: bool = False
    has_schedule: bool = False
    ping_id: str = ""


def outline_of(document: bytes) -> Outline:
    """Read the `Outline` of a contract's JSON document without compiling it.

    An invalid document gives an empty outline.
    """
    try:
        spec = _decode(document).spec
    except msgspec.DecodeError:
        return Outline()
    selector = spec.selector
    job = only_name(selector.job or "")
    series = only_name(selector.series or "")
    named = job if selector.series is None else series
    has_schedule = bytes(spec.expect) not in (b"", b"null")
    return Outline(job, series, named, spec.owner or "", bool(spec.predicates), has_schedule, spec.ping_id or "")


class ContractSet(Mapping[Place, Contract]):
    """A mapping from (tenant, name) to contracts, each compiled on first access.

    `documents` must not change afterwards.
    """

    def __init__(self, documents: Mapping[Place, bytes]) -> None:
        self.documents = documents
        self._compiled: dict[Place, Contract] = {}

    @classmethod
    def of(cls, contracts: Iterable[Contract]) -> ContractSet:
        """Build a `ContractSet` from contracts that are already compiled."""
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
        """Maps (tenant, series) to the key of the contract that selects only that series.

        If several do, the last one wins.
        """
        return {(place[0], row.named): place for place, row in self._outlines.items() if row.named}

    @cached_property
    def scheduled(self) -> dict[tuple[str, str], Place]:
        """The subset of `named` whose contracts have a schedule."""
        return {series: place for series, place in self.named.items() if self._outlines[place].has_schedule}

    @cached_property
    def owners(self) -> frozenset[tuple[str, str]]:
        """The (tenant, owner) pairs that occur in the contracts."""
        return frozenset((place[0], row.owner) for place, row in self._outlines.items() if row.owner)

    @cached_property
    def series_by_ping_id(self) -> dict[tuple[str, str], tuple[str, str] | None]:
        """Maps (tenant, `pingId`) to the name of its contract and to its series, or to None if contracts disagree."""
        found: dict[tuple[str, str], tuple[str, str] | None] = {}
        for (tenant, name), row in sorted(self._outlines.items()):
            known = found.setdefault((tenant, row.ping_id), (name, row.series)) if row.ping_id else None
            if known is not None and known[1] != row.series:
                found[tenant, row.ping_id] = None
        return found

    @cached_property
    def _outlines(self) -> dict[Place, Outline]:
        return {place: outline_of(document) for place, document in self.documents.items()}
