"""A group reader reads again after its cluster has answered with an empty list of brokers.

A cluster's only broker gives that answer for a moment when it wakes up after a pause of ten seconds, because it has
been fenced. A proxy removes the broker from the responses here, so that the reader cannot miss that moment. The
client fails to return to its bootstrap servers only in a race, so these tests turn that return off.
"""

import time
from contextlib import closing, suppress

import pytest

from finality.core.errors import DependencyError
from finality.kafka.client import group_reader, lost_brokers
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.group_reader import KafkaGroupReader
from support.servers.broker_proxy import proxied_stack
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until


@pytest.fixture(scope="module")
def proxy(tmp_path_factory):
    with proxied_stack(tmp_path_factory.mktemp("fenced")) as (_, proxies):
        yield proxies[0]


@pytest.mark.parametrize("role", ["reading", "idle", "committing"])
def test_a_reader_whose_client_has_dropped_all_brokers_reads_again(role, proxy, monkeypatch):
    monkeypatch.setitem(group_reader._GROUP, "metadata.recovery.strategy", "none")
    monkeypatch.setitem(group_reader._GROUP, "topic.metadata.refresh.interval.ms", 200)
    monkeypatch.setattr(group_reader, "_CALL_S", 2.0)  # As by default, a commit outlasts the wait for it.
    monkeypatch.setattr(lost_brokers, "_EVERY_MS", 200)
    kafka = KafkaCase(KafkaSettings.of({"bootstrap.servers": f"127.0.0.1:{proxy.port}"}))
    source = kafka.topic()
    group = fresh_name()
    kafka.fill(source, [b"before"])
    reader = KafkaGroupReader(kafka.settings, group, "", [source], session_ms=6_000, idle_topic=kafka.topic())
    read = []

    def has_read(value):
        if role == "committing" and read:  # Ingest repeats a failed commit before each poll.
            with suppress(DependencyError):
                reader.commit([(read[0].place, 1)])
        with suppress(DependencyError):
            read.extend(reader.poll(10, 0.1))
        return value in [raw.record.value for raw in read]

    with closing(reader):
        until(lambda: has_read(b"before"), "the first record")
        proxy.list_no_broker(group)
        time.sleep(1.5)
        proxy.heal()
        if role == "idle":
            first = reader._client
            reader.rejoin()
            until(lambda: reader._client is not first, "a new client before the next takeover", reader.idle, 20)
        kafka.fill(source, [b"after"])
        until(lambda: has_read(b"after"), "the second record", timeout_s=40)
