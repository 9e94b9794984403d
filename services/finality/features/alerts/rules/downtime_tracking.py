"""Distinguishes imported history from events that were delayed because Finality was down.

The active validator writes a heartbeat to the notes topic while it can read the log. A gap between two heartbeats is an
outage, and time that a run spent waiting for the end of an outage does not count towards its age.
"""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from finality.core.note_collections import Collection
from finality.core.notes import Notes

_ID = "validator"
_EVERY_MS = 300_000
_KEPT = 20
_SETTLED_MS = 30_000  # A validator that stops sooner after its start may not have caught up.


class _Heartbeat(msgspec.Struct, frozen=True):
    """The latest heartbeat (`at`), and the start and end of the latest outages (`gaps`), all in ms UTC.

    `stopped` is when a validator that had caught up last shut down, or 0.
    """

    at: int
    gaps: tuple[tuple[int, int], ...] = ()
    stopped: int = 0


_HEARTBEATS = Collection("alert-heartbeat", _Heartbeat, key=_ID, about="The validator's heartbeat and latest outages")


def last_shutdown_ms(notes: Notes, now_ns: int) -> int:
    """Return when a validator that had caught up last shut down, or 0."""
    return (_HEARTBEATS.get(notes, _ID, now_ns) or _Heartbeat(0)).stopped


class Outages:
    """Tracks Finality's outages. Call `beat` before `age_ms`, and only while the certified log can be read."""

    def __init__(self, notes: Notes) -> None:
        self._notes = notes
        self._last = _Heartbeat(0)
        self._began_ms = 0

    def beat(self, now_ms: int) -> None:
        """Record that Finality is up."""
        if now_ms - self._last.at < _EVERY_MS:
            return
        self._began_ms = self._began_ms or now_ms
        before = _HEARTBEATS.get(self._notes, _ID, now_ms * 10**6) or _Heartbeat(now_ms)
        gap = [(before.at, now_ms)] if now_ms - before.at > 2 * _EVERY_MS else []
        self._last = _Heartbeat(now_ms, (*before.gaps, *gap)[-_KEPT:], before.stopped)
        _HEARTBEATS.put(self._notes, _ID, self._last, now_ms * 10**6)

    def stop(self, now_ms: int) -> None:
        """Record that the validator shuts down."""
        known = _HEARTBEATS.get(self._notes, _ID, now_ms * 10**6)
        if known is not None and 0 < self._began_ms <= now_ms - _SETTLED_MS:
            _HEARTBEATS.put(self._notes, _ID, replace(known, stopped=now_ms), now_ms * 10**6)

    def age_ms(self, ended: int, arrived: int) -> int:
        """How long Finality was up between the end of a run and its arrival."""
        return arrived - ended - sum(max(0, min(end, arrived) - max(start, ended)) for start, end in self._last.gaps)
