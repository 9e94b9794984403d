"""Reads and replicates the notes topic, a compacted topic of state that all sites share. See `core/notes.py`.

A command reads every reachable site and brings all of them up to date. A service follows all sites but updates only its
own, so that its site has every note if the other sites are lost.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from contextlib import closing
from time import monotonic
from typing import Protocol

from confluent_kafka import KafkaException

from finality.clock import SystemClock
from finality.core.errors import DependencyError, FinalityError, UsageError
from finality.core.interfaces import Appender, Clock
from finality.core.names import Names
from finality.core.notes import Notes
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import greet
from finality.kafka.client.errors import TopicAbsent, explained
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.kafka.client.reader import CONSUMER
from finality.kafka.client.sharing_consumer import SharingConsumer

_TIMEOUT_S = 15.0
_GREETING_S = 4.0
_QUIET_PERIOD_S = 5.0  # the backoff after a failed write
_MAX_UNANSWERED = 5  # With this many records in flight, librdkafka sends no more, and spins while others wait.
_LOOK_S = 60.0  # the interval between checks for expired notes while nothing is written
_DROP_S = 3_600.0  # the interval between removals of expired notes from memory
_BATCH = 1_000


class NotesAbsent(UsageError):
    """A site's Kafka responded, and has no notes topic."""


def read_notes(sites: Mapping[str, KafkaSettings], names: Names) -> tuple[Notes, dict[str, FinalityError]]:
    """Read the shared state (notes) of all sites. Return it with each unreadable site's error, or raise if all fail."""
    notes = Notes()
    away: dict[str, FinalityError] = {}
    for site, settings in sites.items():
        try:
            greet(settings, _GREETING_S)
            _read_all(notes, site, settings, names)
        except FinalityError as error:
            away[site] = error
    if len(away) == len(sites):
        raise next(iter(away.values()))
    return notes, away


def write_notes(sites: Mapping[str, KafkaSettings], names: Names, notes: Notes) -> None:
    """Write to each site the shared state records (notes) that it is missing, and confirm them by reading back.

    Raises `DependencyError`.
    """
    for site, settings in sites.items():
        deadline = monotonic() + _TIMEOUT_S
        appender = KafkaAppender(settings, names.notes, message_timeout_s=_TIMEOUT_S)
        where = f"topic {names.notes} at {settings.servers}"
        with closing(appender):
            while lacking := notes.lacking(site, time.time_ns()):
                if monotonic() > deadline:
                    raise DependencyError(f"{where}: the write was not confirmed in time; run the command again")
                for key, value in lacking.items():
                    appender.append(0, key, value, ())
                appender.flush(_TIMEOUT_S)
                errors = [report.error for report in appender.poll() if report.error]
                if errors:
                    raise DependencyError(f"{where} did not accept the record ({errors[0]}); run the command again")
                _read_all(notes, site, settings, names)


def _read_all(notes: Notes, site: str, settings: KafkaSettings, names: Names) -> int:
    """Read a site's whole topic into `notes`, and return its end offset."""
    try:
        end = end_offsets(settings, names.notes, (0,))[0]
        for record in read_to_end(settings, names.notes, 0, upto=end):
            notes.read(site, record.key, record.value)
    except TopicAbsent:
        text = f"topic {names.notes} at {settings.servers} is missing: run 'finality setup apply'"
        raise NotesAbsent(text) from None
    return end


class SharedNotes:
    """Gives a CLI command read and write access to the state that all sites share in their notes topics.

    `away` has the error of each unreadable site. Such a site gets this command's writes later, once a service there
    that follows the notes topics can reach one of the other sites.
    """

    def __init__(self, sites: Mapping[str, KafkaSettings], names: Names) -> None:
        """Read the notes topic of every reachable site.

        Raises `UsageError` or `DependencyError` if none can be read.
        """
        self.notes, self.away = read_notes(sites, names)
        self._names = names
        self._reached = {name: row for name, row in sites.items() if name not in self.away}

    def write(self) -> None:
        """Store the pending writes at every reachable site. Raises `DependencyError`."""
        write_notes(self._reached, self._names, self.notes)


class NotesLink(Protocol):
    """The connections of `FollowedNotes`. `appender` writes to the topic of its own site."""

    appender: Appender
    position: int  # The next record of the own site has this offset.

    def poll(self) -> Iterable[tuple[str, bytes | None, bytes | None]]:
        """The site, key and value of each record that has arrived. It never waits."""

    def close(self) -> None:
        """Release all connections, including the appender."""


