"""Measures the replication lag of one topic in time, which shows how much a failover would lose now."""

from __future__ import annotations

from finality.core.interfaces import End

__all__ = ["Freshness"]


class Freshness:
    """Tracks `at`, the latest time (monotonic ns) up to which the target has everything that the source had.

    It is the copier's start time until the first measurement. Under steady load some records are always in flight, so
    the tracker samples one end offset and waits until the target has reached it.
    """

    __slots__ = ("_end", "_place", "at")

    def __init__(self, now: int) -> None:
        self.at = now
        self._end: End | None = None  # the sampled end offset of the source
        self._place = -1  # the position of the last record before that end, once it is read

    def look(self, end: End | None, position: int, read: int, held: int) -> None:
        """Advance `at` if the target has caught up with the sampled end offset of the source.

        `end` and `position` are the source reader's end offset and next offset. `read` and `held` count the records
        accepted at the source and confirmed at the target.
        """
        if self._end is None:
            self._end, self._place = end, -1
        if self._end is None:
            return
        if self._place < 0 and position >= self._end.offset:
            self._place = read
        if 0 <= self._place <= held:
            self.at = max(self.at, self._end.fetched_at)
            self._end = None
