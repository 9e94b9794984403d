"""Polls for a condition, with a generous timeout that excludes the time for which the machine was suspended."""

from __future__ import annotations

import time
from collections.abc import Callable

TIMEOUT_S = 90.0
LOAD_PAUSE_S = 0.1  # Each step of a load causes some twenty Kafka requests, and 30 steps a second would take a core.


def until[T](
    condition: Callable[[], T],
    what: str | Callable[[], str],
    meanwhile: Callable[[], object] | None = None,
    timeout_s: float = TIMEOUT_S,
) -> T:
    """Return the first truthy value of `condition`, or fail at the timeout. meanwhile: called between two polls.

    Each poll counts as at most two seconds, because the code under test makes no progress while the machine is
    suspended.
    """
    spent_s = 0.0
    checked_at = time.monotonic()
    while True:
        started = time.monotonic()
        value = condition()
        if value:
            return value
        if spent_s >= timeout_s:
            raise AssertionError(f"waited {timeout_s:g} s for {what() if callable(what) else what}")
        if meanwhile is None:  # Sleep longer after an expensive poll, to leave CPU time for the code under test.
            time.sleep(0.02 + min(2 * (time.monotonic() - started), 1.5))
        else:
            meanwhile()
            time.sleep(LOAD_PAUSE_S)
        now = time.monotonic()
        spent_s = spent_s + min(now - checked_at, 2.0)
        checked_at = now
