"""Remembers when runs without a reported start time were first seen running.

The job index cannot tell that time from the time at which such a run was queued. The schedule's checkpoint therefore
keeps it, so that a later report of a long run does not fill another slot after a restart.
"""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256

from finality.clock import NS_PER_MS
from finality.features.schedules.timetable import Run

__all__ = ["ObservedStarts"]

_MAX_RUNS = 1_000
_MAX_AGE_MS = 30 * 86_400_000  # By default, the state machine closes a silent run after this time.


class ObservedStarts:
    """The start and the end (or 0) of each such run of one contract, in ms UTC, by a hash of its job key."""

    def __init__(self, stored: Mapping[str, tuple[int, int]]) -> None:
        self._runs = dict(stored)

    def track(self, run: Run) -> Run:
        """Record a run, and return it with its earlier start if one is known."""
        if run.slot or run.is_unscheduled or run.is_success:
            return run
        key = sha256(run.job.encode()).hexdigest()[:12]
        if run.has_start_time:
            self._runs.pop(key, None)
            return run
        if run.is_ending and key not in self._runs:
            return run
        reported = run.at // NS_PER_MS
        start = min(reported, self._runs.get(key, (reported, 0))[0])
        self._runs[key] = (start, run.end // NS_PER_MS)
        if len(self._runs) > _MAX_RUNS:
            ended = (other for other, (_, end) in self._runs.items() if end)
            del self._runs[next(ended, next(iter(self._runs)))]
        return run._replace(at=start * NS_PER_MS, is_ending=False, created=0) if start < reported else run

    def checkpoint(self, needed_from_ns: int) -> dict[str, tuple[int, int]]:
        """Forget the runs that ended too early to fill an undecided slot, and return the others."""
        cutoff = needed_from_ns // NS_PER_MS
        self._runs = {
            key: (start, end) for key, (start, end) in self._runs.items() if (end or start + _MAX_AGE_MS) >= cutoff
        }
        return dict(self._runs)
