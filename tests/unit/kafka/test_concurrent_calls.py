"""Slow work overlaps, and requests for offsets that wait together become one."""

import threading
from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.client.offset_lookup import EARLIEST, LATEST, OffsetLookup


def test_slow_items_run_together_and_keep_their_order():
    together = threading.Barrier(8, timeout=60)

    def work(number):
        together.wait()
        return number * 2

    assert map_concurrently(work, range(16)) == list(range(0, 32, 2))


def test_the_error_of_the_first_item_wins_although_it_comes_last():
    has_failed = threading.Event()

    def work(number):
        if number == 0:
            assert has_failed.wait(60)
        has_failed.set()
        raise ValueError(f"item {number}")

    with pytest.raises(ValueError, match="item 0"):
        map_concurrently(work, range(4))


class SlowConsumer:
    def __init__(self):
        self.calls = []
        self.is_called = threading.Event()
        self.may_answer = threading.Event()

    def list_topics(self, topic, timeout):
        pass

    def poll(self, timeout):
        return None

    def offsets_for_times(self, rows, timeout):
        self.calls.append([(row.topic, row.partition) for row in rows])
        self.is_called.set()
        assert self.may_answer.wait(60)
        if rows[0].topic == "forbidden":
            raise KafkaException(KafkaError(KafkaError.TOPIC_AUTHORIZATION_FAILED))
        answer = {"error": None, "offset": len(self.calls)}
        return [SimpleNamespace(topic=row.topic, partition=row.partition, **answer) for row in rows]


def test_waiting_offset_requests_are_batched_only_by_topic_and_edge():
    consumer = SlowConsumer()
    lookup = OffsetLookup(lambda topic, isolation: consumer)

    def ask(topic, partition, edge=LATEST):
        return lookup.request([(topic, partition)], edge, "read_uncommitted", 60)[topic, partition]

    first = ask("log", 0)
    assert consumer.is_called.wait(60)
    later = [ask("log", 0), ask("log", 1, EARLIEST), ask("log", 1), ask("log", 0)]
    forbidden = ask("forbidden", 0)
    consumer.may_answer.set()
    assert [future.result(60).offset for future in (first, *later)] == [1, 2, 3, 2, 2]
    assert isinstance(forbidden.exception(60), KafkaException)
    assert consumer.calls[1] == [("log", 0), ("log", 1)]
