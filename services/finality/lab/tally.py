"""What the certified log has said so far, while it is being written: jobs, marks, and when the first outcome came.

Follows the log of every partition by acceptance alone, as any reader does, and never asks the services.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from finality.core.log.read_entries import CertifiedEntry, LogView
from finality.core.records import Record
from finality.site.log_reader import certify

__all__ = ["Proven", "Tally"]

_SAYS = ("delta", "outcome", "amendment")


class Proven(NamedTuple):
    """An entry and the partition in which it stands."""

    partition: int
    entry: CertifiedEntry


class Tally:
    """views: one for each partition. jobs: the latest certified word on each, as a document. first_outcome_at:
    monotonic time in seconds, 0 before it."""

    def __init__(self, views: Mapping[int, LogView]) -> None:
        self._views = views
        self.jobs: dict[str, dict[str, Any]] = {}
        self.proofs: dict[str, Proven] = {}  # of jobs that `keep_proof` named
        self.kinds: Counter[str] = Counter()
        self.blocks: list[tuple[int, int, int]] = []  # partition, last position, append time in ms
        self.first_outcome_at = 0.0
        self._kept: frozenset[str] = frozenset()

    def keep_proof(self, jobs: Iterable[str]) -> None:
        """Remember the latest entry about these jobs with its place in the chain."""
        self._kept = frozenset(jobs)

    @property
    def outcomes(self) -> int:
        """Jobs that are final."""
        return self.kinds["outcome"]

    @property
    def published(self) -> dict[int, int]:
        """Position of the last input record that is certified, by partition."""
        return {partition: view.tip.position for partition, view in self._views.items()}

    def read(self, records: Iterable[Record]) -> bool:
        """Take in what was read. Returns whether a block was among it."""
        before = len(self.blocks)
        for record, entries, _ in certify(self._views, records):
            if entries:
                self.blocks.append((record.partition, entries[-1].position, record.timestamp))
            for attested in entries:
                self._take(record.partition, attested)
        return len(self.blocks) > before

    def _take(self, partition: int, attested: CertifiedEntry) -> None:
        document = attested.decoded()
        kind = str(document["kind"])
        self.kinds[kind] += 1
        if kind not in _SAYS:
            return
        job = str(document["job"])
        self.jobs[job] = document
        if job in self._kept:
            self.proofs[job] = Proven(partition, attested)
        if kind == "outcome" and not self.first_outcome_at:
            self.first_outcome_at = time.monotonic()
