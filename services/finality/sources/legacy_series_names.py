"""Keeps a job's former series and labels while a contract depends on them.

A source whose series or labels were corrected has a method `former`, which returns the source as it was. Both map a
record to the same jobs in the same order.
If the source has the pattern `former_marker`, only the records that match it are mapped twice.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from functools import cached_property

from finality.core.contracts.contract import Contract
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.event import Event
from finality.core.job_key import parse_job_key
from finality.core.series_aliases import NO_ALIASES, Aliases
from finality.sources.base import Headers, Mapped, Source
from finality.sources.missing_series import NamedSeries

_IN_PREDICATE = re.compile(r"""labels\s*\.\s*(\w+)|labels\s*\[\s*["']([^"']+)["']|["']([^"']+)["']\s+in\s+labels""")


class Dependants:
    """The series and labels that the applied contracts refer to, which ingest must therefore preserve."""

    def __init__(self, contracts: Collection[Contract] = (), aliases: Aliases = NO_ALIASES) -> None:
        self.named_series = NamedSeries(contracts, aliases)
        selecting: dict[str, list[Contract]] = defaultdict(list)
        self._named: set[tuple[str, str]] = set()
        self._labels: dict[str, set[str]] = defaultdict(set)
        for contract in contracts:
            self._labels[contract.tenant].update(labels_named_by(contract))
            if contract.series is not None or contract.labels:
                selecting[contract.tenant].append(contract)
            if terms := contract.terms:
                self._named |= {(term.tenant or contract.tenant, term.series) for term in terms.upstream}
                self._named |= {(contract.tenant, term.series) for term in terms.followed_by.values()}
        self._by_tenant = selecting
        self.is_empty = not (selecting or self._named)

    @cached_property
    def _selecting(self) -> dict[str, SelectorIndex]:
        return {tenant: SelectorIndex(own) for tenant, own in self._by_tenant.items()}

    def named_labels(self, tenant: str) -> Collection[str]:
        """The labels that any of the tenant's contracts names."""
        return self._labels.get(tenant, ())

    def need(self, former: Event, corrected: Event) -> bool:
        """Whether a contract matches the job by its legacy series and labels, but would not match the
        corrected ones.
        """
        if (former.series, former.labels) == (corrected.series, corrected.labels):
            return False
        key = parse_job_key(former.job)
        if former.series != corrected.series and (key.tenant, former.series) in self._named:
            return True
        old, new = (
            (key.source, key.kind, one.name, one.labels, one.series, key.instance) for one in (former, corrected)
        )
        index = self._selecting.get(key.tenant)
        return index is not None and any(row.selects(*old) and not row.selects(*new) for row in index.candidates(*old))


class KeepingFormer:
    """Wraps a source so that an event keeps its legacy series and labels if a contract still depends on them."""

    def __init__(self, corrected: Source, former: Source, dependants: Callable[[], Dependants]) -> None:
        self._corrected = corrected
        self._former = former
        self._dependants = dependants
        self._marker: re.Pattern[bytes] = getattr(former, "former_marker", re.compile(b""))
        self.name = corrected.name

    def map(self, value: bytes, headers: Headers) -> Mapped:
        """Map a record, and use an event's legacy form wherever a contract depends on it."""
        found = self._corrected.map(value, headers)
        dependants = self._dependants()
        if dependants.is_empty or not found.events or not self._marker.search(value):
            return found
        pairs = zip(self._former.map(value, headers).events, found.events, strict=True)
        return Mapped(tuple([old if dependants.need(old, new) else new for old, new in pairs]), found.unknown)


def labels_named_by(contract: Contract) -> Iterator[str]:
    """The labels in a contract's selector, `splitBy`, routes, `sameLabels` and predicates."""
    yield from contract.split_by
    yield from (name for name, _ in contract.labels)
    for wanted, _ in contract.alerts.routes if contract.alerts else ():
        yield from wanted
    predicates = list(contract.predicates.values())
    if contract.terms is not None:
        predicates += contract.terms.conditions.values()
        for term in contract.terms.followed_by.values():
            yield from term.same_labels
    for predicate in predicates:
        yield from map("".join, _IN_PREDICATE.findall(predicate.source))
