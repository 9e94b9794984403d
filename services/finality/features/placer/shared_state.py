"""The placer's shared state: the engine, the journal, and the lock that makes the placer a single writer."""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Callable

from finality.core.errors import Retry
from finality.core.metrics import Spread
from finality.features.placement.decision_documents import Placement
from finality.features.placement.engine import Engine
from finality.features.placement.ranking import Ranking
from finality.features.placement.request import Request
from finality.features.placer.claims_journal import Journal
from finality.settings.placement_table import PlacementOptions

_BINDING_S = 1.0  # how long a request waits for Pods that are about to be bound
_REPEAT_S = 60.0  # between two records of the same rejection


class PlacerState:
    """The placer's shared state. Hold `lock` for every call and every use of the engine, except while waiting for the
    journal.

    - `journal`: the claims journal, or None, in which case `absence` has the reason.
    - `closed_until`: until when no new claims are granted after a failover.
    - `pending`: the Pods that have passed the filter, by UID.
    - `jobs`: the keys of each job's claims.
    """

    def __init__(self, options: PlacementOptions) -> None:
        self.options = options
        self.clusters = tuple(options.clusters) or ("default",)
        self.engine = Engine(options)
        self.lock = threading.Condition()
        self.journal: Journal | None = None
        self.absence = "the placer is starting"
        self.is_backed: Callable[[], bool] = lambda: True
        self.closed_until = 0.0
        self.pending: dict[str, Ranking] = {}
        self.jobs: dict[str, set[str]] = {}
        self.results: Counter[str] = Counter()
        self.decision_s = Spread((0.001, 0.0025, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 1))
        self.binding_s = Spread()
        self._rejected: dict[str, tuple[float, list[str]]] = {}

    @property
    def trouble(self) -> str:
        """Why the placer cannot grant any claim, or ""."""
        if self.journal is None:
            return self.absence
        return self.journal.trouble or (
            "" if self.is_backed() else "the site is not backed; see 'finality site status'"
        )

    def writer(self) -> Journal:
        """The journal. Raises `Retry` if there is no usable one."""
        if self.journal is None or self.trouble:
            raise Retry(self.trouble)
        return self.journal

    def begin(self, journal: Journal) -> None:
        """Replace all claims with those in a new journal."""
        book = self.engine.book
        for key in list(book.claims):
            book.drop(key)
        self.jobs = {}
        for claim in list(journal.replay.claims.values()):
            book.put(claim)
            self.jobs.setdefault(claim.job, set()).add(claim.key)
        self.journal = journal

    def rank(self, request: Request) -> Ranking:
        """Rank the nodes. If all free capacity is held for Pods that are being bound, wait up to a second.

        Raises `Retry`.
        """
        deadline = time.monotonic() + _BINDING_S
        while True:
            self.writer()
            if all(name in self.engine.uncounted for name in request.clusters):
                raise Retry(self.engine.uncounted[request.clusters[0]])
            began = time.perf_counter()
            ranking = self.engine.rank(request, time.time())
            self.decision_s.add(time.perf_counter() - began)
            is_final = ranking.nodes or not ranking.is_short or not self.engine.is_binding(time.time())
            if is_final or not self.lock.wait(max(0.0, deadline - time.monotonic())):
                return ranking

    def store(self, key: str) -> int:
        """Write a claim from the capacity ledger to the journal, and return the record's sequence number."""
        claim = self.engine.book.claims[key]
        self.jobs.setdefault(claim.job, set()).add(key)
        self.lock.notify_all()
        return self.writer().write(claim)

    def release(self, key: str, cause: str) -> None:
        """Release a claim if it exists.

        If no journal is open, the release is not stored, and the claim returns with the next journal.
        """
        if (claim := self.engine.book.drop(key)) is None:
            return
        self.jobs[claim.job].discard(key)
        if not self.jobs[claim.job]:
            del self.jobs[claim.job]
        if self.journal is not None:
            self.journal.write(release=key, cause=cause)

    def expire(self, now: float) -> None:
        """Release the claims whose leases have ended."""
        for key in [key for key, claim in self.engine.book.claims.items() if claim.expires <= now * 1_000]:
            self.release(key, "expired")
        self._rejected = {key: row for key, row in self._rejected.items() if row[0] > now}

    def record(self, placement: Placement) -> None:
        """Count and store a decision. A rejection that is repeated for the same reasons is stored once a minute."""
        self.results[placement.result] += 1
        if placement.bind_ms is not None:
            self.binding_s.add(placement.bind_ms / 1_000)
        if placement.result == "rejected":
            key = f"{placement.tenant}/{placement.id}"
            reasons = sorted(row.reason for row in placement.filtered)
            if key in self._rejected and self._rejected[key][1] == reasons:
                return
            self._rejected[key] = (time.time() + _REPEAT_S, reasons)
        if self.journal is not None:
            self.journal.explain(placement)
