"""Measures how long the due work of each stage in this process has not moved. `host/stalls.py` acts on the result."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from typing import NamedTuple
from weakref import WeakSet

from finality.core.alerts import COMPONENT_STALLED
from finality.core.progress import Work
from finality.runtime.failure_alerts import FAILURES

__all__ = ["STAGES", "Stage", "Waiting"]

_LONGEST_GAP_S = 30.0  # One gap between two samples counts for no more, because the process may have been frozen.
_SAMPLE_S = 2.0  # longer than any pause between two polls of a reader that is in use


class Waiting(NamedTuple):
    """Work that has been at the same position for `seconds`."""

    seconds: float
    work: Work


class Stage:
    """The progress of one component or of the job index. The stage's thread writes it, and the watchdog reads it.

    `rebuild` asks the stage to close its clients and start again from its saved position. `origin` is another site
    that the stage reads from. With `origin_may_be_lost`, nothing is due while that site is unreachable. `turn` is a
    voter's place in the list of voters.
    """

    def __init__(
        self,
        name: str,
        rebuild: Callable[[], None],
        *,
        origin: str = "",
        origin_may_be_lost: bool = False,
        turn: int = 0,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.name = name
        self.origin = origin
        self.origin_may_be_lost = origin_may_be_lost
        self.turn = turn
        self.rebuild = rebuild
        self.waiting: dict[str, Waiting] = {}
        self.running_s = 0.0  # the sampled time since the last rebuild
        self.stuck_s = 0.0  # how long the current step has shown no progress
        self.rebuilds = 0  # since the stage last worked
        self._clock = clock
        self._sampled_at = clock() - _SAMPLE_S

    def open(self) -> None:
        """Let the watchdog watch this stage."""
        STAGES.add(self)

    def close(self) -> None:
        """Stop watching this stage, and end its alert."""
        STAGES.discard(self)
        FAILURES.resolve(COMPONENT_STALLED, self.name)

    def sample(self, work: Callable[[], Iterable[Work]]) -> None:
        """Compare the stage's work with the previous sample, unless that one is very recent."""
        now = self._clock()
        if now - self._sampled_at < _SAMPLE_S:
            return
        elapsed_s = min(now - self._sampled_at, _LONGEST_GAP_S)
        self._sampled_at = now
        waiting = {}
        for row in work():
            before = self.waiting.get(row.what)
            if before is not None and before.work.position == row.position:
                waiting[row.what] = Waiting(before.seconds + elapsed_s, row)
            else:
                waiting[row.what] = Waiting(0.0, row)
        self.running_s += elapsed_s if self.waiting or not waiting else 0.0  # The time before was spent loading.
        self.waiting = waiting

    def count_rebuild(self) -> None:
        """Record that the stage starts again, so that its work gets the whole time limit once more."""
        self.rebuilds += 1
        self.waiting = {}
        self.running_s = 0.0


STAGES: WeakSet[Stage] = WeakSet()
