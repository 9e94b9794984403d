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
SELECTOR = {"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}
# Each fetch of this follower waits for its whole timeout, so it learns of every commit three seconds late.
FOLLOWER = "broker.rack=near\nreplica.fetch.wait.max.ms=3000\nreplica.fetch.min.bytes=1000000\n"


@pytest.fixture(scope="module")
def racks(tmp_path_factory):
    """A cluster of three brokers, the second of which is in the rack `near`."""
    folder = tmp_path_factory.mktemp("racks")
    with Stack.start(folder, "racks", brokers=3, with_dr=False, overrides=SELECTOR, tied=True) as stack:
        follower = stack.brokers()[1]
        follower.kill()
        with (stack.home / "config" / f"{follower.name}.properties").open("a") as settings:
            settings.write(FOLLOWER)
        follower.start(180)
        yield KafkaCase(KafkaSettings.of({"bootstrap.servers": stack.primary.bootstrap}))


class FollowedTopic(WrittenOutcomes):
    """One partition, whose leader is the first broker and whose follower is the second."""

    def __init__(self, kafka):
        namespace = fresh_name()
        name = f"{namespace}.outcomes"

        def in_sync():
            partitions = kafka.admin.list_topics(name, timeout=30).topics[name].partitions
            return [sorted(one.isrs) for one in partitions.values()]

        kafka.admin.create_topics([NewTopic(name, 1, replica_assignment=[[1, 2]])])[name].result(120)
        until(lambda: in_sync() == [[1, 2]], "the follower")
        super().__init__(kafka, namespace, 1, exists=True)
        self.sites["primary"]["client.rack"] = "near"
        self.settings = KafkaSettings.of(self.sites["primary"])
        self.lookup = OutputLookup(self.settings, "test")

    def offsets(self):
        return self.lookup.offsets(self.name, [0])[0]

    def commit(self, index):
        """Write an outcome, and return as soon as the leader shows it."""
        end = self.offsets().stop
        self.write([index])
        until(lambda: self.offsets().stop > end, "the commit at the leader")


@pytest.fixture
def topic(racks):
    followed = FollowedTopic(racks)
    with closing(followed.lookup):
        yield followed


def test_a_search_finds_the_newest_record_that_the_leader_has(topic):
    for index in (1, 2):
        topic.commit(index)
        newest = open_partition(topic.lookup, "primary", topic.name, 0, topic.offsets()).newest
        assert newest is not None
        assert newest.number == index


def test_a_consumer_that_starts_just_after_a_commit_skips_nothing(topic):
    table = Table()
    for index in (1, 2, 3):
        topic.commit(index)
        with closing(TableConsumer(topic.sites, table, namespace=topic.namespace)) as consumer:
            until(lambda index=index: len(consumer.table.rows) == index, f"outcome {index}", timeout_s=30)
    assert [row.outcome.index for row in table.rows] == [1, 2, 3]


def test_the_group_sync_leaves_no_replaced_topic_with_an_unread_entry(topic, racks):
    names = Names(topic.namespace, 2)
    racks.create(names.topic("outcomes"), 1, {})
    cluster = Cluster("primary", topic.settings, names, ["billing"])
    offsets = cluster.groups["billing"]
    try:
        for index in (1, 2):
            read = {(topic.name, 0): Commit(topic.offsets().stop)}
            offsets.move(read)
            topic.commit(index)
            SiteSync(cluster, names, ["outcomes"], [0]).leave_replaced("billing")
            assert offsets.read([topic.name], [0]) == read
    finally:
        cluster.discard()
