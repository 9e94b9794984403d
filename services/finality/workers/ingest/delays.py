"""Marks endings that reached Kafka promptly but waited there for ingest.

Without the mark, such a run would look like imported history, which opens no alert and triggers no action.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from finality.core.errors import Rejected
from finality.core.event import DELAYED, ENDED, MAX_EVENT_BYTES, Event, check_event, encode_event

__all__ = ["Delays"]

_WAITED_MS = 600_000
_PROMPT_MS = 3_600_000


class Delays:
    """now_ns: the wall clock. is_enabled: whether the site's fold version knows the mark."""

    def __init__(self, now_ns: Callable[[], int], is_enabled: Callable[[], bool]) -> None:
        self._now_ns = now_ns
        self._is_enabled = is_enabled

    def has_waited(self, stored: int) -> bool:
        """Whether the events of a record need `marked`. stored: when Kafka received it, in ms."""
        return 0 < stored < self.waited_before() and self._is_enabled()

    def waited_before(self) -> int:
        """A record that Kafka received before this time has waited, in ms."""
        return self._now_ns() // 10**6 - _WAITED_MS

    def marked(self, event: Event, encoded: bytes, stored: int) -> tuple[Event, bytes]:
        """The event and its value in the input, unchanged if it was already old or has no room for the label."""
        ended = event.end or event.at
        if event.phase not in ENDED or not ended or stored - int(ended) // 10**6 > _PROMPT_MS:
            return event, encoded
        labelled = replace(event, labels={**event.labels, DELAYED: "true"})
        try:
            check_event(labelled)
        except Rejected:
            return event, encoded
        value = encode_event(labelled)
        return (labelled, value) if len(value) <= MAX_EVENT_BYTES else (event, encoded)
