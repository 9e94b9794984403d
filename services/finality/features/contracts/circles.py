"""Finds a new circle of `after` terms. Its series would wait for each other, so their good runs would fail."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Sequence

from finality.core.contracts.contract import Contract, Fault, select
from finality.core.series_aliases import NO_ALIASES, Aliases, add_rename

_MAX_NAMED = 6  # series in a message


def circle_faults(contract: Contract, applied: Iterable[Contract], aliases: Aliases = NO_ALIASES) -> list[Fault]:
    """Return a fault if applying the contract would close a circle within its tenant.

    `applied` includes the contract's earlier version. A circle which that version already has is no fault, so that
    stored contracts can be edited and applied again.
    """
    if contract.terms is None or not contract.terms.upstream:
        return []
    own = {one.name: one for one in applied if one.tenant == contract.tenant}
    earlier = own.get(contract.name)
    after = _Graph((own | {contract.name: contract}).values(), aliases)
    for number, upstream in after.upstream(contract):
        circle = after.path(upstream, contract)
        if circle and not (earlier and _Graph(own.values(), aliases).has_circle(earlier, upstream)):
            return [Fault(("spec", "after", number, "series"), _reason(circle), "remove one of these dependencies")]
    return []


def circle_by_rename(own: Sequence[Contract], tenant: str, name: str, new_name: str, aliases: Aliases) -> str:
    """Return how a rename would close a circle among a tenant's contracts, or "" if it closes no new one."""
    steps = dict(aliases.steps)
    add_rename(steps, tenant, name, new_name)
    before = _Graph(own, aliases)
    after = _Graph(own, Aliases(steps))
    for contract in after.contracts_of(tenant, new_name):
        for (_, former), (_, upstream) in zip(before.upstream(contract), after.upstream(contract), strict=True):
            if (circle := after.path(upstream, contract)) and not before.path(former, contract):
                return _reason(circle)
    return ""


def _reason(circle: Sequence[str]) -> str:
    if len(circle) == 1:
        return f"would make {circle[0][:64]!r} run after itself"
    names = [repr(name[:64]) for name in (circle[-1], *circle)]
    if len(names) > _MAX_NAMED:
        names[_MAX_NAMED - 2 : -1] = ["…"]
    return f"would close a circle, in which good runs fail: {' after '.join(names)}"


class _Graph:
    """The dependencies between the series of one tenant, each under its current name."""

    def __init__(self, contracts: Iterable[Contract], aliases: Aliases) -> None:
        self._aliases = aliases
        self._by_series = defaultdict[str, list[Contract]](list)
        self._patterns: list[Contract] = []
        for contract in contracts:
            pattern = contract.series or contract.names
            if pattern is not None and pattern.name:
                self._by_series[pattern.name].append(contract)
            else:
                self._patterns.append(contract)

    def upstream(self, contract: Contract) -> list[tuple[int, str]]:
        """Return the position and the series of each of a contract's terms on its own tenant."""
        terms = enumerate(contract.terms.upstream if contract.terms else ())
        own = ((number, term.series) for number, term in terms if term.tenant in (None, contract.tenant))
        return [(number, self._aliases.current(contract.tenant, series)) for number, series in own]

    def has_circle(self, contract: Contract, upstream: str) -> bool:
        """Whether the contract has a term on this series, and that term is part of a circle."""
        return any(series == upstream for _, series in self.upstream(contract)) and bool(self.path(upstream, contract))

    def path(self, start: str, goal: Contract) -> list[str]:
        """Return the shortest chain of upstream series from `start` to one that `goal` judges, or []."""
        followers: dict[str, str | None] = {start: None}
        waiting = deque([start])
        while waiting:
            series = waiting.popleft()
            for contract in self.contracts_of(goal.tenant, series):
                if contract.name == goal.name:
                    chain = [series]
                    while (follower := followers[chain[-1]]) is not None:
                        chain.append(follower)
                    return chain[::-1]
                for _, upstream in self.upstream(contract):
                    if upstream not in followers:
                        followers[upstream] = series
                        waiting.append(upstream)
        return []

    def contracts_of(self, tenant: str, series: str) -> list[Contract]:
        """Return the contracts that name the series, or else the best pattern that requires nothing but a name."""
        for name in self._aliases.names(tenant, series):
            if name in self._by_series:
                return self._by_series[name]
        best = select(self._patterns, "", "", series, {}, series)
        return [] if best is None else [best]
