"""Waiting for what must come, in tests: for a generous time, and not one that the machine slept through."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")
PATIENCE_S = 90.0
LOAD_PAUSE_S = 0.1  # Each step of a load causes some twenty Kafka requests, and 30 steps a second would take a core.


def until(
    condition: Callable[[], T],
    what: str | Callable[[], str],
    meanwhile: Callable[[], object] | None = None,
    patience_s: float = PATIENCE_S,
) -> T:
    """The first true value of `condition`. meanwhile: done between two questions. Fails when the time is over.

    A round counts for two seconds at most: while the whole machine stands still, nothing under test could go on either.
    """
    spent_s, asked_at = 0.0, time.monotonic()
    while True:
        began = time.monotonic()
        value = condition()
        if value:
            return value
        if spent_s >= patience_s:
            raise AssertionError(f"waited {patience_s:g} s for {what() if callable(what) else what}")
        if meanwhile is None:  # a costly question, such as a command, leaves the processor to what it waits for
            time.sleep(0.02 + min(2 * (time.monotonic() - began), 1.5))
        else:
            meanwhile()
            time.sleep(LOAD_PAUSE_S)
        now = time.monotonic()
        spent_s, asked_at = spent_s + min(now - asked_at, 2.0), now
