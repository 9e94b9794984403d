"""Follows the certified log during the demo, and tracks the jobs, the progress and the time of the first outcome.

Like any other reader, it only applies the log's acceptance rules to each partition. It never queries the services.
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
    """A certified entry and its partition."""

    partition: int
    entry: CertifiedEntry


class Tally:
    """A running summary of the certified log, built from one `LogView` per partition.

    `jobs` holds the latest certified entry of each job, decoded. `first_outcome_at` is in monotonic seconds, and is 0
    until the first outcome.
    """

    def __init__(self, views: Mapping[int, LogView]) -> None:
        self._views = views
        self.jobs: dict[str, dict[str, Any]] = {}
        self.proofs: dict[str, Proven] = {}  # For the jobs passed to `keep_proof`.
        self.kinds: Counter[str] = Counter()
        self.blocks: list[tuple[int, int, int]] = []  # partition, last position, append time in ms
        self.first_outcome_at = 0.0
        self._kept: frozenset[str] = frozenset()

    def keep_proof(self, jobs: Iterable[str]) -> None:
        """Keep the latest entry of each of these jobs, with its position in the hash chain."""
        self._kept = frozenset(jobs)

    @property
    def outcomes(self) -> int:
        """The number of jobs that have an outcome."""
        return self.kinds["outcome"]

    @property
    def published(self) -> dict[int, int]:
        """Position of the last input record that is certified, by partition."""
        return {partition: view.tip.position for partition, view in self._views.items()}

    def read(self, records: Iterable[Record]) -> bool:
        """Process these log records, and return whether they included a block."""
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
