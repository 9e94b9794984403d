"""The lag watch on a real broker: what counts as unread, and what it says when it cannot know."""

from __future__ import annotations

from unittest.mock import Mock

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from finality.kafka import source_lag
from finality.kafka.client.connection import open_consumer
from finality.kafka.source_lag import KafkaLagWatch
from finality.runtime.service_log import ServiceLog, plain_lines
from support.servers.kafka_case import KafkaCase, SystemClock, fresh_name
from support.waiting import until

BOUND_S = 1.0
PATIENT_S = 60.0  # where it counts that nothing was said: a slow answer must not look like none


class _Watched:
    """A watch over topics of one prefix, with what it has said."""

    def __init__(self, kafka: KafkaCase, bound_s: float = BOUND_S) -> None:
        self.kafka = kafka
        self.prefix = f"{fresh_name()}.raw."
        self.group = f"{self.prefix}group"
        self.said: list[str] = []
        self._watch = KafkaLagWatch(
            kafka.settings, self.group, self.prefix, bound_s, SystemClock(), ServiceLog(plain_lines(self.said.append))
        )

    def topic(self) -> str:
        return self.kafka.create(f"{self.prefix}a", 1, {"message.timestamp.type": "LogAppendTime"})

    def stand_at(self, topic: str, offset: int) -> None:
        """Commit an offset, as ingest does."""
        consumer = Consumer({**self.kafka.settings.options, "group.id": self.group})
        consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
        consumer.close()

    def becomes(self, reason: str) -> None:
        """Wait for an answer that begins so; "" = time runs."""
        until(
            lambda: self._watch.held().startswith(reason) if reason else not self._watch.held(), reason or "free time"
        )


def test_without_source_records_log_time_runs(kafka: KafkaCase) -> None:
    without_topic = _Watched(kafka, PATIENT_S)
    with_topic = _Watched(kafka, PATIENT_S)
    with_topic.topic()
    for watched in (without_topic, with_topic):
        watched.becomes("")
        assert watched.said == []


def test_an_old_record_holds_log_time_until_its_offset_is_committed(kafka: KafkaCase) -> None:
    watched = _Watched(kafka, 5.0)
    topic = watched.topic()
    kafka.fill(topic, [b"a", b"b"])
    watched.becomes(f"{topic}, partition 0: ingest is at offset 0")
    watched.stand_at(topic, 1)
    watched.becomes(f"{topic}, partition 0: ingest is at offset 1")
    watched.stand_at(topic, 2)
    watched.becomes("")
    assert [line.partition(":")[0] for line in watched.said] == ["log time is HELD", "log time has resumed"]


def test_stalled_reader_is_detected_before_log_time_is_held(kafka: KafkaCase) -> None:
    watched = _Watched(kafka, 3600.0)
    topic = watched.topic()
    watch = watched._watch
    kafka.fill(topic, [b"a"])
    until(lambda: (watch.held(), watch.stalled()) == ("", {topic}), "a stalled topic")
    watched.stand_at(topic, 1)
    until(lambda: (watch.held(), watch.stalled()) == ("", set()), "no stalled topic")
    assert watched.said == []


def test_commit_markers_do_not_count_as_lag(kafka: KafkaCase) -> None:
    """A commit marker takes an offset that no reader ever passes by reading a record."""
    watched = _Watched(kafka)
    topic = watched.topic()
    producer = Producer({**kafka.settings.options, "transactional.id": topic})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(topic, b"a", partition=0)
    producer.commit_transaction(60)
    watched.becomes(f"{topic}, partition 0: ingest is at offset 0")
    watched.stand_at(topic, 1)
    watched.becomes("")


def test_unread_records_deleted_by_retention_hold_log_time(kafka: KafkaCase) -> None:
    watched = _Watched(kafka)
    topic = watched.topic()
    kafka.fill(topic, [b"a", b"b", b"c"])
    watched.stand_at(topic, 1)
    kafka.cut(topic, 0, 2)
    watched.becomes(f"{topic}, partition 0: ingest is at offset 1, which retention has deleted")
    kafka.cut(topic, 0, 3)
    watched.becomes(f"{topic}, partition 0: ingest is at offset 1, which retention has deleted")


def test_brokers_that_do_not_answer_hold_log_time(kafka: KafkaCase, broker_pid: int) -> None:
    watched = _Watched(kafka)
    watched.becomes("")
    with kafka.suspended(broker_pid):
        watched.becomes("the position of ingest is unknown")
    watched.becomes("")


def test_a_client_that_never_connects_again_does_not_hold_log_time_for_ever(kafka, monkeypatch):
    stuck = Mock(**{"list_topics.side_effect": KafkaException(KafkaError(KafkaError._TRANSPORT))})
    first = [(stuck, None)]
    monkeypatch.setattr(source_lag, "open_consumer", lambda *words: first.pop() if first else open_consumer(*words))
    watched = _Watched(kafka, 5.0)
    watched.becomes("")
    until(lambda: stuck.close.called, "the stuck client to be closed")
