"""Finds the runs whose cross-run terms must be evaluated again when another run changes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from finality.core.contracts.contract import Contract
from finality.core.contracts.document import FollowedBy
from finality.index.find_runs import RunQuery
from finality.index.read_index import IndexReader
from finality.index.runs import Run

__all__ = ["Dependents"]

_MOST = 10_000  # dependents of one series in one step
_BASELINE = 200  # later runs; a baseline has at most 100, and some runs in between may have failed
_UNSATISFIED = ("", "VIOLATED", "UNPROVEN", "EXPIRED", "CANCELLED")
_Series = tuple[str, str]  # tenant and name


class Dependents:
    """Looks up dependent runs in the job index.

    `contracts` holds all contract versions that have cross-run terms. `named` is the set of series that they refer to.
    """

    def __init__(self, jobs: IndexReader, contracts: Iterable[Contract]) -> None:
        self._jobs = jobs
        self.downstream: dict[_Series, set[str]] = {}
        self._leading: dict[_Series, set[tuple[str, FollowedBy]]] = {}
        self._elsewhere: dict[_Series, set[tuple[str, str]]] = {}  # Notifications must not name these contracts.
        for contract in contracts:
            for after in contract.terms.shared.values() if contract.terms else ():
                self._elsewhere.setdefault((after.tenant or "", after.series), set()).add(
                    (contract.tenant, contract.name)
                )
            for after in contract.terms.after.values() if contract.terms else ():
                self.downstream.setdefault((contract.tenant, after.series), set()).add(contract.name)
            for follow in contract.terms.followed_by.values() if contract.terms else ():
                self._leading.setdefault((contract.tenant, follow.series), set()).add((contract.name, follow))
        self.named = frozenset(self.downstream.keys() | self._leading.keys() | self._elsewhere.keys())

    def of(self, changed: Sequence[Run]) -> Iterator[str]:
        """Yield the keys of the runs that depend on the `changed` runs. A key may appear more than once."""
        queries: dict[RunQuery, None] = {}
        earliest: dict[_Series, int] = {}
        for run in changed:
            series = (run.tenant, run.group)
            earliest[series] = min(run.appeared, earliest.get(series, run.appeared))
            if run.basis and run.group and any(item.startswith("relative.") for item in run.actual):
                queries[RunQuery(run.tenant, _BASELINE, run.group, since=run.appeared)] = None
            for contract, term in self._leading.get(series, ()):
                if run.labels.keys() >= set(term.same_labels):
                    tags = tuple(f"{name}={run.labels[name]}" for name in term.same_labels)
                    until = run.appeared if tags else max(one.appeared for one in changed)
                    queries[RunQuery(run.tenant, _MOST, "", contract, 0, until, tags, _UNSATISFIED, True)] = None
        for series, since in earliest.items():
            for contract in self.downstream.get(series, ()):
                queries[RunQuery(series[0], _MOST, contract=contract, since=since)] = None
            for tenant, contract in self._elsewhere.get(series, ()):
                queries[RunQuery(tenant, _MOST, contract=contract, since=since)] = None
        for query in queries:
            yield from self._jobs.run_keys(query)
