"""Produces records to the active site's source topics, and waits for Kafka to acknowledge them.

Only the server's event loop sends. Delivery reports are polled every few milliseconds while a request is
waiting. After a timeout, it is unknown whether the records were stored. Sending them again is safe, because duplicate
events change nothing.

A producer keeps a topic's partition count, and an error such as a denied permission, for five minutes. It is therefore
replaced when the count has changed, and after it has failed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from math import inf
from time import monotonic

from litestar.concurrency import sync_to_thread

from finality.api.intake.own_faults import own_faults
from finality.api.intake.request_to_records import Sent
from finality.core.errors import DependencyError, FinalityError, Rejected, Retry
from finality.core.job_key import partition_of
from finality.core.names import Names
from finality.core.progress import Work
from finality.kafka.client.appender import DEFAULT_MAX_BYTES, KafkaAppender, record_bytes
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.errors import explained
from finality.kafka.client.read_to_end import describe

LIMIT_S = 8.0  # GitHub times out after ten seconds.
_LOOK_S = 0.005
_KNOWN_S = 60.0  # How long a partition count is cached. Partitions can be added.
_REFUSING_S = 15.0  # This is long enough for the missing heartbeats to count as a gap.
_DUE_S = 120.0  # After this long without another attempt, a topic's refused reports no longer count as due.


class _Line:
    """The producer of one topic. `open` has the tickets that await a delivery report, and `errors` the failures."""

    def __init__(self, settings: KafkaSettings, topic: str, partitions: int, limit_s: float) -> None:
        self.appender = KafkaAppender(settings, topic, message_timeout_s=limit_s)
        self.partitions = partitions
        self.check_at = monotonic() + _KNOWN_S
        self.has_failed = False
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


class Outbox:
    """Sends records to the site that stores reports.

    `sites` has each cluster's client settings. `leader` returns that site, or "" while it is unknown, or raises.
    `require_storage` may raise `DependencyError` to refuse a report that Kafka has acknowledged, or would acknowledge.
    """

    def __init__(
        self, sites: Mapping[str, KafkaSettings], names: Names, leader: Callable[[], str], limit_s: float = LIMIT_S
    ) -> None:
        self._sites = sites
        self._names = names
        self._leader = leader
        self._limit_s = limit_s
        self.require_storage: Callable[[], None] = lambda: None
        self._lines: dict[tuple[str, str], _Line] = {}
        self._refusals: dict[str, tuple[float, str]] = {}  # by topic: when and why its latest request failed
        self._stored_at = -inf

    @property
    def is_refusing(self) -> bool:
        """Whether a request has just failed, and no topic has accepted one since. Any thread may call this."""
        refused_at = max((at for at, _ in self._refusals.copy().values()), default=-inf)
        return refused_at > max(self._stored_at, monotonic() - _REFUSING_S)

    def work(self) -> list[Work]:
        """Return the topics whose latest request has failed, for the watchdog. Any thread may call this."""
        refusals = self._refusals.copy().items()
        return [
            Work(f"storing reports in {topic}", 0, why) for topic, (at, why) in refusals if monotonic() - at < _DUE_S
        ]

    async def send(self, source: str, records: Sequence[Sent]) -> None:
        """Send the records, and return when Kafka has acknowledged all. `source` follows `raw.` in the topic's name.

        Raises `Rejected` (TOO_LARGE) before any is sent, and `DependencyError` for every other failure.
        """
        for number, record in enumerate(records, 1):
            size = record_bytes(None, record.value, record.headers)
            if size > DEFAULT_MAX_BYTES:
                raise Rejected("TOO_LARGE", f"event {number} has {size} bytes, at most {DEFAULT_MAX_BYTES}")
        topic = self._names.raw(source)
        with own_faults():
            try:
                self.require_storage()
                await self._store(topic, records)
                self.require_storage()
            except FinalityError as error:
                self._refusals[topic] = (monotonic(), str(error))
                raise
        self._refusals.pop(topic, None)
        self._stored_at = monotonic()

    async def _store(self, topic: str, records: Sequence[Sent]) -> None:
        site = self._leader()
        if not site:
            raise Retry("the active site is not known yet; retry in a moment")
        if site not in self._sites:
            raise DependencyError(f"the active site {site} is not in the configuration; add it")
        deadline = monotonic() + self._limit_s
        line = await self._line(site, topic)
        tickets: set[int] = set()
        try:
            for record in records:
                target = partition_of(record.key, line.partitions)
                ticket = line.appender.append(target, None, record.value, record.headers)
                tickets.add(ticket)
                line.open.add(ticket)
            while tickets & line.open:
                if monotonic() > deadline:
                    raise Retry(f"topic {topic} did not acknowledge the events within {self._limit_s:g} s")
                await asyncio.sleep(_LOOK_S)
                line.look()
            errors = sorted({line.errors[ticket] for ticket in tickets & line.errors.keys()})
            if errors:
                raise DependencyError(f"topic {topic} did not accept the events ({', '.join(map(explained, errors))})")
        except FinalityError as error:
            line.has_failed = True
            if not isinstance(error, Retry):  # A producer that is only slow gets time until the next regular check.
                line.check_at = 0.0
            raise
        finally:
            line.open -= tickets
            for ticket in tickets:
                line.errors.pop(ticket, None)

    async def _line(self, site: str, topic: str) -> _Line:
        """Return a topic's producer. Requests that use a replaced one keep it until they have finished."""
        known = self._lines.get((site, topic))
        if known is not None:
            if monotonic() < known.check_at:
                return known
            known.check_at = monotonic() + _KNOWN_S  # Other requests do not wait for this check.
        try:
            _, count = await sync_to_thread(describe, self._sites[site], topic, self._limit_s)
        except DependencyError:
            if known is None:
                raise
            return known
        line = self._lines.get((site, topic))
        if line is None or line.partitions != count or line.has_failed:
            line = self._lines[site, topic] = _Line(self._sites[site], topic, count, self._limit_s)
        return line
