"""With `client.rack`, a client reads from a follower, which learns of a commit later than the leader."""

from __future__ import annotations

from contextlib import closing

import pytest
from confluent_kafka.admin import NewTopic

from finality.consumer.output_partition import open_partition
from finality.core.names import Names
from finality.features.group_sync.cluster import Cluster
from finality.features.group_sync.site_sync import SiteSync
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.group_offsets import Commit
from finality.kafka.output_clients import OutputLookup
from finality.lab.stack import Stack
from support.cases.table_consumer import Table, TableConsumer
from support.cases.written_outcomes import WrittenOutcomes
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until

pytestmark = pytest.mark.release
BROKER = {
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "replica.fetch.wait.max.ms": "3000",  # This is how late the follower can be.
}


@pytest.fixture(scope="module")
def racks(tmp_path_factory):
    """A cluster of three brokers, the second of which is in the rack `near`."""
    folder = tmp_path_factory.mktemp("racks")
    with Stack.start(folder, "racks", brokers=3, with_dr=False, overrides=BROKER, tied=True) as stack:
        follower = stack.brokers()[1]
        follower.kill()
        with (stack.home / "config" / f"{follower.name}.properties").open("a") as settings:
            settings.write("broker.rack=near\n")
        follower.start(180)
        yield KafkaCase(KafkaSettings.of({"bootstrap.servers": stack.primary.bootstrap}))


@pytest.fixture
def topic(racks):
    namespace = fresh_name()
    name = f"{namespace}.outcomes"

    def in_sync():
        return [sorted(one.isrs) for one in racks.admin.list_topics(name, timeout=30).topics[name].partitions.values()]

    racks.admin.create_topics([NewTopic(name, 1, replica_assignment=[[1, 2]])])[name].result(120)
    until(lambda: in_sync() == [[1, 2]], "the follower")
    written = WrittenOutcomes(racks, namespace, 1, exists=True)
    written.sites["primary"]["client.rack"] = "near"
    return written


def test_a_search_finds_the_newest_record_that_the_leader_has(topic):
    with closing(OutputLookup(KafkaSettings.of(topic.sites["primary"]), "test")) as lookup:
        for index in range(1, 9):
            end = lookup.offsets(topic.name, [0])[0].stop
            topic.write([index])
            until(lambda end=end: lookup.offsets(topic.name, [0])[0].stop > end, "the commit at the leader")
            partition = open_partition(lookup, "primary", topic.name, 0, lookup.offsets(topic.name, [0])[0])
            assert partition.newest is not None
            assert partition.newest.number == index


def test_a_consumer_that_starts_just_after_a_commit_skips_nothing(topic):
    table = Table()
    for index in range(1, 9):
        topic.write([index])
        with closing(TableConsumer(topic.sites, table, namespace=topic.namespace)) as consumer:
            until(lambda index=index: len(consumer.table.rows) == index, f"outcome {index}", timeout_s=30)
    assert [row.outcome.index for row in table.rows] == list(range(1, 9))


def test_the_group_sync_leaves_no_replaced_topic_with_an_unread_entry(topic, racks):
    names = Names(topic.namespace, 2)
    racks.create(names.topic("outcomes"), 1, {})
    cluster = Cluster("primary", KafkaSettings.of(topic.sites["primary"]), names, ["billing"])
    sync = SiteSync(cluster, names, ["outcomes"], [0])
    try:
        for index in range(1, 9):
            read = {(topic.name, 0): Commit(cluster.lookup.offsets(topic.name, [0])[0].stop)}
            cluster.groups["billing"].move(read)
            topic.write([index])
            end = read[topic.name, 0].offset
            until(lambda end=end: cluster.lookup.offsets(topic.name, [0])[0].stop > end, "the commit at the leader")
            sync.leave_replaced("billing")
            assert cluster.groups["billing"].read([topic.name], [0]) == read
    finally:
        cluster.discard()
