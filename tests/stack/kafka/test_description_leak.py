"""Services describe their topics every two seconds for months, so a description must leave nothing behind."""

from __future__ import annotations

import gc
import sys
from concurrent.futures import Future
from types import SimpleNamespace

from confluent_kafka import Uuid

from finality.kafka.client.connection import without_leak
from finality.kafka.client.read_to_end import describe

REQUESTS = 200


def ids_in_memory():
    gc.collect()
    return sum(type(one) is Uuid for one in gc.get_objects())


def test_describing_a_topic_leaves_no_id_in_memory(kafka):
    topic = kafka.topic(2)
    first = describe(kafka.settings, topic)
    before = ids_in_memory()
    assert {describe(kafka.settings, topic) for _ in range(REQUESTS)} == {first}
    assert ids_in_memory() - before < REQUESTS / 10


def test_an_id_that_has_not_leaked_keeps_its_reference():
    described = Future()
    described.set_result(SimpleNamespace(topic_id=Uuid(1, 2)))
    before = sys.getrefcount(described.result().topic_id)
    description = without_leak(described).result(0)
    after = sys.getrefcount(description.topic_id)
    assert (after, description.topic_id.get_least_significant_bits()) == (before, 2)