class _KafkaLink:
    def __init__(self, sites: Mapping[str, KafkaSettings], names: Names, home: str, offset: int) -> None:
        own = {**CONSUMER, "auto.offset.reset": "earliest", "queued.min.messages": 1_000, "fetch.wait.max.ms": 2_000}
        self._positions = {site: {0: offset if site == home else 0} for site in sites}
        self._consumers = {
            site: SharingConsumer(row, names.notes, "follower", own, self._positions[site])
            for site, row in sites.items()
        }
        self._home = home
        self.position = offset
        self.appender: Appender = KafkaAppender(sites[home], names.notes, linger_ms=5)

    def poll(self) -> Iterable[tuple[str, bytes | None, bytes | None]]:
        for site, consumer in self._consumers.items():
            try:
                messages = consumer.poll(_BATCH, 0)
            except KafkaException:
                continue  # The site is unreachable, and librdkafka keeps trying.
            for message in messages:
                if message.error() is None:
                    yield site, message.key(), message.value()
                    self._positions[site][0] = (message.offset() or 0) + 1
                    self.position = self._positions[self._home][0]
            if len(messages) < _BATCH:
                consumer.share()

    def close(self) -> None:
        self.appender.close()
        for consumer in self._consumers.values():
            consumer.close()


class FollowedNotes:
    """Consumes the shared state (notes topics) of all sites, and copies missing records to the local site, `home`.

    `trouble` is the current write error, or "".
    """

    def __init__(
        self,
        sites: Mapping[str, KafkaSettings],
        names: Names,
        home: str,
        notes: Notes | None = None,
        *,
        clock: Clock | None = None,
        link: NotesLink | None = None,
    ) -> None:
        """Read this site's topic to its end. Raises `UsageError` if it is missing, or `DependencyError`.

        A `link` replaces the connections to `sites`, and nothing is then read before the first `follow`.
        """
        self._clock = clock or SystemClock()
        self.notes = notes if notes is not None else Notes()
        self.trouble = ""
        self._home = home
        self._topic = names.notes
        self._link = link or _KafkaLink(sites, names, home, _read_all(self.notes, home, sites[home], names))
        self._appender = self._link.appender
        self._on_way: dict[int, bytes] = {}
        self._calm_until = 0.0
        self._drop_at = self._seconds() + _DROP_S
        self._looked = (-1, 0.0)  # the change count and the time at the last check for missing notes

    @property
    def position(self) -> int:
        """The offset of the next record to read from the local site's notes topic."""
        return self._link.position

    def follow(self) -> None:
        """Apply the records that have arrived, and write the notes that this site is missing. Never blocks."""
        self._read()
        changes, at = self._looked
        is_due = changes != self.notes.changes or self._seconds() - at > _LOOK_S
        if is_due and self._seconds() >= self._calm_until and len(self._on_way) < _MAX_UNANSWERED:
            self._write()

    def settle(self, timeout_s: float) -> None:
        """Block until this site has stored all of this process's writes. Raises `DependencyError`."""
        self._calm_until = 0.0
        self.trouble = ""
        self._read()
        if not self.trouble:
            self._write()
        self._appender.flush(timeout_s)
        self._look_after_lost_ones()
        if self._on_way or self.trouble:
            raise DependencyError(f"cannot write to topic {self._topic} ({self.trouble or 'no response'}); try again")

    def close(self) -> None:
        """Close the connections. Never raises."""
        self._link.close()

    def _seconds(self) -> float:
        return self._clock.monotonic_ns() / 1e9

    def _read(self) -> None:
        for site, key, value in self._link.poll():
            self.notes.read(site, key, value)
        self._look_after_lost_ones()

    def _write(self) -> None:
        self._looked = (self.notes.changes, self._seconds())
        if self._seconds() >= self._drop_at and not self._on_way:
            self._drop_at = self._seconds() + _DROP_S
            self.notes.drop_ended(self._clock.wall_ns(), self._home)
        for key, value in self.notes.lacking(self._home, self._clock.wall_ns()).items():
            try:
                self._on_way[self._appender.append(0, key, value, ())] = key
            except FinalityError as error:
                self._pause(str(error))
                return
            self.notes.read(self._home, key, value)

    def _look_after_lost_ones(self) -> None:
        """Mark the notes whose delivery failed as missing again, and replace the producer, which may be unusable."""
        errors = []
        for report in self._appender.poll():
            self.trouble = ""
            key = self._on_way.pop(report.ticket)
            if report.error:
                errors.append(report.error)
                self.notes.lost(self._home, key)
        if errors:
            self._appender.reset()
            for key in self._on_way.values():
                self.notes.lost(self._home, key)
            self._on_way = {}
            self._pause(explained(errors[0]))

    def _pause(self, trouble: str) -> None:
        self.trouble = trouble
        self._looked = (-1, 0.0)
        self._calm_until = self._seconds() + _QUIET_PERIOD_S
