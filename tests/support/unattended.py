"""A producer and a consumer that keep running through takeovers, and keep their own record of what happened."""

from __future__ import annotations

import threading
import time
from collections import Counter
from contextlib import suppress
from itertools import count, pairwise

from finality.consumer import OutcomeConsumer
from serve.served import request
from support.waiting import until


class Reporter:
    """Reports one run after another to each API, like cron jobs with a fixed URL, and never sends one again.

    `acknowledged` has the expected outcome of each run that got a 202, and `sent_at_s` when each request began.
    """

    def __init__(self, urls: dict[str, str], token: str = "", pause_s: float = 0.1) -> None:
        self.urls = urls
        self.acknowledged: dict[str, str] = {}
        self.sent_at_s: dict[str, float] = {}
        self._token = token
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(site, pause_s), daemon=True) for site in urls]
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def send(self, site: str, event: dict[str, object]) -> bool:
        return request(f"{self.urls[site]}/api/v1/events/canonical", event, self._token)[0] == 202

    def _run(self, site: str, pause_s: float) -> None:
        for number in count():
            if self._stop.wait(pause_s):
                return
            job = f"default/canonical/{site}/run/{number}"
            event = {"job": job, "phase": "SUCCEEDED" if number % 3 else "FAILED", "at": time.time()}
            self.sent_at_s[job] = time.monotonic()
            with suppress(OSError):
                if self.send(site, event):
                    self.acknowledged[job] = "SATISFIED" if number % 3 else "VIOLATED"


class OutcomeTable:
    """The manual's consumer. `rows` has (job, outcome, monotonic time) by partition and index."""

    def __init__(self, sites: dict[str, dict[str, object]], namespace: str = "finality") -> None:
        self.rows: dict[tuple[int, int], tuple[str, str, float]] = {}
        self._stop = threading.Event()
        self._error: BaseException | None = None
        self._thread = threading.Thread(target=self._run, args=(sites, namespace), daemon=True)
        self._thread.start()

    def stop(self) -> None:
        self._stop.set()
        self._thread.join()

    def await_all(self, wanted: dict[str, str], timeout_s: float = 180) -> None:
        """Wait until the table has these outcomes, and check that it has no run twice."""

        def wrong() -> list[str]:
            assert self._error is None, repr(self._error)
            found = {job: outcome for job, outcome, _ in self.rows.copy().values()}
            return [job for job, outcome in wanted.items() if found.get(job) != outcome]

        until(lambda: not wrong(), lambda: f"{len(wrong())} outcomes, such as {wrong()[:3]}", timeout_s=timeout_s)
        counts = Counter(job for job, _, _ in self.rows.copy().values())
        assert [job for job, times in counts.items() if times > 1] == []

    def recovery_s(self, sent_at_s: dict[str, float], fault_s: float, partitions: int) -> float | None:
        """The time from a fault until every partition has delivered a run that was reported after it."""
        first: dict[int, float] = {}
        for (partition, _), (job, _, at_s) in self.rows.copy().items():
            if sent_at_s.get(job, 0) > fault_s:
                first[partition] = min(first.get(partition, at_s), at_s)
        return max(first.values()) - fault_s if len(first) == partitions else None

    def longest_pause_s(self, since_s: float) -> float:
        """The longest time without an outcome in any partition."""
        times: dict[int, list[float]] = {}
        for (partition, _), (_, _, at_s) in self.rows.copy().items():
            times.setdefault(partition, []).append(at_s)
        return max(b - a for rows in times.values() for a, b in pairwise(sorted(rows)) if b > since_s)

    def _run(self, sites: dict[str, dict[str, object]], namespace: str) -> None:
        try:
            with OutcomeConsumer(sites, namespace=namespace) as consumer:
                while not self._stop.is_set():
                    for batch in consumer.poll(0.2):
                        self._apply(batch)
        except Exception as error:
            self._error = error

    def _apply(self, batch) -> None:
        for partition, index in list(self.rows) if batch.undo_after is not None else ():
            if partition == batch.partition and index > batch.undo_after:
                del self.rows[partition, index]
        for one in batch.outcomes:
            self.rows[batch.partition, one.index] = (one.job, one.outcome, time.monotonic())
