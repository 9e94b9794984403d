"""Runs a service's loop as a long-running process, with signal handling and retries.

SIGTERM and SIGINT only set a flag, because an exception inside a client's poll would drop fetched records. The loop
ends after the current step.
"""

from __future__ import annotations

import gc
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from types import FrameType
from typing import Any, Protocol, TypeVar

from finality.clock import SystemClock
from finality.core.errors import DependencyError, Disposition, FinalityError
from finality.core.metrics import MetricSample
from finality.kafka.client.switch_interval import SWITCH_INTERVAL
from finality.runtime.free_memory import FREED_MEMORY
from finality.runtime.service_log import ServiceLog, plain_lines
from finality.runtime.telemetry.health import Pulse

__all__ = [
    "CombinedLoop",
    "Loop",
    "Stop",
    "SystemClock",
    "drain",
    "metrics_of",
    "patiently",
    "run_loop",
    "run_steps",
    "spare_collector",
]

T = TypeVar("T")

_REST_S = 0.001  # the sleep after an idle step, so that a loop with full windows lets its sinks' threads run
_BACKOFF_S = (0.1, 0.2, 0.5, 1.0, 2.0, 5.0)
_QUIET_PERIOD_S = 15.0  # Ingest reports unresponsive brokers every ten seconds.


Said = ServiceLog | Callable[[str], None]  # Earlier releases accepted a function that prints lines.


def _log_of(log: Said) -> ServiceLog:
    return log if isinstance(log, ServiceLog) else ServiceLog(plain_lines(log))


class Loop(Protocol):
    """The interface of every service's loop."""

    def step(self) -> int:
        """Run one iteration, and return the number of records read."""

    def metrics(self) -> list[MetricSample]:
        """Return the service's metrics. Another thread calls this."""

    def close(self) -> None:
        """Release the loop's resources."""


def metrics_of(loop: Loop) -> list[MetricSample]:
    """Return a loop's metrics. A loop that was written for an earlier release calls that method `figures`."""
    old_loop: Any = loop
    return loop.metrics() if hasattr(loop, "metrics") else old_loop.figures()


def drain(loop: Loop) -> None:
    """After a request to stop, let a loop that has a `drain` method save its position. This takes a bounded time."""
    with suppress(DependencyError):  # The next start then continues from what was saved before.
        getattr(loop, "drain", lambda: None)()


class CombinedLoop:
    """Runs several loops in one thread by stepping each in turn."""

    def __init__(self, *loops: Loop) -> None:
        self.loops = loops

    def step(self) -> int:
        """Step each loop, and return the total number of records read."""
        return sum([loop.step() for loop in self.loops])

    def metrics(self) -> list[MetricSample]:
        """Return the metrics of all loops."""
        return [sample for loop in self.loops for sample in metrics_of(loop)]

    def drain(self) -> None:
        """Drain each loop."""
        for loop in self.loops:
            drain(loop)

    def close(self) -> None:
        """Close each loop."""
        for loop in self.loops:
            loop.close()


class Stop:
    """A request to stop. It is a plain flag, so a signal handler may set it."""

    def __init__(self) -> None:
        self.asked = False

    def ask(self, number: int = 0, frame: FrameType | None = None) -> None:
        """Request the stop."""
        self.asked = True

    def back_off(self, failures: int) -> None:
        """Sleep before a retry, longer after more failures, but not beyond a request to stop."""
        until = time.monotonic() + _BACKOFF_S[min(failures, len(_BACKOFF_S) - 1)]
        while not self.asked and time.monotonic() < until:
            time.sleep(_BACKOFF_S[0])


def patiently(
    build: Callable[[], T], log: Said, limit_s: float = 120.0, pulse: Pulse | None = None, stop: Stop | None = None
) -> T:
    """Call `build`, and retry while a dependency is unavailable, because services and brokers start in any order.

    Raises the last error after `limit_s` or when `stop` is requested, and a non-retriable error immediately.
    """
    deadline = time.monotonic() + limit_s
    log = _log_of(log)
    pulse = pulse or Pulse()
    stop = stop or Stop()
    failures = 0
    while True:
        try:
            made = build()
            log.ends("waiting")
            return made
        except FinalityError as error:
            if error.disposition is not Disposition.RETRY or time.monotonic() > deadline:
                raise
            log.begins("waiting", f"waiting: {error}")
            log.look()
            pulse.wait(str(error))
            stop.back_off(failures)
            if stop.asked:
                raise
            failures += 1


def spare_collector() -> None:
    """Freeze the existing objects and make garbage collection rare, because the loops create no reference cycles.

    The threshold is above the number of objects in full record windows. With a lower one, every full window is scanned
    in vain, which took 18% of the copier's time.
    """
    gc.freeze()
    gc.set_threshold(500_000, 50, 100)


def run_loop(step: Callable[[], int], close: Callable[[], None], log: Said, pulse: Pulse | None = None) -> None:
    """Run `step` until SIGTERM or SIGINT, and then call `close`.

    An unavailable dependency is retried with backoff. Any other error ends the process.
    """
    stop = Stop()
    signal.signal(signal.SIGTERM, stop.ask)
    signal.signal(signal.SIGINT, stop.ask)
    try:
        run_steps(step, _log_of(log), pulse or Pulse(), stop)
    finally:
        close()


def run_steps(step: Callable[[], int], log: ServiceLog, pulse: Pulse, stop: Stop) -> None:
    """Run `step` until a stop is requested. Retry with backoff while a dependency is unavailable."""
    failures = 0
    spare_collector()
    SWITCH_INTERVAL.shorten()
    while not stop.asked:
        try:
            began = time.monotonic()
            if not step() and time.monotonic() - began < _REST_S:
                time.sleep(_REST_S)
            failures = 0
            log.look()
            pulse.beat()
            FREED_MEMORY.release()
        except FinalityError as error:
            if error.disposition is not Disposition.RETRY:
                raise
            log.begins("waiting", f"waiting: {error}", quiet_period_s=_QUIET_PERIOD_S)
            log.look()
            pulse.wait(str(error))
            stop.back_off(failures)
            failures += 1
