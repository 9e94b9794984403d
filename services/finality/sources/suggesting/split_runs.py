"""Tells whether a finer ID splits the records of one run into several jobs."""

from __future__ import annotations

from collections import defaultdict

from finality.core.event import ENDED, Event, is_time

__all__ = ["SplitRuns"]


class SplitRuns:
    """Collects the events that a finer ID gives, each with the value of the ID that it would replace."""

    def __init__(self) -> None:
        self._ended: set[str] = set()
        self._endings: defaultdict[str, list[Event]] = defaultdict(list)
        self._open: list[tuple[str, Event, bool]] = []

    def take(self, group: str, event: Event, has_end_time: bool) -> None:
        """Record an event. `group` is the coarser ID, and `has_end_time` describes the event's record."""
        if event.phase in ENDED:
            self._ended.add(event.job)
            self._endings[group].append(event)
        else:
            self._open.append((group, event, has_end_time))

    def count(self) -> int:
        """Count the jobs that stay open although their run may have ended under another ID.

        A run that is really still open does not count.
        """
        split = {
            event.job
            for group, event, has_end_time in self._open
            if event.job not in self._ended
            and any(has_end_time or _may_end(ending, event) for ending in self._endings[group])
        }
        return len(split)


def _may_end(ending: Event, opened: Event) -> bool:
    """Whether the times allow an ending to belong to the run of an open event."""
    beginnings = ((ending.created, opened.created), (ending.start, opened.start))
    known = [one == other for one, other in beginnings if one and other]
    if known:
        return any(known)
    end = ending.end or ending.at
    return not (is_time(end) and is_time(opened.at)) or int(end) >= int(opened.at)
