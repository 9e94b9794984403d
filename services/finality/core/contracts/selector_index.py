"""An index of a tenant's selectors, so that a new job is compared with a few contracts instead of all.

Each contract is filed under one condition that every job it selects must meet: its whole name, a prefix, a suffix or a
short part of the name, its whole series, a label, its kind or its source. The index uses the condition that the fewest
other contracts share. A lookup collects the contracts whose condition the job meets, and `select` chooses among them.
The index can therefore only affect the speed of the choice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache

from finality.core.contracts.contract import Contract, select
from finality.core.series_aliases import NO_ALIASES, Aliases, under_name

_FEW = 8  # contracts; up to this many, a scan is faster
_PART = 4  # characters
_Key = tuple[str, ...]
_ANY = ("any",)


def select_by_any_name(
    choose: Callable[[str, str], Contract | None], name: str, series: str, names: Sequence[str]
) -> tuple[str, Contract | None]:
    """Return the contract of a job whose series has these names, after a name under which it selects the job.

    `choose` takes a job's name and series. A contract for exactly the current name wins, and otherwise the most
    specific one.
    """
    found = {one: contract for one in names if (contract := choose(*under_name(name, series, one)))}
    if not found:
        return series or name, None
    current = found.get(names[0])
    if current is not None and any(glob and glob.exact for glob in (current.series, current.names)):
        return names[0], current
    return max(found.items(), key=lambda item: item[1].specificity)


class SelectorIndex:
    """An immutable index of one tenant's contracts. A selector matches any name of a series in `aliases`."""

    def __init__(self, contracts: Iterable[Contract], aliases: Callable[[], Aliases] = lambda: NO_ALIASES) -> None:
        self._all = list(contracts)
        self._aliases = aliases
        self._filed: dict[_Key, list[Contract]] = {}
        if len(self._all) > _FEW:
            conditions = [_conditions(contract) for contract in self._all]
            shared = Counter(key for keys in conditions for key in keys)
            for contract, keys in zip(self._all, conditions, strict=True):
                self._filed.setdefault(min(keys, key=shared.__getitem__, default=_ANY), []).append(contract)
        self._prefixes, self._suffixes, self._parts = (
            sorted({len(key[1]) for key in self._filed if key[0] == kind}) for kind in ("prefix", "suffix", "part")
        )

    def candidates(
        self, source: str, kind: str, name: str, labels: Mapping[str, str], series: str = "", instance: str = ""
    ) -> list[Contract]:
        """A subset of the contracts that includes all that select the job."""
        if not self._filed or len(name) * len(self._parts) > 20 * len(self._all):
            return self._all  # Splitting a very long name would cost more than the scan.
        keys: list[_Key] = [_ANY, ("name", name), ("series", series), ("kind", kind), ("source", source)]
        keys += [("instance", instance), *[("label", key, value) for key, value in labels.items()]]
        keys += [("prefix", name[:size]) for size in self._prefixes if size <= len(name)]
        keys += [("suffix", name[-size:]) for size in self._suffixes if size <= len(name)]
        for size in self._parts:
            keys += {("part", name[at : at + size]) for at in range(len(name) - size + 1)}
        filed = self._filed
        return [contract for key in keys if key in filed for contract in filed[key]]

    def select(
        self, source: str, kind: str, name: str, labels: Mapping[str, str], series: str = "", instance: str = ""
    ) -> Contract | None:
        """Return the most specific contract that selects a job, or None.

        The result equals that of scanning all contracts.
        """

        def choose(name: str, series: str) -> Contract | None:
            candidates = self.candidates(source, kind, name, labels, series, instance)
            return select(candidates, source, kind, name, labels, series, instance)

        names = self._aliases().names(self._all[0].tenant, series or name) if self._all else ()
        return select_by_any_name(choose, name, series, names)[1] if len(names) > 1 else choose(name, series)


class TenantContracts(dict[str, Contract]):
    """A tenant's contracts by name, with an index that is rebuilt at the first lookup after a change.

    Change it only by assigning and deleting items.
    """

    _index: SelectorIndex | None = None

    def __setitem__(self, name: str, contract: Contract) -> None:
        super().__setitem__(name, contract)
        self._index = None

    def __delitem__(self, name: str) -> None:
        super().__delitem__(name)
        self._index = None

    def select(
        self, source: str, kind: str, name: str, labels: Mapping[str, str], series: str = "", instance: str = ""
    ) -> Contract | None:
        """The most specific contract that selects a job, or None."""
        if len(self) <= _FEW:
            return select(self.values(), source, kind, name, labels, series, instance)
        if self._index is None:
            self._index = SelectorIndex(self.values())
        return self._index.select(source, kind, name, labels, series, instance)


@lru_cache(4_096)
def _conditions(contract: Contract) -> tuple[_Key, ...]:
    """Return the index keys under which a contract could be stored, the cheapest to look up first.

    Each is a condition that every selected job meets.
    """
    keys: list[_Key] = []
    runs = contract.names.literals() if contract.names is not None and not contract.names.exact else []
    if contract.names is not None and contract.names.exact:
        keys.append(("name", contract.names.pattern))
    if contract.series is not None and contract.series.exact:
        keys.append(("series", contract.series.pattern))
    if runs:
        keys += [(side, run) for side, run in (("prefix", runs[0]), ("suffix", runs[-1])) if run]
    keys += [("label", key, value) for key, value in contract.labels]
    parts = (("instance", contract.instance), ("kind", contract.kind), ("source", contract.source))
    keys += [(field, text) for field, text in parts if text is not None]
    keys += [("part", run[at : at + _PART]) for run in runs if run for at in range(max(1, len(run) - _PART + 1))]
    return tuple(dict.fromkeys(keys))
