"""The clocks of the voters, as one replica sees them move.

Each voter writes its clock into its row every second. A clock counts while it was *seen to move* within the last
`WINDOW_NS` by the watcher's own monotonic time: so neither a row that a dead process left behind counts, whatever time
stands in it, nor does it matter what the watcher's own wall clock says.

Only a step forwards is movement. A Redis server that has lost its latest writes shows older rows, whose clocks are
wrong. A voter whose clock was really set back moves forwards again with its next row.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from finality.core.quorum.votes import VoterState
from finality.workers.reconciler.liveness import WINDOW_NS
from finality.workers.reconciler.tick_clock import TickClock

__all__ = ["Clocks", "ReferenceClock"]

_BLIND_NS = 2 * WINDOW_NS
ReferenceClock = Callable[[], int | None]  # the time on another server in ns UTC, or None while it is unknown


class Clocks:
    """Clocks of one partition's voters. checked: what a leader makes of them for its ticks."""

    __slots__ = ("_looked_at", "_read", "_seen", "checked")

    def __init__(self) -> None:
        self._read: dict[str, int] = {}  # voter -> the clock in its row at the last look
        self._seen: dict[str, tuple[int, int]] = {}  # voter -> clock, and when it was seen to move (monotonic ns)
        self._looked_at = 0
        self.checked = TickClock()

    def look(self, rows: Mapping[str, VoterState], now: int) -> None:
        """Take note of the rows; `now`: monotonic ns."""
        if now - self._looked_at > _BLIND_NS:
            self._read.clear()  # a row may have changed at any time since, so its clock may be that old
        self._looked_at = now
        for replica, row in rows.items():
            if row.clock_ns > self._read.get(replica, row.clock_ns):  # the first sight shows no movement
                self._seen[replica] = (row.clock_ns, now)
            self._read[replica] = row.clock_ns

    def moving(self, now: int) -> dict[str, int]:
        """Voter to clock (ns UTC), of those that are alive."""
        return {replica: clock for replica, (clock, at) in self._seen.items() if now - at <= WINDOW_NS}
