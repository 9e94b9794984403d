"""Runs work on background threads that never delay a script or keep its process alive."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

RETRY_S = 5.0
QUICK_RETRY_S = 0.25


class Background:
    """Runs a function on a daemon thread."""

    def __init__(self, work: Callable[[], object]) -> None:
        self._thread = threading.Thread(target=work, name="finality-report", daemon=True)
        self._thread.start()

    def wait(self, seconds: float | None = None) -> bool:
        """Wait for the function to return, and return whether it did."""
        self._thread.join(seconds)
        return not self._thread.is_alive()


def keep_trying(work: Callable[[], bool], stop: threading.Event) -> None:
    """Call `work` every few seconds until it succeeds or `stop` is set."""
    while not work() and not stop.wait(RETRY_S):
        pass


def retry_for(work: Callable[[], bool], duration_s: float) -> None:
    """Call `work` at short intervals until it succeeds or the time is over."""
    deadline = time.monotonic() + duration_s
    while time.monotonic() + QUICK_RETRY_S < deadline:
        time.sleep(QUICK_RETRY_S)
        if work():
            return
