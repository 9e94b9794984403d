"""Set-up while a broker is away: topics get as many copies as the cluster holds when all are up."""

from __future__ import annotations

import time

from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.setup.create_topics import KafkaSite, apply, check
from finality.kafka.setup.replication_factor import copies_of
from finality.kafka.setup.topic_plan import new_genesis
from finality.lab.stack import Stack
from support.servers.kafka_case import fresh_name
from support.waiting import until


def test_setup_keeps_full_replication_while_a_broker_is_down(stack3: Stack) -> None:
    settings = KafkaSettings.of({"bootstrap.servers": stack3.primary.bootstrap})
    admin = open_admin(settings, "test")
    until(lambda: len(admin.list_topics(timeout=30).brokers) == 3, "three brokers")
    site = KafkaSite(settings, Names.of(fresh_name()))
    away = stack3.brokers()[2]
    away.kill()
    try:
        until(lambda: len(admin.list_topics(timeout=30).brokers) == 2, "the cluster to miss one")
        assert copies_of(admin, settings, 30) == 3
        apply({"primary": site}, lambda: new_genesis({"primary": ["r1"]}, "primary", start_ns=time.time_ns()))
        topics = {
            name: row
            for name, row in admin.list_topics(timeout=30).topics.items()
            if name.startswith(f"{site.names.namespace}.")
        }
        assert topics
        assert all(len(part.replicas) == 3 for row in topics.values() for part in row.partitions.values())
        assert check(site) == []
    finally:
        away.start(deadline_s=120)
