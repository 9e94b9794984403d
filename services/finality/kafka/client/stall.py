"""Notices a consumer that has stopped fetching although the brokers have records for it.

After a broker outage, librdkafka can leave a partition waiting without ever reporting an error.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from finality.core.interfaces import End

__all__ = ["StallCheck"]

_FIRST_PATIENCE_NS = 20 * 10**9
_LONGEST_PATIENCE_NS = 640 * 10**9


class StallCheck:
    """Detects a stalled consumer.

    The timeout doubles with each stall at one position, so that a slow fetch can finish.
    """

    def __init__(self) -> None:
        self._waiting: dict[int, tuple[int, int, int]] = {}  # by partition: the position, since when, and the timeout

    def is_stalled(self, positions: Mapping[int, int], ends: Mapping[int, End], skipped: Callable[[int], int]) -> bool:
        """Whether the consumer is stalled. Call this when it has returned all of its buffered records.

        Time is measured between the brokers' responses, so an outage alone is not a stall. `skipped` returns the offset
        up to which the consumer has passed transaction markers and aborted records in a partition.
        """
        is_stalled = False
        for partition, end in ends.items():
            position = positions[partition]
            waiting = self._waiting.get(partition)
            if end.offset <= position:
                self._waiting.pop(partition, None)
            elif waiting is None or waiting[0] != position:
                self._waiting[partition] = (position, end.fetched_at, _FIRST_PATIENCE_NS)
            elif end.fetched_at - waiting[1] >= waiting[2]:
                patience = waiting[2]
                if skipped(partition) < end.offset:
                    patience = min(2 * patience, _LONGEST_PATIENCE_NS)
                    is_stalled = True
                self._waiting[partition] = (position, end.fetched_at, patience)
        return is_stalled
