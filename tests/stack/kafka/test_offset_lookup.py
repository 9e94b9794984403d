"""Offset lookups and deletions on real brokers, with open transactions and with leaders that are lost."""

from __future__ import annotations

import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from finality.core.errors import DependencyError, Retry
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.delete_records import delete_before
from finality.kafka.client.read_to_end import describe, end_offsets, offsets_at, start_offsets
from finality.kafka.client.watch import TopicWatch, ask_offsets, describe_topic, offsets_at_once
from support.servers.kafka_case import TIMEOUT_S, KafkaCase, fresh_name
from support.waiting import until


def test_an_added_partition_is_found_although_the_leaders_are_cached(kafka):
    topic = kafka.topic(2)
    kafka.fill(topic, [b"a"])
    assert end_offsets(kafka.settings, topic) == {0: 1, 1: 0}
    for count, wanted in ((3, [0, 2]), (4, [3])):
        kafka.admin.create_partitions([NewPartitions(topic, count)])[topic].result(TIMEOUT_S)
        until(lambda count=count: describe(kafka.settings, topic)[1] == count, "the new partition")
        assert end_offsets(kafka.settings, topic, wanted)[count - 1] == 0


def test_an_open_transaction_holds_back_only_the_committed_end(kafka):
    topic = kafka.topic(2, retention_ms="-1")
    producer = Producer({**kafka.settings.options, "transactional.id": topic})
    kafka.fill(topic, [b"a", b"b"])
    now_ms = kafka.clock.wall_ns() // 1_000_000
    producer.init_transactions(TIMEOUT_S)
    producer.begin_transaction()
    producer.produce(topic, b"c", partition=0, timestamp=now_ms + 1000)
    assert producer.flush(TIMEOUT_S) == 0
    assert end_offsets(kafka.settings, topic, isolation="read_committed") == {0: 2, 1: 0}
    assert end_offsets(kafka.settings, topic, isolation="read_uncommitted") == {0: 3, 1: 0}
    assert offsets_at(kafka.settings, topic, [0, 1], now_ms + 1000) == {0: 2, 1: 0}
    foreign = AdminClient(kafka.settings.options)
    foreign.list_topics(topic, timeout=TIMEOUT_S)
    assert ask_offsets(foreign, topic, [0], "end", "read_committed", topic, TIMEOUT_S) == {0: 2}
    producer.commit_transaction(TIMEOUT_S)
    until(lambda: end_offsets(kafka.settings, topic, isolation="read_committed")[0] == 4, "the commit marker")
    delete_before(kafka.settings, topic, 0, 1)
    assert start_offsets(kafka.settings, topic) == {0: 1, 1: 0}


class Spread:
    """A topic whose partition N has N + 1 records and its only replica on broker N + 1."""

    def __init__(self, stack):
        self.kafka = kafka = KafkaCase(KafkaSettings.of({"bootstrap.servers": stack.primary.bootstrap}))
        self.topic = topic = fresh_name()
        new = NewTopic(topic, 3, replica_assignment=[[1], [2], [3]], config={"min.insync.replicas": "1"})
        kafka.admin.create_topics([new])[topic].result(TIMEOUT_S)
        until(lambda: self.led() == {0, 1, 2}, "the leaders")
        for partition in range(3):
            kafka.fill(topic, [b"x"] * (partition + 1), partition)
        self.watch = TopicWatch(kafka.settings, topic, range(3), kafka.clock, "read_committed")
        self.watch.open(TIMEOUT_S)
        self.stopping = threading.Event()

    def led(self):
        found = describe_topic(self.kafka.admin, self.topic, 2)
        if wait([found], 2).not_done or found.exception():  # The request may have gone to the frozen broker.
            return None
        return {row.id for row in found.result().partitions if row.leader}

    def ask_until_stopped(self):
        places = [(self.topic, partition) for partition in range(3)]
        answered = 0
        while not self.stopping.wait(0.005):
            found = offsets_at_once(self.kafka.admin, places, "end", "read_uncommitted", 1)
            assert all(end == partition + 1 for (_, partition), end in found.items()), found
            answered += len(found)
        return answered

    def is_answered_for(self, partitions):
        def answered():
            self.watch.ends.clear()
            assert self.watch.tick({0: 1, 1: 2, 2: 3}) is None
            return set(self.watch.ends) == partitions

        until(answered, lambda: f"the ends of {partitions}: {self.watch.trouble}")


def test_healthy_partitions_are_answered_while_leaders_are_lost_again_and_again(stack3):
    spread = Spread(stack3)
    settings = spread.kafka.settings
    topic = spread.topic
    with ThreadPoolExecutor(1) as pool:
        asking = pool.submit(spread.ask_until_stopped)
        try:
            for lost, broker in enumerate(stack3.brokers()):
                healthy = {0, 1, 2} - {lost}
                (broker.kill if lost == 2 else broker.pause)()
                spread.is_answered_for(healthy)
                until(lambda healthy=healthy: spread.led() == healthy, "the loss of the leader")
                spread.is_answered_for(healthy)
                if lost == 2:
                    with pytest.raises((Retry, DependencyError)):  # The partition is not reported as absent.
                        end_offsets(settings, topic, [lost], timeout_s=3)
                    with pytest.raises(Retry, match="has no leader"):
                        delete_before(settings, topic, lost, 1, timeout_s=5)
                stack3.heal(TIMEOUT_S)
                spread.is_answered_for({0, 1, 2})
        finally:
            spread.stopping.set()
    assert asking.result() > 100
    spread.kafka.delete(topic)


LATE_LOOKUP = """
import sys, time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from finality.core.errors import FinalityError
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets

def look_up():
    while True:
        with suppress(FinalityError):
            end_offsets(KafkaSettings.of({"bootstrap.servers": sys.argv[1]}), sys.argv[2])
        time.sleep(0.05)

ThreadPoolExecutor(1).submit(look_up)
"""


def test_a_lookup_in_the_background_does_not_keep_a_stopped_process_alive(kafka):
    command = [sys.executable, "-c", LATE_LOOKUP, kafka.settings.servers, kafka.topic(1)]
    done = subprocess.run(command, timeout=60, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
