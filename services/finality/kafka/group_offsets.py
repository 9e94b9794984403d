"""Reads and moves the committed offsets of other programs' consumer groups.

It uses a consumer that never joins the group. The admin client's requests for offsets abort the process if the
group's coordinator is frozen (an assertion on `eonce->refcnt` in librdkafka 2.16).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from time import monotonic
from typing import NamedTuple

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

from finality.core.errors import AccessDenied, FinalityError, Retry
from finality.kafka.client.connection import KafkaSettings, open_consumer
from finality.kafka.client.errors import error_of, translate
from finality.kafka.client.msk_login import how_to_grant
from finality.kafka.client.shared_fetch import close_in_background, close_quietly

# The metadata of the commits that the group sync makes. A consumer's own commit replaces it.
TRANSLATED = "finality:translated"
REPLACED = "finality:replaced"
_TIMEOUT_S = 10.0
_QUICK_S = 1.0
_HAS_MEMBERS = (KafkaError.UNKNOWN_MEMBER_ID, KafkaError.REBALANCE_IN_PROGRESS, KafkaError.ILLEGAL_GENERATION)


class Commit(NamedTuple):
    """The next offset that a group will read, and `TRANSLATED`, `REPLACED` or "" as its metadata."""

    offset: int
    metadata: str = ""


Commits = Mapping[tuple[str, int], Commit]  # by topic and partition


class GroupOffsets:
    """The offsets of one group in one cluster. After a `FinalityError`, the next call connects again."""

    def __init__(self, settings: KafkaSettings, group: str, client: str = "finality.group-sync") -> None:
        self._settings = settings
        self._client = client
        self._group = group
        self._where = f"group {group} at {settings.servers}"
        self._consumer: Consumer | None = None
        self._answers: list[KafkaError | None] = []

    def read(self, topics: Collection[str], partitions: Collection[int]) -> Commits:
        """Return what the group has committed in these partitions of the topics."""
        places = [TopicPartition(topic, partition) for topic in topics for partition in partitions]
        rows = self._committed(places) if places else []
        if errors := [row.error for row in rows if row.error is not None]:
            raise self._failed(errors[0])
        return {(row.topic, row.partition): Commit(row.offset, _marker_of(row)) for row in rows if row.offset >= 0}

    def move(self, commits: Commits) -> bool:
        """Commit offsets. Return False if the broker refuses that because the group has members."""
        if not commits:
            return True
        consumer = self._connected()
        rows = [TopicPartition(*place, commit.offset, commit.metadata) for place, commit in commits.items()]
        deadline_s = monotonic() + _TIMEOUT_S
        self._answers.clear()
        try:
            consumer.commit(offsets=rows, asynchronous=True)  # A synchronous commit has no time limit.
        except KafkaException as error:
            raise self._failed(error_of(error)) from None
        while not self._answers and monotonic() < deadline_s:
            message = consumer.poll(0.01)
            problem = message.error() if message is not None else None
            if problem is not None and problem.code() == KafkaError.GROUP_AUTHORIZATION_FAILED:
                raise self._failed(problem)  # The commit itself would wait for a coordinator that it cannot look up.
        if not self._answers:
            self.discard()
            raise Retry(f"{self._where} gave no answer for {_TIMEOUT_S:g} s")
        if (refusal := self._answers[0]) is not None and refusal.code() not in _HAS_MEMBERS:
            raise self._failed(refusal)
        return refusal is None

    def close(self) -> None:
        """Close the connection."""
        if self._consumer is not None:
            close_quietly(self._consumer)
        self._consumer = None

    def discard(self) -> None:
        """Close the connection, without waiting for it."""
        if self._consumer is not None:
            close_in_background(self._consumer)
        self._consumer = None

    def _committed(self, places: list[TopicPartition]) -> list[TopicPartition]:
        """Ask for the offsets. A user who may not see the group only gets a timeout, and the reason in a message."""
        consumer = self._connected()
        for timeout_s in (_QUICK_S, _TIMEOUT_S):
            try:
                return consumer.committed(places, timeout=timeout_s)
            except KafkaException as error:
                problem = error_of(error)
            message = consumer.poll(0)
            problem = (message.error() if message is not None else None) or problem
            if problem.code() == KafkaError.GROUP_AUTHORIZATION_FAILED:
                break
        raise self._failed(problem)

    def _connected(self) -> Consumer:
        if self._consumer is None:
            answers = self._answers = []

            def note_answer(error: KafkaError | None, rows: list[TopicPartition]) -> None:
                answers.append(error or next((row.error for row in rows if row.error is not None), None))

            options = {"group.id": self._group, "enable.auto.commit": False, "on_commit": note_answer}
            self._consumer, _ = open_consumer(self._settings, self._client, options)
        self._consumer.poll(0)  # This serves the callbacks for errors and log lines.
        return self._consumer

    def _failed(self, error: KafkaError) -> FinalityError:
        self.discard()
        if error.code() == KafkaError.GROUP_AUTHORIZATION_FAILED:
            return AccessDenied(f"this user lacks READ on {self._where}; {how_to_grant(self._settings.options)}")
        return translate(error, self._where)


def _marker_of(row: TopicPartition) -> str:
    """Return the metadata if it is one of Finality's markers, and otherwise "".

    The library reads past the end of a text that a Java client such as Kafka Streams has committed, so that text has
    other bytes at each read. The Python client commits its texts with their terminator, which makes the markers safe.
    """
    try:
        return row.metadata if row.metadata in (TRANSLATED, REPLACED) else ""
    except UnicodeDecodeError:
        return ""
