"""Produces records to the active site's source topics, and waits for Kafka to acknowledge them.

Only the server's event loop uses this module. Delivery reports are polled every few milliseconds while a request is
waiting. After a timeout, it is unknown whether the records were stored. Sending them again is safe, because duplicate
events change nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from time import monotonic
from typing import NamedTuple

from litestar.concurrency import sync_to_thread

from finality.api.intake.request_to_records import Sent
from finality.core.errors import DependencyError, FinalityError, Rejected, Retry
from finality.core.job_key import partition_of
from finality.core.names import Names
from finality.kafka.client.appender import DEFAULT_MAX_BYTES, KafkaAppender, record_bytes
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import describe

__all__ = ["LIMIT_S", "Outbox"]

LIMIT_S = 8.0  # GitHub times out after ten seconds.
_LOOK_S = 0.005
_KNOWN_S = 60.0  # How long a partition count is cached. Partitions can be added.


class _Line:
    """The producer of one topic. `open` has the tickets that await a delivery report, and `errors` the failures."""

    def __init__(self, settings: KafkaSettings, topic: str, limit_s: float) -> None:
        self.appender = KafkaAppender(settings, topic, message_timeout_s=limit_s)
        self.open: set[int] = set()
        self.errors: dict[int, str] = {}

    def look(self) -> None:
        """Process the delivery reports. After a fatal error, replace the producer and fail its pending records."""
        for report in self.appender.poll():
            if report.error and report.ticket in self.open:
                self.errors[report.ticket] = report.error
            self.open.discard(report.ticket)
        if self.appender.events.fatal:
            self.errors |= dict.fromkeys(self.open, self.appender.events.fatal)
            self.open.clear()
            self.appender.reset()


class _Topic(NamedTuple):
    partitions: int
    asked_at: float


class Outbox:
    """Sends records to the active site.

    `sites` has each cluster's client settings. `leader` returns the active site, or "" while that is unknown.
    """

    def __init__(
        self, sites: Mapping[str, KafkaSettings], names: Names, leader: Callable[[], str], limit_s: float = LIMIT_S
    ) -> None:
        self._sites = sites
        self._names = names
        self._leader = leader
        self._limit_s = limit_s
        self._lines: dict[tuple[str, str], _Line] = {}
        self._topics: dict[tuple[str, str], _Topic] = {}

    async def send(self, source: str, records: Sequence[Sent]) -> None:
        """Send the records, and return when Kafka has acknowledged all. `source` follows `raw.` in the topic's name.

        Raises `Rejected` (TOO_LARGE) before any is sent, and `DependencyError` if one was not acknowledged in time.
        """
        for number, record in enumerate(records, 1):
            size = record_bytes(None, record.value, record.headers)
            if size > DEFAULT_MAX_BYTES:
                raise Rejected("TOO_LARGE", f"event {number} has {size} bytes, at most {DEFAULT_MAX_BYTES}")
        site = self._leader()
        if not site:
            raise Retry("the active site is not known yet; retry in a moment")
        place, topic = (site, source), self._names.raw(source)
        deadline = monotonic() + self._limit_s
        partitions = await self._partitions(place, topic)
        line = self._lines.get(place) or self._lines.setdefault(place, _Line(self._sites[site], topic, self._limit_s))
        tickets: set[int] = set()
        try:
            for record in records:
                target = partition_of(record.key, partitions)
                ticket = line.appender.append(target, None, record.value, record.headers)
                tickets.add(ticket)
                line.open.add(ticket)
            while tickets & line.open:
                if monotonic() > deadline:
                    raise DependencyError(
                        f"topic {topic} did not acknowledge the events within {self._limit_s:g} s; send them again"
                    )
                await asyncio.sleep(_LOOK_S)
                line.look()
            errors = sorted({line.errors[ticket] for ticket in tickets & line.errors.keys()})
            if errors:
                raise DependencyError(f"topic {topic} did not accept the events ({', '.join(errors)}); send them again")
        finally:
            line.open -= tickets
            for ticket in tickets:
                line.errors.pop(ticket, None)

    async def _partitions(self, place: tuple[str, str], topic: str) -> int:
        known = self._topics.get(place)
        if known is not None and monotonic() - known.asked_at < _KNOWN_S:
            return known.partitions
        try:
            _, count = await sync_to_thread(describe, self._sites[place[0]], topic, self._limit_s)
        except FinalityError as error:
            if known is None:
                raise DependencyError(f"{error}; run 'finality setup apply' to create the source topics") from None
            count = known.partitions
        self._topics[place] = _Topic(count, monotonic())
        return count
