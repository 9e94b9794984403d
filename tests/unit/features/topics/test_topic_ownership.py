"""A tenant's pattern has no effect on topics that the allow-list does not give to that tenant."""

from collections import Counter
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from finality.api.backend.freshness import Freshness
from finality.api.backend.status import DeadLetterTopics
from finality.api.caller_identity import Principal
from finality.api.operations import dead_letters
from finality.api.operations.caller import Caller
from finality.core.errors import UsageError
from finality.core.notes import Notes
from finality.features.topics import apply, catalog_follower
from finality.features.topics.mapper import Mapper
from finality.features.topics.reader import MappingReader
from finality.features.topics.source_versions import VERSIONS, Applied, Catalog
from finality.runtime.service_log import SERVICE_LOG
from unit.features.topics.test_source_versions import CONTEXT, PLACE, Topic, version


def with_pattern(order, start, pattern, tenant="red"):
    row = version(order, start, "feed")
    row.document["metadata"]["tenant"] = tenant
    row.document["spec"] |= {"topics": [], "topicPattern": pattern}
    return replace(row, tenant=tenant)


def tenants_read(topic, followed):
    mapper = Mapper(CONTEXT)
    reader = MappingReader(CONTEXT, "primary", topic, followed, mapper, lambda: ["jobs"], Counter(), SERVICE_LOG)
    return [reader.map(raw).events[0].job.split("/")[0] for raw in reader.poll(10, 0)]


HISTORY = [with_pattern(1, 0, "red.*"), version(2, 0), with_pattern(3, 1, "*"), with_pattern(4, 3, "red.*")]


@pytest.mark.parametrize("count", [3, 4], ids=["wide pattern", "corrected pattern"])
def test_the_permitted_tenant_gets_every_record(monkeypatch, count):
    notes = Notes()
    for row in HISTORY[:count]:
        VERSIONS.put(notes, f"{row.tenant}/{row.name}/{row.order}", row, 1)
    monkeypatch.setattr(catalog_follower, "NotesTail", lambda *_: SimpleNamespace(notes=notes, catch_up=dict))
    assert tenants_read(Topic(), catalog_follower.FollowedCatalog(CONTEXT, ())) == ["acme"] * 4


def test_the_reader_checks_each_record_whatever_the_catalog_says():
    topic = Topic()
    topic.versions = HISTORY
    assert tenants_read(topic, topic) == ["acme"]
    assert topic.position == 1


def test_dead_letters_of_a_topic_without_an_owner_are_not_public():
    letter = SimpleNamespace(origin=PLACE, job="")
    caller = Caller(Principal("r", "operator", frozenset({"red"})))
    for owners, visible in ((set(), []), ({"red", "blue"}, []), ({"red"}, [letter])):
        backend = Mock()
        backend.status.dead_letters.return_value = ([letter], DeadLetterTopics(owners={PLACE.topic_id: owners}))
        assert list(dead_letters.visible_dead_letters(caller, backend, Freshness.CURRENT)[0]) == visible


def test_only_a_permitted_pattern_blocks_another_source(monkeypatch):
    wanted = version(2, 0)
    topics = {"primary": ["jobs"]}
    wanted.document["spec"]["start"] = "earliest"
    change = apply.Change("acme", "runs", Applied(wanted, frozenset()).document)
    with pytest.raises(UsageError, match="another tenant also reads"):
        apply._plan(CONTEXT, Catalog([with_pattern(1, 0, "*", "root")], CONTEXT.sites), [change], topics)
    before = Catalog([with_pattern(1, 0, "*")], CONTEXT.sites)
    assert apply._plan(CONTEXT, before, [change], topics)[0].topics == ["jobs"]
    monkeypatch.setattr(apply, "clusters_of", lambda _: {"primary": None})
    monkeypatch.setattr(apply, "describe", lambda *_: (PLACE.topic_id, 1))
    monkeypatch.setattr(apply, "start_offsets", lambda *_: {0: 0})
    monkeypatch.setattr(apply, "end_offsets", lambda *_: {0: 9})
    assert apply.with_offsets(CONTEXT, before, wanted, topics).starts == {"primary": {PLACE.topic_id: [0]}}
