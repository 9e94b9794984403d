"""The series that a series depends on, those that depend on it, and which of them a failure endangers."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from finality.core.contracts.contract import Contract
from finality.core.contracts.quantity import format_duration
from finality.features.forecast.documents import Dependencies, Dependency, DependentSeries
from finality.index.series_table import STATUS_OF

_MAX_SERIES = 60  # series
_DEPTH = 4
_TROUBLED = frozenset(state for state, status in STATUS_OF.items() if status in ("failing", "late"))


def dependencies_of(
    name: str, contracts: Sequence[Contract], series: Mapping[str, tuple[str, str]], at_risk: Collection[str]
) -> Dependencies:
    """Build the dependency graph around one series.

    `series` maps the tenant's series to their contract and latest state.
    """
    judged = contracts_by_series(contracts, series)
    edges = [edge for later, contract in judged.items() for edge in _edges(later, contract)]
    columns = {name: 0}
    is_truncated = False
    for step in (-1, 1):
        reached = {name}
        for distance in range(1, _DEPTH + 2):
            pairs = [(edge.earlier, edge.later)[::step] for edge in edges]
            reached = {far for near, far in pairs if near in reached and far not in columns}
            room = 0 if distance > _DEPTH else _MAX_SERIES - len(columns)
            is_truncated |= len(reached) > room
            reached = set(sorted(reached)[:room])
            columns |= dict.fromkeys(sorted(reached), step * distance)
    troubled = {one for one, (_, state) in series.items() if state in _TROUBLED}
    required: dict[str, set[str]] = {}
    for edge in edges:
        if edge.term == "after":
            required.setdefault(edge.later, set()).add(edge.earlier)
    rows = [
        DependentSeries(
            name=one,
            contract=judged[one].name if one in judged else "",
            state=series.get(one, ("", ""))[1],
            at_risk=one in at_risk,
            column=column,
            promise=_promise(judged.get(one)),
            endangered_by=sorted(_all_required(one, required) & (troubled | set(at_risk)))[:_MAX_SERIES],
        )
        for one, column in columns.items()
    ]
    shown = [edge for edge in edges if edge.earlier in columns and edge.later in columns]
    return Dependencies(series=rows, dependencies=shown, truncated=is_truncated)


def contracts_by_series(contracts: Sequence[Contract], series: Mapping[str, tuple[str, str]]) -> dict[str, Contract]:
    """Map each series to its contract. A contract that selects one exact name applies even before the first run."""
    named = {contract.name: contract for contract in contracts}
    patterns = [(contract.series or contract.names, contract) for contract in contracts]
    exact = {glob.name: contract for glob, contract in patterns if glob is not None and glob.name}
    return exact | {one: named[contract] for one, (contract, _) in series.items() if contract in named}


def _edges(series: str, contract: Contract) -> Iterator[Dependency]:
    if contract.terms is not None:
        yield from (Dependency(earlier=one.series, later=series, term="after") for one in contract.terms.after.values())
        for follow in contract.terms.followed_by.values():
            yield Dependency(earlier=series, later=follow.series, term="followedBy")


def _all_required(series: str, required: Mapping[str, set[str]]) -> set[str]:
    found: set[str] = set()
    left = [series]
    while left:
        fresh = required.get(left.pop(), set()) - found
        found |= fresh
        left += fresh
    return found - {series}


def _promise(contract: Contract | None) -> str:
    if contract is None:
        return ""
    parts = [f"by {contract.finish_by}"] if contract.finish_by else []
    parts += [f"within {format_duration(contract.deadline)}"] if contract.deadline else []
    return ", ".join(parts + ([f"{contract.objective.met} of runs"] if contract.objective is not None else []))
