"""Collects the events of one run, and assigns them to its attempts."""

from __future__ import annotations

from collections import defaultdict

from finality.core.event import ENDED, Event, encode_event
from finality.core.jobs.job import NO_TIME, OrderKey, order_key
from finality.index.timeline.adapter.version_4.attempt_metrics import is_attempt_metric

_MAX_BYTES = 256_000  # for a run's endings, and again for its other events


class Reports:
    """The events that a run's source has sent. `is_complete` is false if some were dropped to limit memory.

    `corrections` counts the validator's own events, which are not kept.
    """

    def __init__(self) -> None:
        self.events: list[Event] = []
        self.is_complete = True
        self.corrections = 0
        self._sizes = {True: 0, False: 0}

    def add(self, event: Event) -> None:
        """Add the next event of the input log."""
        if any(map(is_attempt_metric, event.metrics)):
            self.corrections += 1
            return
        is_ending = event.phase in ENDED
        self._sizes[is_ending] += len(encode_event(event))
        if self._sizes[is_ending] <= _MAX_BYTES:
            self.events.append(event)
        else:
            self.is_complete = False

    def by_attempt(self, attempts: int) -> dict[int, list[Event]]:
        """Group the events of a run that has had this many attempts.

        An event without a number belongs to the attempt that had started by its time, or to the last one.
        """
        starts = self.starts(attempts)
        found = defaultdict[int, list[Event]](list)
        for event in self.events:
            found[event.attempt or _attempt_at(event, starts, attempts)].append(event)
        return found

    def starts(self, attempts: int) -> dict[int, int]:
        """Return the earliest known time of each attempt, in ns."""
        numbered = [event for event in self.events if event.attempt]
        if not numbered:
            latest_first = sorted({int(event.start) for event in self.events if event.start}, reverse=True)
            return dict(zip(range(attempts, 0, -1), latest_first, strict=False))
        starts: dict[int, int] = {}
        for event in numbered:
            for time in map(int, filter(None, (event.start, event.at, event.end))):
                starts[event.attempt] = min(time, starts.get(event.attempt, time))
        return starts


def time_of(event: Event) -> int:
    """Return an event's time in ns, or `NO_TIME`."""
    return int(event.at) if event.at else NO_TIME


def order_of(event: Event) -> OrderKey:
    """Return the key by which the state machine orders an event among those of its job."""
    return order_key(event, time_of(event))


def _attempt_at(event: Event, starts: dict[int, int], attempts: int) -> int:
    reported = event.start or event.end or event.at
    if not reported:
        return attempts
    time = int(reported)
    if event.phase in ENDED and event.phase != "CANCELLED" and not event.start:
        time -= 1  # A retry can start in the instant in which the attempt before it ends.
    return max((attempt for attempt, start in starts.items() if start <= time), default=1)
