"""The versions of a site's contracts, each with the time from which it was in force. Times are ns UTC."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from finality.core.contracts.contract import Contract, ContractError, compile_contract
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.series_aliases import NO_ALIASES, Aliases
from finality.features.schedules.started_runs import selectors_of
from finality.site.contract_changes import ContractChange, ContractHistory

Place = tuple[str, str]  # the tenant and the name of a contract
_STEP_NS = 5 * 10**9  # Changes within this time count as one, so that a bulk apply needs few selector indexes.
_MAX_CACHED = 64


@dataclass(eq=False)
class Version:
    """A contract's document from `since` until its next change. The document of a removal is empty."""

    since: int
    document: bytes

    @cached_property
    def contract(self) -> Contract | None:
        """The compiled contract, or None for a removal. It is compiled lazily, because most are long superseded."""
        try:
            return compile_contract(self.document) if self.document else None
        except ContractError:
            return None


class ContractVersions:
    """Tracks the version history of all contracts.

    `current` has a selector index of each tenant's applied contracts.
    """

    def __init__(self, aliases: Callable[[], Aliases] = lambda: NO_ALIASES) -> None:
        self._aliases = aliases
        self.current: Mapping[str, SelectorIndex] = {}
        self._applied: dict[Place, Contract] = {}
        self._versions: dict[Place, list[Version]] = {}
        self._taken: dict[Place, Sequence[ContractChange]] = {}
        self._times: list[int] = []  # of all changes, in order
        self._earlier: dict[int, Mapping[str, SelectorIndex]] = {}
        self._is_known = False

    def update(self, contracts: Sequence[Contract], history: ContractHistory | None, now_ns: int) -> None:
        """Update the versions from the applied contracts and their history.

        Without a history, a change is dated `now_ns`.
        """
        applied = {(contract.tenant, contract.name): contract for contract in contracts}
        if history is None:
            for place in applied.keys() | self._applied.keys():
                document = applied[place].document if place in applied else b""
                self._append(place, now_ns if self._is_known else 0, document)
        else:
            for place, changes in history.changes.items():
                self._take(place, changes, now_ns)
        for place, contract in applied.items():
            if place not in self._versions:
                self._append(place, now_ns, contract.document)
            if self._versions[place][-1].document == contract.document:
                self._versions[place][-1].contract = contract
        self._applied = applied
        self._times = sorted(version.since for versions in self._versions.values() for version in versions)
        self._earlier = {}
        self._is_known = True
        self.current = selectors_of(self._in_force(now_ns), self._aliases)

    def of(self, place: Place) -> Sequence[Version]:
        """Return a contract's versions, oldest first. Each version is the same object in every call."""
        return self._versions[place]

    def removals(self) -> dict[Place, int]:
        """Return when each contract that is not applied any more was removed."""
        last = {place: versions[-1] for place, versions in self._versions.items() if place not in self._applied}
        return {place: version.since for place, version in last.items() if not version.document}

    def selectors_at(self, time: int) -> Mapping[str, SelectorIndex]:
        """Return each tenant's selector index for the contracts that were in force at `time`."""
        if not self._times or time >= self._times[-1]:
            return self.current
        count = bisect_right(self._times, time - time % _STEP_NS + _STEP_NS)
        if count == len(self._times):
            return self.current
        if count not in self._earlier:
            if len(self._earlier) >= _MAX_CACHED:
                self._earlier.clear()
            contracts = self._in_force(self._times[count] - 1, with_removed=True)
            self._earlier[count] = selectors_of(contracts, self._aliases)
        return self._earlier[count]

    def selectors_with(self, replacements: Sequence[Contract]) -> Mapping[str, SelectorIndex]:
        """Return selector indexes in which these earlier contract versions replace the current ones, for their tenants
        only.
        """
        tenants = {contract.tenant for contract in replacements}
        chosen = {place: contract for place, contract in self._applied.items() if contract.tenant in tenants}
        chosen |= {(contract.tenant, contract.name): contract for contract in replacements}
        return selectors_of(list(chosen.values()), self._aliases)

    def _in_force(self, time: int, with_removed: bool = False) -> list[Contract]:
        contracts = []
        for place in self._versions if with_removed else self._applied:
            versions = self._versions[place]
            count = bisect_right(versions, time, key=lambda version: version.since) if with_removed else len(versions)
            if count and (contract := versions[count - 1].contract) is not None:
                contracts.append(contract)
        return contracts

    def _take(self, place: Place, changes: Sequence[ContractChange], now_ns: int) -> None:
        taken = self._taken.get(place, ())
        if not taken or changes[: len(taken)] != taken:  # The site has been rebuilt with another control topic.
            self._versions.pop(place, None)
            taken = ()
        for change in changes[len(taken) :]:
            self._append(place, min(change.at, now_ns), change.document)  # The clock of its writer may be ahead.
        self._taken[place] = changes

    def _append(self, place: Place, since: int, document: bytes) -> None:
        """Add a version unless it is unchanged, as when a forced failover sends every contract again."""
        versions = self._versions.setdefault(place, [])
        since -= since % 10**6  # The notes keep times in ms.
        if not versions:
            versions.append(Version(since, document))
        elif versions[-1].document != document:
            versions.append(Version(max(since, versions[-1].since), document))
