"""Which source offsets ingest may store: those of events that lie before any takeover.

An event that was acknowledged may still lie behind an epoch command in its input partition, where it counts for
nothing. Ingest cannot see that, but it can see the control topic, into which every such command goes first. So offsets
are stored when that topic was read to an end that was asked for after the last acknowledgement, and still names this
site. What is not stored is read again, by whoever follows, and repeats are dropped.

Two sets take turns, one that waits for such an end and one that gathers, so that a busy ingest stores all the time.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from finality.core.interfaces import RecordReader, SourcePartition

__all__ = ["Commits"]

_Offsets = dict[SourcePartition, int]


class Commits:
    """Next offsets to read, by source partition. control: reader of the control topic; None: no other site can lead."""

    def __init__(self, control: RecordReader | None) -> None:
        self._control = control
        self._gathering: _Offsets = {}
        self._waiting: _Offsets = {}
        self._refused: _Offsets = {}
        self._since = self._acknowledged_at = 0

    def add(self, offsets: Mapping[SourcePartition, int], now: int) -> None:
        """Everything below these was acknowledged by now (monotonic ns)."""
        self._gathering.update(offsets)
        self._acknowledged_at = now

    def put_back(self, offsets: Iterable[tuple[SourcePartition, int]]) -> None:
        """Offer these again, because the group has refused them.

        The lag watch reads the committed offsets. In a partition that gets no further record, it would otherwise hold
        log time for ever.
        """
        self._refused.update(offsets)

    def drop(self, place: SourcePartition) -> None:
        """Another process reads this partition."""
        self._gathering.pop(place, None)
        self._waiting.pop(place, None)
        self._refused.pop(place, None)

    @property
    def is_empty(self) -> bool:
        """Whether all offsets have been stored."""
        return not (self._gathering or self._waiting or self._refused)

    def take(self) -> list[tuple[SourcePartition, int]]:
        """What may be stored now."""
        ready: _Offsets = {}
        if self._waiting and self._has_looked_since(self._since):
            ready, self._waiting = self._waiting, {}
        if not self._waiting and self._gathering:
            self._waiting, self._gathering, self._since = self._gathering, {}, self._acknowledged_at
            if self._control is None:
                ready, self._waiting = self._waiting, {}
        if self._waiting and self._control is not None:
            self._control.hurry()
        ready, self._refused = self._refused | ready, {}
        return sorted(ready.items())

    def _has_looked_since(self, since: int) -> bool:
        assert self._control is not None
        end = self._control.end(0)
        return end is not None and end.fetched_at > since and self._control.position(0) >= end.offset
