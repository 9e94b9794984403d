"""Gives a run the name that its contract selects, while the fold does not know a rename that an earlier release stored.

That release has changed the selector, so the run would otherwise have no contract. The label `REPORTED_AS` keeps the
name that the job used.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable

from msgspec.structs import replace

from finality.core.contracts.contract import Contract
from finality.core.contracts.selector_index import SelectorIndex, select_by_any_name
from finality.core.event import Event
from finality.core.job_key import parse_job_key
from finality.core.jobs.describing.description import MAX_LABELS
from finality.core.series_aliases import REPORTED_AS, REPORTED_PREFIX, Aliases, under_name

_NAME = re.compile(rb'"(?:series|name)"\s*:\s*"([^"]*)"')


class RunNames:
    """Names the events of renamed series, for one state of the aliases and the contracts."""

    def __init__(self, aliases: Aliases, contracts: Iterable[Contract]) -> None:
        self._aliases = aliases
        self._names = {name for (_, former), current in aliases.former.items() for name in (former, current)}
        self._encoded = {name.encode() for name in self._names}
        own: dict[str, list[Contract]] = defaultdict(list)
        for contract in contracts:
            own[contract.tenant].append(contract)
        self._selectors = {tenant: SelectorIndex(own[tenant]) for tenant in {tenant for tenant, _ in aliases.former}}

    def may_concern(self, record: bytes) -> bool:
        """Whether a canonical event in JSON may belong to a renamed series. An escape sequence can hide a name."""
        return b"\\" in record or not self._encoded.isdisjoint(_NAME.findall(record))

    def named(self, event: Event) -> Event:
        """Return the event under the name that its contract selects."""
        reported = event.series or event.name
        if reported not in self._names or (selectors := self._selectors.get(parse_job_key(event.job).tenant)) is None:
            return event
        key = parse_job_key(event.job)

        def choose(name: str, series: str) -> Contract | None:
            return selectors.select(key.source, key.kind, name, event.labels, series, key.instance)

        names = self._aliases.names(key.tenant, reported)
        selected_as, contract = select_by_any_name(choose, event.name, event.series, names)
        if choose(event.name, event.series) is contract:
            return event
        name, series = under_name(event.name, event.series, selected_as)
        event = replace(event, name=name, series=series)
        if len(event.labels) < MAX_LABELS - 1:
            return replace(event, labels={REPORTED_AS: reported} | event.labels)
        return replace(event, metrics=event.metrics | {REPORTED_PREFIX + reported: "1"})
