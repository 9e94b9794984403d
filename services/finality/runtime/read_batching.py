"""Delays reads under steady traffic to form larger batches, because each batch has a fixed cost in requests."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any, cast

BEAT_S = 0.5  # Ingest and the job index each add at most this much to the time until a result is shown.
OUTPUT_BEAT_S = 1.0
_AT_ONCE = 16  # batches that are handed out without a pause after a quiet time


def gathering[Reader](
    reader: Reader,
    interval_s: float,
    now: Callable[[], float] = time.monotonic,
    sleep: Callable[[float], None] = time.sleep,
) -> Reader:
    """Wrap a reader so that it returns at most one partly filled batch for each interval, on average.

    Neither occasional records nor a backlog are delayed. No poll takes longer than its timeout. The records wait inside
    the reader, so its positions and its lag stay true.
    """
    return cast(Reader, _Gathering(reader, interval_s, now, sleep))


class _Gathering:
    def __init__(
        self, reader: Any, interval_s: float, now: Callable[[], float], sleep: Callable[[float], None]
    ) -> None:
        self._reader = reader
        self._interval_s = interval_s
        self._now = now
        self._sleep = sleep
        self._due = float("-inf")

    def __getattr__(self, name: str) -> Any:
        return getattr(self._reader, name)

    def hurry(self) -> None:
        """Treat the next batches as those after a quiet time."""
        self._due = float("-inf")
        self._reader.hurry()

    def poll(self, limit: int, timeout_s: float) -> list[Any]:
        pause_s = max(0.0, self._due - self._now())
        if pause_s:
            self._sleep(min(pause_s, timeout_s))
            if pause_s > timeout_s:
                return []
        records: list[Any] = self._reader.poll(limit, timeout_s - pause_s)
        if 0 < len(records) < limit:
            self._due = max(self._due, self._now() - (_AT_ONCE - 1) * self._interval_s) + self._interval_s
        return records
