"""Tells whether the API is in contact with its site's Kafka, and how long it has been without."""

from __future__ import annotations

from concurrent.futures import Executor, Future
from contextlib import suppress

from finality.clock import NS_PER_S, SystemClock
from finality.core.errors import DependencyError, FinalityError
from finality.index.job_index import JobIndex
from finality.kafka.client.read_to_end import end_offsets

__all__ = ["KafkaContact"]

_QUIET_S = 3.0  # The index hears from the brokers every second. After this long without, they are probed.
_PROBE_S = 3.0
_OUTAGE_S = 10.0  # A silence of this length is an outage, even if no probe has failed yet.


class KafkaContact:
    """Any thread may use it. It sends no requests of its own while the job index hears from the brokers."""

    def __init__(self, index: JobIndex, pool: Executor) -> None:
        self._clock = SystemClock()  # The index uses this clock for `heard_s`.
        self._index = index
        self._pool = pool
        self._heard_s = self._now_s()
        self._failed_s = 0.0
        self._probing: Future[bool] | None = None

    def outage_s(self) -> float:
        """Return the time since the last contact if Kafka counts as unreachable, and otherwise 0."""
        silence_s = self._silence_s()
        return silence_s if silence_s >= _OUTAGE_S or self._failed_s > self._heard_s else 0.0

    def is_reachable(self) -> bool:
        """Ask the brokers, unless an outage is already known. This keeps a query from waiting for long timeouts."""
        return not self.outage_s() and self._answers()

    def require(self) -> None:
        """Raise `DependencyError` during an outage, so that a change is neither based on old data nor queued."""
        if self.outage_s():
            self._probe()

    def watch(self) -> None:
        """Probe in the background if the brokers have been silent. The API calls this in each step."""
        if self._silence_s() >= _QUIET_S and (self._probing is None or self._probing.done()):
            self._probing = self._pool.submit(self._answers)

    def _now_s(self) -> float:
        return self._clock.monotonic_ns() / NS_PER_S

    def _silence_s(self) -> float:
        self._heard_s = max(self._heard_s, self._index.heard_s())
        return self._now_s() - self._heard_s

    def _answers(self) -> bool:
        with suppress(FinalityError):
            self._probe()
            return True
        return False

    def _probe(self) -> None:
        site = self._index.opened()
        try:
            end_offsets(site.kafka, site.names.topic("log"), range(site.genesis.partitions), timeout_s=_PROBE_S)
        except DependencyError:
            self._failed_s = self._now_s()
            raise
        self._heard_s = self._now_s()
