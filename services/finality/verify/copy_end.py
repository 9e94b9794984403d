"""Explains why a replicated `input` or `log` partition ends early, from the records that it did not accept."""

from __future__ import annotations

from finality.core.records import COPY, Record, decode_copy


class CopyEnd:
    """Tracks a copy's unaccepted records to explain why it ends early. `twice` lists the duplicated positions."""

    def __init__(self) -> None:
        self.twice: list[int] = []
        self._damaged: set[int] = set()
        self._early: set[int] = set()

    def refused(self, record: Record, place: int) -> None:
        """Record an unaccepted record. `place` is the position of the last accepted one."""
        mark = decode_copy(dict(record.headers).get(COPY))
        if mark is None:
            return
        if mark.position <= place:
            self.twice.append(mark.position)
        elif mark.position == place + 1:
            self._damaged.add(mark.position)
        else:
            self._early.add(mark.position)

    def why(self, place: int) -> str:
        """Return why no record after `place` is accepted: FLIPPED, SWAPPED, LOST, or "" if there is no
        further record.
        """
        if place + 1 in self._damaged:
            return "FLIPPED"
        if place + 1 in self._early:
            return "SWAPPED"
        return "LOST" if self._early else ""
