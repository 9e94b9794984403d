"""Detects that events are waiting for results, as they do while Redis or a majority of the voters is down."""

from __future__ import annotations

from finality.clock import NS_PER_MS, NS_PER_S, SystemClock
from finality.core.notes import Notes
from finality.features.self_monitoring.monitor_liveness import PRESENCES

__all__ = ["SiteStall"]

_CHECK_NS = NS_PER_S
_DETECTION_S = 30.0  # A leader reports a stall after about 10 seconds, and a monitor reads that within 20 more.


class SiteStall:
    """Tracks how long the monitors have reported a stalled site.

    One thread calls `watch`, and any thread may call `age_s`.
    """

    def __init__(self) -> None:
        self._clock = SystemClock()
        self._check_at_ns = 0
        self._since_ns: int | None = None

    def watch(self, notes: Notes, site: str) -> None:
        """Check whether a live monitor of the active site reports `STALLED`, and record since when.

        Checks at most once a second.
        """
        elapsed_ns = self._clock.monotonic_ns()
        if elapsed_ns < self._check_at_ns:
            return
        self._check_at_ns = elapsed_ns + _CHECK_NS
        now_ns = self._clock.wall_ns()
        presences = PRESENCES.view(notes, now_ns).items()
        monitors = [row for _, row in presences if row.site == site and row.is_alive(now_ns // NS_PER_MS)]
        if not any(finding.name == "STALLED" for row in monitors for finding in row.findings):
            self._since_ns = None
        elif self._since_ns is None:
            self._since_ns = elapsed_ns

    def age_s(self) -> float:
        """Return for about how long results have been missing, or 0."""
        since_ns = self._since_ns
        return 0.0 if since_ns is None else _DETECTION_S + (self._clock.monotonic_ns() - since_ns) / NS_PER_S
