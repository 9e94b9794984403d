"""Which version of a Source reads a record, what a tenant may read, and what ingest does while a version is pending."""

from __future__ import annotations

from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from finality.core.errors import Retry
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import Record
from finality.features.topics.clusters import is_allowed
from finality.features.topics.mapper import Mapper
from finality.features.topics.reader import MappingReader
from finality.features.topics.source_versions import Catalog, Version
from finality.options import TopicOptions
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context, Site
from support.contract_documents import DETERMINISTIC

PLACE = SourcePartition("jobs", "id-of-jobs", 0)
CONTEXT = Context(
    sites={"primary": Site({}), "dr": Site({})},
    topics=TopicOptions(allow={"acme": ("jobs*", "billing:inv*"), "*": ("public",), "root": ("*",)}),
)


def version(order, start, name="runs", topics=("jobs",), **more):
    spec = {"topics": list(topics or ()), "id": "id", "kind": f"v{order}", "phase": {"value": "FAILED"}}
    metadata = {"name": name, "tenant": "acme"}
    document = {"apiVersion": "finality.dev/v1alpha1", "kind": "Source", "metadata": metadata, "spec": spec}
    starts = {"primary": {PLACE.topic_id: [start]}}
    return Version("acme", name, order, order, 1_000 * order, document if topics else None, starts, **more)


def orders(versions, offsets, cluster="primary", place=PLACE):
    catalog = Catalog(versions, CONTEXT.sites)
    return [(found := catalog.version_at(cluster, place, offset)) and found.version.order for offset in offsets]


def test_a_version_starts_at_its_offset_and_a_removal_leaves_a_gap():
    versions = [version(1, 2), version(2, 5), version(3, 7, topics=None), version(4, 9)]
    assert orders(versions, range(10)) == [None, None, 1, 1, 1, 2, 2, None, None, 4]
    catalog = Catalog(versions, CONTEXT.sites)
    removed = Catalog(versions[:3], CONTEXT.sites)
    assert [catalog.next_read("primary", PLACE, offset) for offset in (0, 6, 7)] == [2, 6, 9]
    assert removed.next_read("primary", PLACE, 7) is None
    assert removed.free_from("primary", PLACE) == 7
    assert catalog.free_from("primary", PLACE) is None


def test_a_new_partition_or_a_recreated_topic_is_read_by_the_latest_version():
    versions = [version(1, 2), version(2, 5)]
    assert orders(versions, [0], place=PLACE._replace(partition=1)) == [2]
    assert orders(versions, [0], place=PLACE._replace(topic_id="another")) == [2]


def test_a_cluster_that_did_not_respond_keeps_the_previous_version():
    assert orders([version(1, 0), version(2, 5, unreached=("dr",))], [0, 9], "dr") == [1, 1]


@settings(DETERMINISTIC, max_examples=100)
@given(st.lists(st.tuples(st.sampled_from("ab"), st.booleans(), st.integers(0, 3), st.integers(0, 12)), max_size=8))
def test_no_later_version_changes_how_a_record_was_read(steps):
    versions = []
    end = 0
    read = {}
    for order, (name, reads, written, wanted) in enumerate(steps, 1):
        free = Catalog(versions, CONTEXT.sites).free_from("primary", PLACE)
        start = end if free is None else max(free, min(wanted, end) if reads else end)  # as `apply.py` chooses it
        versions.append(version(order, start, name, ("jobs",) if reads else None))
        end += written
        for offset, found in enumerate(orders(versions, range(end))):
            assert read.get(offset) in (None, found)
            read[offset] = found


@pytest.mark.parametrize(
    ("tenant", "cluster", "topic", "allowed"),
    [
        ("acme", "primary", "jobs-eu", True),
        ("acme", "dr", "jobs-eu", True),
        ("acme", "billing", "jobs-eu", False),
        ("acme", "billing", "invoices", True),
        ("acme", "primary", "invoices", False),
        ("other", "primary", "jobs-eu", False),
        ("other", "primary", "public", True),
        ("root", "billing", "invoices", False),
        ("root", "primary", "finality.notes", False),
        ("root", "primary", "__consumer_offsets", False),
    ],
)
def test_a_tenant_reads_only_what_is_allowed(tenant, cluster, topic, allowed):
    assert is_allowed(CONTEXT, tenant, cluster, topic) is allowed


class Topic:
    """One partition with four records, and the notes. `meanwhile` runs after a fetch and before the notes are read."""

    def __init__(self):
        self.versions = [version(1, 0)]
        self.position = 0
        self.is_paused = False
        self.meanwhile = self.trouble = None
        self.catalog = Catalog((), ())

    def poll(self, limit, timeout_s):
        batch = [
            RawRecord(PLACE, Record(0, at, None, b'{"id": "%d"}' % at, (), 1_500)) for at in range(self.position, 4)
        ]
        self.position = 4
        if self.meanwhile:
            self.meanwhile()
        return batch

    def hold(self, place, offset):
        self.position = offset

    def refresh(self):
        if self.trouble:
            raise self.trouble
        self.catalog = Catalog(self.versions, CONTEXT.sites)
        return self.catalog

    def want(self, topics):
        assert topics == ["jobs"]

    def release(self, place):
        pass


@pytest.fixture
def reading():
    topic = Topic()
    mapper = Mapper(CONTEXT)
    return topic, MappingReader(CONTEXT, "primary", topic, topic, mapper, lambda: ["jobs", "x"], Counter(), SERVICE_LOG)


def kinds(reader):
    return [reader.map(raw).events[0].job.split("/")[3] for raw in reader.poll(10, 0)]


def test_a_batch_waits_for_a_version_that_became_pending_while_it_was_fetched(reading):
    topic, reader = reading
    topic.meanwhile = lambda: topic.versions.append(version(2, 0, is_pending=True))
    assert kinds(reader) == []
    topic.meanwhile, topic.versions[-1] = None, version(2, 3)
    assert kinds(reader) == ["v1", "v1", "v1", "v2"]


def test_a_batch_is_kept_when_the_notes_cannot_be_read(reading):
    topic, reader = reading
    topic.meanwhile = lambda: setattr(topic, "trouble", Retry("no broker"))
    with pytest.raises(Retry):
        reader.poll(10, 0)
    topic.meanwhile = topic.trouble = None
    assert kinds(reader) == ["v1"] * 4


def test_records_after_a_removal_stay_unread_for_a_later_version(reading):
    topic, reader = reading
    topic.meanwhile = lambda: topic.versions.append(version(2, 2, topics=None))
    assert kinds(reader) == ["v1", "v1"]
    assert topic.position == 2


def test_records_from_before_a_version_was_applied_are_history(reading):
    topic, reader = reading
    topic.versions.append(version(2, 2))
    assert [reader.stored_at(raw) > raw.record.timestamp for raw in reader.poll(10, 0)] == [False, False, True, True]
