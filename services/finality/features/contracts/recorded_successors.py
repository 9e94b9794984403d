"""Joins the jobs of a dry run that are one run because their system gave it a new ID."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.event import Event
from finality.index.runs import StoredRun
from finality.index.successors import apply_succession, links_of, successions_of

Entry = dict[str, Any]
_RESULT = ("outcome", "expected", "actual", "delta", "marks")


class RecordedSuccessors:
    """The links between the recorded jobs. After `results`, `joined` has the jobs that share a run, by key."""

    def __init__(self, contracts: Sequence[Contract]) -> None:
        self._contracts = {contract.version: contract for contract in contracts}
        self._neighbours = defaultdict[str, set[str]](set)
        self.joined: dict[str, StoredRun] = {}

    def take(self, event: Event) -> None:
        """Record the links of an event that the state machine has accepted."""
        for link in links_of(event.job, event.parent, event.name, event.labels):
            self._neighbours[event.job].add(link)
            self._neighbours[link].add(event.job)

    def results(self, entries: Mapping[str, Entry]) -> dict[str, Entry]:
        """Return for each job of such a run the fields of its entry that the whole run decides.

        All jobs but one get `counted_as`. That one is a job that a contract selects, if there is any.
        """
        results: dict[str, Entry] = {}
        for keys in self._groups():
            runs = {key: msgspec.convert(entries[key], StoredRun) for key in keys if key in entries}
            parts = successions_of(list(runs.values()), lambda run: self._contracts.get(run.contract[1]))
            for key, part in parts.items():
                apply_succession(runs[key], part)
                self.joined[key] = runs[key]
            members = defaultdict[str, list[StoredRun]](list)  # by the job that stands for their run, which comes first
            for key, part in sorted(parts.items(), key=lambda item: bool(item[1].counted_as)):
                members[part.counted_as or key].append(runs[key])
            for own in members.values():
                result = {name: getattr(own[0], name) for name in _RESULT}
                counted = next((run for run in own if run.contract[1]), own[0]).job
                results |= {run.job: result | {"counted_as": counted} for run in own} | {counted: result}
        return results

    def _groups(self) -> Iterator[list[str]]:
        seen: set[str] = set()
        for start in self._neighbours:
            if start not in seen:
                seen.add(start)
                group = [start]
                for key in group:
                    group += self._neighbours[key] - seen
                    seen |= self._neighbours[key]
                yield group
