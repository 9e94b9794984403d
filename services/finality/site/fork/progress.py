"""Reports the progress of a fork report, which takes dozens of Kafka requests for each partition."""

from __future__ import annotations

from collections.abc import Callable
from time import monotonic

from finality.core.plurals import counted

__all__ = ["ProgressLines"]

_INTERVAL_S = 5.0


class ProgressLines:
    """Writes at most one line every five seconds, so a quick comparison writes none."""

    def __init__(self, write: Callable[[str], None], clock: Callable[[], float] = monotonic) -> None:
        self._write = write
        self._clock = clock
        self._written_at = clock()

    def __call__(self, done: int, total: int) -> None:
        if (now := self._clock()) - self._written_at >= _INTERVAL_S:
            self._written_at = now
            self._write(f"comparing the logs of both sites: {done} of {counted(total, 'partition')}")
