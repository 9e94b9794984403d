"""Caches answers that take seconds to get, such as the status of all sites. They are renewed only on demand.

A recent answer is returned at once, and renewed in the background. For an older one, the caller waits for the renewal.
If that fails or takes too long, the caller gets the last answer, but never one beyond the maximum age.
"""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Executor, Future
from threading import Lock
from typing import Generic, TypeVar

from finality.clock import SystemClock
from finality.core.errors import FinalityError, Retry
from finality.core.interfaces import Clock

__all__ = ["PATIENCE_S", "KeptAnswer"]

T = TypeVar("T")
PATIENCE_S = 10.0  # of the first one who asks
_SPARE_S = 60.0  # The maximum age of an answer is this much more than `fresh_s`.


class KeptAnswer(Generic[T]):
    """Called, it gives the answer. ask: may take long. fresh_s: for how long an answer is not asked again. what: it is
    about, for the message when there is no answer yet."""

    def __init__(
        self, what: str, ask: Callable[[], T], pool: Executor, fresh_s: float, clock: Clock | None = None
    ) -> None:
        self._clock = clock or SystemClock()
        self._what = what
        self._ask = ask
        self._pool = pool
        self._fresh_s = fresh_s
        self._lock = Lock()
        self._asked: Future[T] | None = None
        self._known: list[T] = []  # the last answer, or none
        self._at = self._asked_at = self._renew_at = 0.0
        self._generation = 0

    def __call__(self, patience_s: float = PATIENCE_S) -> T:
        """Without an answer below the maximum age, raises the error of `ask`, or `Retry` if that takes too long."""
        with self._lock:
            now = self._now_s()
            known, expires = self._known, self._at + self._fresh_s + _SPARE_S
            is_usable = bool(known) and now < expires
            if is_usable and now < self._renew_at:
                return known[0]
            if self._asked is None:
                self._asked, self._asked_at = self._pool.submit(self._renew, self._generation), now
            asked = self._asked
            if is_usable and (now - self._at < 2 * self._fresh_s or now - self._asked_at >= patience_s):
                return known[0]
        try:
            return asked.result(patience_s)
        except (TimeoutError, FinalityError) as error:
            if known and self._now_s() < expires:
                return known[0]
            if isinstance(error, FinalityError):
                raise
            raise Retry(f"{self._what}: not available yet; retry in a moment") from None

    def forget(self) -> None:
        """Drop the answer, and also the result of a renewal that has already started."""
        with self._lock:
            self._known, self._asked = [], None
            self._generation += 1

    def _now_s(self) -> float:
        return self._clock.monotonic_ns() / 1e9

    def _renew(self, generation: int) -> T:
        answer: list[T] = []
        try:
            answer.append(self._ask())
            return answer[0]
        finally:
            with self._lock:
                if generation == self._generation:
                    self._asked, self._renew_at = None, self._now_s() + self._fresh_s
                    if answer:
                        self._known, self._at = answer, self._now_s()
