"""Whether a service lives and whether it works: written by its loop, read by whoever asks.

*Alive* is a process whose loop moves, or waits for a dependency: a restart would not help it. *Ready* is one that does
its work now. A loop that hangs is not alive; nothing else makes a supervisor restart it. Before the first step there is
no loop: who loads millions of open jobs takes minutes, and would begin anew each time.
"""

from __future__ import annotations

import time
from collections.abc import Callable

__all__ = ["HANGS_S", "Pulse"]

HANGS_S = 60.0  # the longest step on purpose is a flush or a request that runs into its time-out


class Pulse:
    """See the module's head. hindrance: what keeps the service from its work, "" while nothing does.

    judge: asked after that, when the service runs: what its own state lacks, such as a replica that catches up.
    """

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._at = clock()
        self._moves = False
        self.hindrance = "the service is starting"
        self.judge: Callable[[], str] = lambda: ""

    def beat(self) -> None:
        """A step has ended well."""
        self._at = self._clock()
        self._moves = True
        self.hindrance = ""

    def wait(self, why: str) -> None:
        """The service goes on trying. why: one line."""
        self._at = self._clock()
        self.hindrance = why

    def touch(self) -> None:
        """A long step is making progress."""
        self._at = self._clock()

    def restart(self) -> None:
        """The service was closed and will be built again, which may take any time."""
        self._moves = False
        self.judge = lambda: ""
        self.wait("the service is restarting")

    @property
    def has_stepped(self) -> bool:
        """Whether a step has ended well since the service was built."""
        return self._moves

    @property
    def age_s(self) -> float:
        """Since the last sign of the loop."""
        return self._clock() - self._at

    def lacks_life(self) -> str:
        """Why the process should be restarted, "" when it should not."""
        return (
            f"the main loop has made no progress for {self.age_s:.0f} s" if self._moves and self.age_s > HANGS_S else ""
        )

    def lacks_readiness(self) -> str:
        """Why the service does not do its work now, "" when it does."""
        return self.lacks_life() or self.hindrance or self.judge()
