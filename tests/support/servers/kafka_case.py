"""Shared helpers for tests of `kafka/` on a real broker: unique names, topics and generous timeouts."""

from __future__ import annotations

import itertools
import os
import signal
import subprocess
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import (  # type: ignore[attr-defined]
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
)

from finality.core.errors import DependencyError
from finality.core.records import GENESIS, KIND, Headers, Record
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.client.delete_records import delete_before
from finality.kafka.client.reader import KafkaReader
from support.waiting import until

TIMEOUT_S = 120.0
_numbers = itertools.count(1)


class SystemClock:
    """The machine's clocks."""

    def wall_ns(self) -> int:
        """Wall clock."""
        return time.time_ns()

    def monotonic_ns(self) -> int:
        """Monotonic clock."""
        return time.monotonic_ns()


def fresh_name() -> str:
    """A name that is unique among all cases and test runs on a broker."""
    return f"{_run()}{time.time_ns():x}.{next(_numbers)}"


def _run() -> str:
    return f"kt{os.getpid():x}x"


def configure(admin: AdminClient, kind: ConfigResource.Type, name: str, options: dict[str, str]) -> None:
    """Set options of a topic, or of a broker by its number, while it runs."""
    changes = [ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET) for key, value in options.items()]
    resource = ConfigResource(kind, name, incremental_configs=changes)
    admin.incremental_alter_configs([resource])[resource].result(TIMEOUT_S)


class KafkaCase:
    """Creates and fills uniquely named topics on a broker."""

    def __init__(self, settings: KafkaSettings) -> None:
        self.settings = settings
        self.admin = open_admin(settings, "test")
        self.clock = SystemClock()
        # All cases share this producer. It is not idempotent, which saves half a second at startup.
        self._producer = Producer(
            {**settings.options, "acks": "all", "message.timeout.ms": int(TIMEOUT_S * 1000), "log_level": 0}
        )

    def topic(self, partitions: int = 1, **config: str) -> str:
        """Create a topic with a unique name. Write `_` for `.` in the names of its options."""
        return self.create(fresh_name(), partitions, {name.replace("_", "."): value for name, value in config.items()})

    def create(self, name: str, partitions: int, config: dict[str, str]) -> str:
        """Create a topic with this name. If one with that name is being deleted, wait until it is gone."""
        new = NewTopic(name, partitions, 1, config=config)

        def created() -> bool:
            try:
                self.admin.create_topics([new], request_timeout=20)[name].result(30)
            except KafkaException, TimeoutError:
                return False
            return True

        def is_listed() -> bool:
            try:
                return name in self.admin.list_topics(timeout=10).topics
            except KafkaException:  # After the only broker was paused, a client may never connect again.
                self.admin = open_admin(self.settings, "test")
                return False

        until(created, f"topic {name}")
        until(is_listed, f"metadata of {name}")
        return name

    def delete(self, topic: str) -> None:
        """Delete a topic."""
        self.admin.delete_topics([topic])[topic].result(TIMEOUT_S)

    def clean(self) -> None:
        """Delete the topics of all cases so far, because a broker with thousands of partitions restarts slowly."""
        mine = [name for name in self.admin.list_topics(timeout=TIMEOUT_S).topics if name.startswith(_run())]
        futures = self.admin.delete_topics(mine, request_timeout=TIMEOUT_S) if mine else {}
        for future in futures.values():
            future.exception(TIMEOUT_S)  # a case may have deleted it itself

    def cut(self, topic: str, partition: int, before: int) -> None:
        """Remove the records below an offset."""
        delete_before(self.settings, topic, partition, before, TIMEOUT_S)

    def appender(self, topic: str, **options: Any) -> KafkaAppender:
        """An appender with a long delivery timeout, unless `options` overrides it."""
        return KafkaAppender(self.settings, topic, **{"message_timeout_s": TIMEOUT_S, **options})

    @contextmanager
    def suspended(self, pid: int) -> Iterator[None]:
        """Suspend the broker with SIGSTOP. It may still have responded to requests that it received earlier.

        Afterwards, wait until it accepts writes again, because its controller may have declared it dead in the
        meantime.
        """
        os.kill(pid, signal.SIGSTOP)
        try:
            command = ["ps", "-o", "state=", "-p", str(pid)]
            until(lambda: subprocess.run(command, check=True, capture_output=True).stdout.startswith(b"T"), "the stop")
            yield
        finally:
            os.kill(pid, signal.SIGCONT)
        self.fill(self.topic(), [b"serves again"])

    def fill_genesis(self, topic: str, value: bytes) -> None:
        """Append a genesis record to partition 0."""
        self.fill(topic, [value], headers=[(KIND, GENESIS)])

    def fill(self, topic: str, values: Iterable[bytes], partition: int = 0, headers: Headers = ()) -> None:
        """Append acknowledged records."""
        errors: list[KafkaError | None] = []
        for value in values:
            self._producer.produce(
                topic,
                value,
                partition=partition,
                headers=list(headers),
                on_delivery=lambda error, _: errors.append(error),
            )
        assert self._producer.flush(TIMEOUT_S) == 0
        assert set(errors) <= {None}, errors


def drain(reader: KafkaReader, count: int, limit: int = 1000) -> list[Record]:
    """Read at least `count` records."""
    records: list[Record] = []
    deadline = time.monotonic() + TIMEOUT_S
    while len(records) < count:
        assert time.monotonic() < deadline, f"{len(records)} of {count} records came"
        with suppress(DependencyError):  # The broker may be busy, and the next call resumes.
            records += reader.poll(limit, 0.2)
    return records
