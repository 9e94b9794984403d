"""Short reads share a consumer, and what that consumer remembers never changes their result."""

from __future__ import annotations

import pytest

from finality.core.errors import DependencyError, IntegrityFault
from finality.core.names import Names
from finality.kafka.client import connection, idle_consumers, shared_admin
from finality.kafka.client.connection_check import greet
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.setup.generations import newest_names
from support.servers.kafka_case import fresh_name
from support.waiting import until


@pytest.fixture
def opened(kafka, monkeypatch):
    """The clients that are opened during a test, which has a pool of its own. Nothing in it times out."""
    names = []
    config = connection._config
    pool = idle_consumers._Pool()
    monkeypatch.setattr(connection, "_config", lambda *given: names.append(given[1]) or config(*given))
    monkeypatch.setattr(idle_consumers, "_POOL", pool)
    monkeypatch.setattr(idle_consumers, "_KEEP_S", 600.0)
    yield names
    pool.close()
    kafka.clean()


def values(kafka, topic, *start):
    return [record.value for record in read_to_end(kafka.settings, topic, 0, *start)]


def test_repeated_reads_and_queries_open_each_kind_of_client_once(kafka, opened, monkeypatch):
    for patience in (
        "client.read_to_end._SHORT_S",
        "client.connection_check._ANSWER_S",
        "client.offset_lookup._BUSY_S",
        "client.shared_admin._KEEP_S",
        "setup.generations._QUICK_S",
    ):
        monkeypatch.setattr(f"finality.kafka.{patience}", 60.0)
    monkeypatch.setattr(shared_admin, "_in_use", {})  # An earlier test may have left its clients open.
    monkeypatch.setattr(shared_admin, "_recent", {})
    topics = [kafka.topic() for _ in range(3)]
    for topic in topics:
        kafka.fill(topic, [topic.encode(), b"last"])
    for topic in topics * 2:
        assert values(kafka, topic) == [topic.encode(), b"last"]
        assert values(kafka, topic, 1) == [b"last"]
        greet(kafka.settings)
        assert newest_names(kafka.settings, Names.of(fresh_name()), 1).generation == 1
    assert opened == ["finality.questions", f"{topics[0]}.offsets", f"{topics[0]}.tail"]


def test_a_topic_that_was_created_again_or_cut_is_read_as_it_is_now(kafka, opened):
    topic = kafka.topic()
    kafka.fill(topic, [b"old", b"older"])
    assert values(kafka, topic) == [b"old", b"older"]
    kafka.delete(topic)
    kafka.fill(kafka.create(topic, 1, {}), [b"a", b"b", b"c"])
    assert values(kafka, topic) == [b"a", b"b", b"c"]
    kafka.cut(topic, 0, 2)
    with pytest.raises(IntegrityFault, match="starts at offset 2, but offset 0 was requested"):
        values(kafka, topic, 0)
    assert values(kafka, topic) == [b"c"]


def test_open_connection_does_not_hide_a_frozen_broker(kafka, opened, broker_pid):
    topic = kafka.topic()
    kafka.fill(topic, [b"a"])
    assert values(kafka, topic) == [b"a"]
    with kafka.suspended(broker_pid), pytest.raises(DependencyError):
        greet(kafka.settings, 1.0)


def test_an_unused_consumer_is_closed_and_its_thread_ends(kafka, opened, monkeypatch):
    monkeypatch.setattr(idle_consumers, "_KEEP_S", 0.2)
    for _ in range(2):
        with idle_consumers.borrowed(kafka.settings, "unused", "read_committed") as consumer:
            pass
        until(lambda: not idle_consumers._POOL._closer.is_alive(), "the end of the thread")
        with pytest.raises(RuntimeError, match="closed"):
            consumer.assignment()
