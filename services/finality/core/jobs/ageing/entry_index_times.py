"""The state item `t`, which relates entry indexes to log time.

A job's own timestamps can be missing or wrong, so its age is measured by the index of its outcome entry. A milestone
records that all entries up to an index existed at some log time. It is set just after log time has advanced, so that
jobs that finished while log time was paused do not appear older than they are.
"""

from __future__ import annotations

from bisect import bisect_left
from operator import itemgetter
from typing import Any

LEAP = 300_000_000_000  # how far an event's time may be ahead of log time and still be trusted, in ns
_MILESTONES = 720  # milestones per `memory` period, which is one an hour by default
_AT_ONCE = -(2**63)


class Timeline:
    """The milestones that map entry indexes to log time.

    `switch` is the index and log time at which an earlier fold version ended. In events mode, `lead` is the job and
    time of an event far ahead of log time that no other job has confirmed. `due` is the log time of the next milestone
    (derived).
    """

    __slots__ = ("_memory", "due", "lead", "milestones", "switch")

    def __init__(self, memory: int) -> None:
        self._memory = memory
        self.milestones: list[tuple[int, int]] = []
        self.switch: tuple[int, int] | None = None
        self.lead: tuple[str, int] | None = None
        self.due = _AT_ONCE

    def add(self, index: int, log_time: int) -> None:
        """Record that all entries up to `index` existed at `log_time`.

        Of the milestones older than the retention period, only the latest is kept.
        """
        milestones = self.milestones
        milestones.append((index, log_time))
        while len(milestones) > 1 and milestones[1][1] + self._memory < log_time:
            del milestones[0]
        self._plan()

    def time_of(self, index: int) -> int | None:
        """The time of the first milestone at or after an entry, or None if there is none yet."""
        place = bisect_left(self.milestones, index, key=itemgetter(0))
        return self.milestones[place][1] if place < len(self.milestones) else None

    def is_before_switch(self, index: int) -> bool:
        """Whether an earlier fold version wrote the entry with this index. No entry has the index 0."""
        return self.switch is not None and 0 < index <= self.switch[0]

    def row(self) -> list[Any] | None:
        """Serialise the timeline for its state item, or return None if it is empty."""
        row = [[[index, str(time)] for index, time in self.milestones], _pair(self.switch), _pair(self.lead)]
        return row if any(row) else None

    def restore(self, row: list[Any]) -> None:
        """Load the timeline from the row of its state item."""
        milestones, switch, lead = row
        self.milestones = [(index, int(time)) for index, time in milestones]
        self.switch = (switch[0], int(switch[1])) if switch else None
        self.lead = (lead[0], int(lead[1])) if lead else None
        self._plan()

    def _plan(self) -> None:
        self.due = self.milestones[-1][1] + max(self._memory // _MILESTONES, 1) if self.milestones else _AT_ONCE


def _pair(pair: tuple[object, int] | None) -> list[Any]:
    return [] if pair is None else [pair[0], str(pair[1])]
