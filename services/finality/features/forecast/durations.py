"""Estimates how long a run will take, from the durations of earlier runs and its elapsed time.

Only the earlier runs that lasted longer than the elapsed time are relevant. One synthetic run is added to them, whose
chance of lasting until t is elapsed / t. It keeps the estimate defined when a run outlasts all others.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable
from math import inf

__all__ = ["HISTORY", "LEAST", "Durations"]

HISTORY = 50  # the latest runs that count
LEAST = 5  # With fewer runs, a job is at risk once `_NAIVE` of its time has passed.
_NAIVE = 0.8


class Durations:
    """Predicts a run's duration from earlier durations, in any one unit.

    `inf` means a run that expired without ending.
    """

    def __init__(self, earlier: Iterable[float]) -> None:
        self._sorted = sorted(earlier)

    def __len__(self) -> int:
        return len(self._sorted)

    def chance_over(self, elapsed: float, limit: float) -> float:
        """The probability that a run that has lasted `elapsed` lasts longer than `limit`."""
        if limit <= elapsed:
            return 1.0
        longer, too_long = (len(self._sorted) - bisect_right(self._sorted, time) for time in (elapsed, limit))
        return (too_long + elapsed / limit) / (longer + 1)

    def is_at_risk(self, elapsed: float, limit: float) -> bool:
        """Whether the run is more likely than not to exceed the limit."""
        if len(self._sorted) < LEAST:
            return elapsed >= _NAIVE * limit
        return self.chance_over(elapsed, limit) > 0.5

    def expected(self, elapsed: float) -> float | None:
        """Estimate the median total duration of a run that has lasted `elapsed`.

        Return None if the history is too short, or if most runs that lasted this long never ended.
        """
        if len(self._sorted) < LEAST:
            return None
        longer = self._sorted[bisect_right(self._sorted, elapsed) :]
        half, low = (len(longer) + 1) / 2, elapsed
        for passed, high in enumerate([*longer, inf]):
            # The probability that the synthetic run may add between `low` and `high`.
            room = half - (len(longer) - passed)
            if room >= 0 and elapsed <= room * high and low < inf:
                return max(low, elapsed / room) if room else low
            low = high
        return None
