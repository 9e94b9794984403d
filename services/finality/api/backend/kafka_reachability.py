"""Tracks whether the API can reach a site's Kafka, and how long an outage has lasted."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Executor, Future

from finality.clock import NS_PER_S, SystemClock
from finality.core.errors import DependencyError, FinalityError, OutOfContact

_QUIET_S = 3.0  # After a silence of this length, the brokers are probed.
_PROBE_S = 3.0
_OUTAGE_S = 10.0  # A silence of this length is an outage, even if no probe has failed yet.


class KafkaContact:
    """Tracks the reachability of Kafka. Any thread may use it.

    `ask` sends a small request with a timeout in seconds, and raises if that fails. `heard_s` returns when another
    client last had a response from the brokers. While that is recent, no request is needed.
    """

    def __init__(self, ask: Callable[[float], object], pool: Executor, heard_s: Callable[[], float] = float) -> None:
        self._clock = SystemClock()  # The job index uses this clock for its `heard_s`.
        self._ask = ask
        self._other_heard_s = heard_s
        self._pool = pool
        self._heard_s = self._now_s()
        self._failed_s = 0.0
        self._probing: Future[bool] | None = None

    def outage_s(self) -> float:
        """Return the time since the last contact if Kafka counts as unreachable, and otherwise 0."""
        silence_s = self._silence_s()
        return silence_s if silence_s >= _OUTAGE_S or self.has_failed else 0.0

    @property
    def has_failed(self) -> bool:
        """Whether a probe has failed since the last contact."""
        return self._failed_s > self._heard_s

    def is_reachable(self) -> bool:
        """Probe the brokers, unless an outage is already known. This keeps a query from waiting for long timeouts."""
        return not self.outage_s() and self._answers()

    def require(self) -> None:
        """Raise `DependencyError` during an outage, so that a change is neither based on old data nor queued."""
        if self.outage_s() and not self._answers():
            raise OutOfContact(
                "the API cannot reach Kafka, so it has rejected this request; repeat it when Kafka is back"
            )

    def watch(self) -> None:
        """Probe in the background if the brokers have been silent. The API calls this in each step."""
        if self._silence_s() >= _QUIET_S and (self._probing is None or self._probing.done()):
            self._probing = self._pool.submit(self._answers)

    def _now_s(self) -> float:
        return self._clock.monotonic_ns() / NS_PER_S

    def _silence_s(self) -> float:
        self._heard_s = max(self._heard_s, self._other_heard_s())
        return self._now_s() - self._heard_s

    def _answers(self) -> bool:
        try:
            self._ask(_PROBE_S)
        except FinalityError as error:
            if isinstance(error, DependencyError):
                self._failed_s = self._now_s()
            return False
        self._heard_s = self._now_s()
        return True
