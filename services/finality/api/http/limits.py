"""Defines the API's limits for each caller and for all callers. A request beyond a limit is rejected at once.

| limit | value | response |
| --- | --- | --- |
| request rate of one caller | 500 a second, with bursts of 1,000 | 429 with `Retry-After` |
| request body | 1 MB; 8 MB for the events of a dry run | 413 |
| duration of an index query | 5 s | 503 |
| jobs per page; series per page | 1,000; 200 | 400 |
| listed jobs of a dry run, listed dead letters | 1,000 | the rest is counted, or left out |
| concurrent exports; duration of one | 4; 10 minutes | 429; the export is aborted |
| jobs that a search counts; time to count them | 10,000; 2 s | the total is a lower bound; it is omitted |
| missed runs whose `details` a search reads | 5,000 | only the newest are searched |
| runs in a cause analysis; time to read them | 100,000; 20 s | only the newest are used; 503 |
| concurrent operations; those of one tenant; body of one | 32; 8; 16 MB | 429; 429; 413 |
| concurrent operations that load all jobs or dead letters | 2 | 429 |
| concurrent streams | 1,000 | 503 |
| concurrent verifications of a partition; duration of one | 1; 10 minutes | 429; 503 |
"""

from __future__ import annotations

import time
from collections import OrderedDict
from collections.abc import Callable

BODY = 1_000_000
CAUSES_RUNS = 100_000
CAUSES_S = 20.0
EVENTS_BODY = 8_000_000
EXPORTS = 4
EXPORT_S = 600.0
HEAVY_OPERATIONS = 2
LETTERS = 1_000
OPERATIONS = 32
OPERATIONS_OF_CALLER = 8
OPERATION_BODY = 16_000_000
PAGE = 50
MAX_PAGE_SIZE = 1_000
REHEARSED = 1_000
MAX_SERIES_PAGE = 200
SEARCHED_DETAILS = 5_000
STREAMS = 1_000
TOTAL = 10_000
TOTAL_S = 2.0
VERIFY_S = 600.0
_EACH_SECOND = 500.0
_AT_ONCE = 1_000.0
_REMEMBERED = 10_000  # The maximum number of tracked callers.


class Rate:
    """A token bucket for each caller. Only the server's event loop may use it."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._left: OrderedDict[str, tuple[float, float]] = OrderedDict()

    def takes(self, principal: str) -> bool:
        """Count a request, and return False if it exceeds the rate limit."""
        now = self._clock()
        left, at = self._left.pop(principal, (_AT_ONCE, now))
        left = min(_AT_ONCE, left + (now - at) * _EACH_SECOND)
        self._left[principal] = (left - 1 if left >= 1 else left, now)
        if len(self._left) > _REMEMBERED:
            self._left.popitem(last=False)
        return left >= 1
