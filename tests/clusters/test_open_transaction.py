"""Log time waits for what it cannot see: records behind a transaction that has not ended."""

from __future__ import annotations

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from finality.kafka.source_lag import KafkaLagWatch
from finality.runtime.service_log import SERVICE_LOG
from support.servers.kafka_case import KafkaCase, SystemClock, fresh_name
from support.waiting import until

pytestmark = pytest.mark.release


def test_an_open_transaction_holds_log_time_until_it_ends(kafka: KafkaCase) -> None:
    prefix = f"{fresh_name()}.raw."
    group = fresh_name()
    topic = kafka.create(f"{prefix}a", 1, {"message.timestamp.type": "LogAppendTime"})
    kafka.fill(topic, [b"a"])
    consumer = Consumer({**kafka.settings.options, "group.id": group})
    consumer.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
    watch = KafkaLagWatch(kafka.settings, group, prefix, 2.0, SystemClock(), SERVICE_LOG)
    until(lambda: not watch.held(), "free time: everything is read")
    producer = Producer({**kafka.settings.options, "transactional.id": topic})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(topic, b"b", partition=0)
    producer.flush(60)
    kafka.fill(topic, [b"c"])  # by somebody else, and nobody can read it yet
    until(lambda: f"{topic}, partition 0: a transaction has been open for" in watch.held(), watch.held)
    producer.commit_transaction(60)
    until(lambda: "ingest is at offset 1" in watch.held(), watch.held)
    consumer.commit(offsets=[TopicPartition(topic, 0, 4)], asynchronous=False)
    consumer.close()
    until(lambda: not watch.held(), watch.held)
