"""Writes the genesis of a site: the first record of its control topic and of every partition of its input log."""

from __future__ import annotations

from finality.core.errors import DependencyError
from finality.core.names import Names
from finality.core.records import GENESIS, KIND
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.setup.topic_plan import write_limit

__all__ = ["GenesisWriters"]


class GenesisWriters:
    """Producers for the two topics that start with the genesis.

    They are opened before the topics exist, so that the half second that a producer needs to get its ID has passed when
    it is used.
    """

    def __init__(self, settings: KafkaSettings, names: Names, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._servers = settings.servers
        self._topics = {"control": names.control, "input": names.topic("input")}
        self._appenders = {
            kind: KafkaAppender(settings, topic, max_bytes=write_limit(kind), message_timeout_s=timeout_s)
            for kind, topic in self._topics.items()
        }

    def append(self, kind: str, partitions: list[int], value: bytes) -> None:
        """Write the genesis to these partitions of the topic and wait until it is acknowledged."""
        appender = self._appenders[kind]
        for partition in partitions:
            appender.append(partition, None, value, [(KIND, GENESIS)])
        left = appender.flush(self._timeout_s)
        errors = sorted({report.error for report in appender.poll() if report.error})
        appender.close()
        if left or errors:
            raise DependencyError(
                f"topic {self._topics[kind]} at {self._servers}: the genesis was not acknowledged "
                f"({', '.join(errors) or 'no response'}); check the brokers, and run 'finality setup apply' again"
            )
