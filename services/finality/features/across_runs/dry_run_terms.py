"""Evaluates cross-run terms on recorded events for a dry run, as the validator does on the job index."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping, Sequence
from heapq import merge
from itertools import islice
from typing import Any

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.log.cross_run_evidence import EvidenceRecord
from finality.features.across_runs.evaluate_terms import decide
from finality.index.branches import member_labels
from finality.index.run_merging import inherit
from finality.index.runs import StoredRun
from finality.index.series_members import Member

_Place = tuple[str, ...]  # tenant and series, and optionally a label's name and value


class RecordedTerms:
    """An in-memory `History` of a dry run's runs.

    `pending` holds the jobs that the recording ends too early to judge.
    """

    def __init__(self, contracts: Sequence[Contract]) -> None:
        self._contracts = {(one.tenant, one.name): one for one in contracts if one.terms is not None}
        self._all_contracts = {(one.tenant, one.name): one for one in contracts}
        self._runs: dict[str, StoredRun] = {}
        self._ordered: dict[_Place, list[tuple[int, str]]] = {}
        self._members: dict[_Place, dict[Member, list[tuple[int, str]]]] = {}
        self.pending: set[str] = set()

    def take(self, entry: Mapping[str, Any]) -> None:
        """Update a run's state from a delta, outcome or amendment entry."""
        if not self._contracts:
            return
        run = msgspec.convert(entry, StoredRun)
        run.time = ""  # All of a recording has arrived before anything is evaluated.
        if (before := self._runs.get(run.job)) is not None:
            inherit(run, before)
        run.split = member_labels(run, self._all_contracts.get((run.tenant, run.contract[0])))
        self._runs[run.job] = run

    def evidence(self) -> Iterator[EvidenceRecord]:
        """Yield cross-run evidence records for all runs, until no result changes any more.

        The caller must pass the entries that each record produces to `take` before it requests the next record.
        """
        self._order()
        known = max([run.reported_end_ns or run.began for run in self._runs.values()], default=0)
        jobs = [key for _, key in sorted((run.began, key) for key, run in self._runs.items() if run.basis)]
        for _ in range(len(jobs) + 1):  # An upstream run normally comes first, so the second round finds nothing.
            is_changed = False
            for key in jobs:
                run = self._runs[key]
                decision = decide(run, self._contracts[run.tenant, run.contract[0]], self, known)
                (self.pending.add if decision.is_pending else self.pending.discard)(key)
                if decision.record is not None:
                    is_changed = True
                    yield decision.record
            if not is_changed:
                return

    def runs(
        self, tenant: str, series: str, span: tuple[int, int], limit: int, labels: Mapping[str, str] = {}
    ) -> Sequence[StoredRun]:
        """Return up to `limit` runs of a series that started within `span` and have these labels; see `History`."""
        places: list[_Place] = [(tenant, series, *label) for label in labels.items()] or [(tenant, series)]
        rows = min((self._ordered.get(place, []) for place in places), key=len)
        runs = (self._runs[key] for _, key in _within(rows, span))
        return list(islice((run for run in runs if labels.items() <= run.labels.items()), limit))

    def member_runs(
        self, tenant: str, series: str, member: Member, span: tuple[int, int], limit: int
    ) -> Sequence[StoredRun]:
        """Return up to `limit` runs of one member of a series that started within `span`; see `History`."""
        members = self._members.get((tenant, series), {})
        parts = [_within(rows, span) for other, rows in members.items() if member.overlaps(other)]
        return [self._runs[key] for _, key in islice(merge(*parts, reverse=span[0] > span[1]), limit)]

    def has(self, job: str) -> bool:
        """Whether the recording contains the job."""
        return job in self._runs

    def _order(self) -> None:
        terms = [one.terms for one in self._contracts.values() if one.terms is not None]
        names = {name for one in terms for row in one.followed_by.values() for name in row.same_labels}
        self._ordered = {}
        self._members = {}
        for began, key in sorted((run.began, key) for key, run in self._runs.items() if run.group):
            run = self._runs[key]
            self._members.setdefault((run.tenant, run.group), {}).setdefault(run.member, []).append((began, key))
            for label in [(), *((name, run.labels[name]) for name in names & run.labels.keys())]:
                self._ordered.setdefault((run.tenant, run.group, *label), []).append((began, key))


def _within(rows: list[tuple[int, str]], span: tuple[int, int]) -> Iterator[tuple[int, str]]:
    low = bisect_left(rows, min(span), key=lambda row: row[0])
    high = bisect_right(rows, max(span), key=lambda row: row[0])
    return map(rows.__getitem__, range(low, high) if span[0] <= span[1] else range(high - 1, low - 1, -1))
