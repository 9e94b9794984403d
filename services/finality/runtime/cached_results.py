"""Caches results that take seconds to fetch, such as the status of all sites.

A recent result is returned immediately and refreshed in the background. For an older one, the caller waits for the
refresh. If that fails or takes too long, the caller gets the last result.
"""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Executor, Future
from dataclasses import dataclass
from threading import Lock

from finality.clock import NS_PER_S, SystemClock
from finality.core.errors import FinalityError, Retry
from finality.core.interfaces import Clock

TIMEOUT_S = 10.0  # A caller waits this long for a renewal.
_SPARE_S = 60.0  # The maximum age of an answer is this much more than `fresh_s`.


@dataclass(frozen=True)
class Answer[T]:
    """A cached value and its age in seconds."""

    value: T
    age_s: float = 0.0
    is_stale: bool = False  # Its renewal has failed, it is beyond the maximum age, or it was expired.


class KeptAnswer[T]:
    """Caches the result of the slow function `ask` for `fresh_s` seconds. `what` names it in error messages."""

    def __init__(
        self, what: str, ask: Callable[[], T], pool: Executor, fresh_s: float, clock: Clock | None = None
    ) -> None:
        self._clock = clock or SystemClock()
        self._what = what
        self._ask = ask
        self._pool = pool
        self._fresh_s = fresh_s
        self._lock = Lock()
        self._known: list[T] = []  # This holds the last value, if there is one.
        self._known_at_s = 0.0
        self._renewal: Future[T] | None = None
        self._renewal_started_s = 0.0
        self._renew_at_s = 0.0
        self._is_suspect = False  # The last renewal has failed, or the value was expired since.
        self._generation = 0

    def __call__(self, timeout_s: float = TIMEOUT_S) -> T:
        """Return a value below the maximum age. Raises the error of `ask`, or `Retry` if that takes too long."""
        return self._read(timeout_s, self._fresh_s + _SPARE_S).value

    def read(self, timeout_s: float = TIMEOUT_S) -> Answer[T]:
        """Return the cached value, however old it is. Raises the fetch's error only if no value was ever fetched."""
        return self._read(timeout_s, float("inf"))

    def renew(self) -> T:
        """Fetch a new value now, on the caller's thread, and cache it."""
        return self._renew(self._generation)

    def renew_if_older(self, age_s: float) -> None:
        """Start a background refresh if the cached value is at least `age_s` old, or was expired."""
        with self._lock:
            now_s = self._now_s()
            is_due = self._is_suspect or not self._known or now_s - self._known_at_s >= age_s
            if is_due and now_s >= self._renew_at_s:
                self._start_renewal()

    def expire(self) -> None:
        """Make the next caller wait for a fresh value. The result of a refresh that has already started is ignored."""
        with self._lock:
            self._renewal = None
            self._renew_at_s = 0.0
            self._is_suspect = True
            self._generation += 1

    def forget(self) -> None:
        """Discard the cached value, so that it is never returned again, even if the next refresh fails."""
        self.expire()
        self._known = []

    def _read(self, timeout_s: float, max_age_s: float) -> Answer[T]:
        with self._lock:
            now_s = self._now_s()
            last = self._last(max_age_s)
            if last is not None and now_s < self._renew_at_s:
                return last
            renewal = self._start_renewal()
            is_recent = last is not None and not last.is_stale and last.age_s < 2 * self._fresh_s
            if last is not None and (is_recent or now_s - self._renewal_started_s >= timeout_s):
                return last
        try:
            return Answer(renewal.result(timeout_s))
        except (TimeoutError, FinalityError) as error:
            with self._lock:
                last = self._last(max_age_s)
            if last is not None:
                return last
            if isinstance(error, FinalityError):
                raise
            raise Retry(f"{self._what}: not available yet; retry in a moment") from None

    def _last(self, max_age_s: float) -> Answer[T] | None:
        known = self._known
        age_s = self._now_s() - self._known_at_s
        if not known or age_s >= max_age_s:
            return None
        return Answer(known[0], age_s, self._is_suspect or age_s >= self._fresh_s + _SPARE_S)

    def _start_renewal(self) -> Future[T]:
        if self._renewal is None:
            self._renewal = self._pool.submit(self._renew, self._generation)
            self._renewal_started_s = self._now_s()
        return self._renewal

    def _now_s(self) -> float:
        return self._clock.monotonic_ns() / NS_PER_S

    def _renew(self, generation: int) -> T:
        values: list[T] = []
        try:
            values.append(self._ask())
            return values[0]
        finally:
            with self._lock:
                if generation == self._generation:
                    self._renewal = None
                    self._renew_at_s = self._now_s() + self._fresh_s
                    self._is_suspect = not values
                    if values:
                        self._known = values
                        self._known_at_s = self._now_s()
