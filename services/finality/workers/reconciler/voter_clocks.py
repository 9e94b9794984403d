"""Tracks which voters are alive by watching their clocks advance.

Each voter writes its wall clock into its row every second. A clock counts if it was seen to advance within the last
`WINDOW_NS` of the observer's monotonic time. The row of a dead process therefore never counts, whatever time it
contains, and the observer's own wall clock is irrelevant.

Only a forward step counts, because a Redis server that has lost its latest writes returns older rows with stale clocks.
A voter whose clock was really set back advances again with its next row.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from finality.core.quorum.votes import VoterState
from finality.workers.reconciler.reader_liveness import WINDOW_NS
from finality.workers.reconciler.tick_clock import TickClock

_BLIND_NS = 2 * WINDOW_NS
ReferenceClock = Callable[[], int | None]  # the time on another server in ns UTC, or None while it is unknown


class Clocks:
    """The clocks of one partition's voters. `checked` validates the time that a leader uses for its ticks."""

    __slots__ = ("_began_at", "_looked_at", "_read", "_seen", "checked")

    def __init__(self) -> None:
        self._read: dict[str, int] = {}  # voter -> the clock in its row at the last read
        self._seen: dict[str, tuple[int, int]] = {}  # voter -> clock, and when it was seen to move (monotonic ns)
        self._began_at: int | None = None
        self._looked_at = 0
        self.checked = TickClock()

    def look(self, rows: Mapping[str, VoterState], now: int) -> None:
        """Update the clocks from the voters' rows. `now` is in monotonic ns."""
        if self._began_at is None:
            self._began_at = now
        if now - self._looked_at > _BLIND_NS:
            self._read.clear()  # A row may have changed at any time since the last read, so its clock may be stale.
        self._looked_at = now
        for replica, row in rows.items():
            if row.clock_ns > self._read.get(replica, row.clock_ns):  # The first read cannot show an advance.
                self._seen[replica] = (row.clock_ns, now)
            self._read[replica] = row.clock_ns

    def moving(self, now: int) -> dict[str, int]:
        """Return the clock (ns UTC) of each live voter."""
        return {replica: clock for replica, (clock, at) in self._seen.items() if now - at <= WINDOW_NS}

    def not_stopped(self, now: int) -> set[str]:
        """Return the live voters. Right after the start, no clock has moved yet, so each row counts."""
        is_starting = self._began_at is not None and now - self._began_at <= WINDOW_NS
        return set(self._read if is_starting else self.moving(now))
