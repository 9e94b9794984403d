"""A position continues only in the history in which it was read, also after a restore."""

import json

import pytest

from finality.consumer import MissingRecords
from finality.consumer.choose_source import Source
from finality.consumer.feed import Feed
from finality.consumer.locate import locate
from finality.consumer.position import Position
from finality.core.records import Record
from finality.core.results.output_record import Projected
from finality.features.group_sync.translate import last_shared
from unit.consumer.model_sites import STREAM, Sites
from unit.consumer.test_consumer_histories import Reader


def having_read(count):
    sites = Sites()
    reader = Reader(sites)
    sites.certify(count)
    reader.read()
    return sites, reader


def feed_at(topic, stored, hidden=0):
    """Return a feed that lives through several batches, and the offset at which it starts."""
    start = locate(Position.parse(stored, 0), topic.view(hidden), [])
    return Feed(Source(topic.home.site, topic.name, 0, 1), start), start.offset


@pytest.mark.parametrize("new", [1, 20, 100])
@pytest.mark.parametrize("has_hash", [True, False], ids=["current", "release 1.3"])
def test_a_restore_withdraws_the_entries_after_the_backup(new, has_hash):
    sites, reader = having_read(45)
    if not has_hash:
        reader.stored = json.dumps(
            {"source": "/finality/0001020304050607/0", "index": 45, "epoch": 1, "first_epoch": 1}
        )
    sites.restore(5)
    sites.certify(new)
    reader.catch_up()
    assert reader.undos == [5]
    assert len(reader.table) == 5 + new
    assert reader.table == sites.active.outcomes()


def test_a_second_restore_of_the_same_backup_withdraws_what_followed_the_first():
    sites, reader = having_read(9)
    for count in (10, 30):
        sites.restore(5)
        sites.certify(count)
        reader.catch_up()
    assert reader.undos == [5, 5]
    assert reader.table == sites.active.outcomes()


@pytest.mark.parametrize("kind", ["outcome", "delta"])
@pytest.mark.parametrize("last_read", ["outcome", "digest"])
def test_a_fork_without_a_filler_is_an_error(kind, last_read):
    sites, reader = having_read(9)
    sites.certify(1, last_read)
    reader.read()
    sites.restore(5, begins_epoch=False)
    sites.certify(5, kind)
    sites.certify(5)
    with pytest.raises(MissingRecords, match="has another entry at index 10 than the consumer has read"):
        reader.read()


@pytest.mark.parametrize("kind", ["outcome", "delta"])
def test_a_site_that_was_behind_delivers_nothing_once_it_has_another_entry_at_the_position(kind):
    sites, reader = having_read(10)
    sites.restore(5, begins_epoch=False)
    feed, offset = feed_at(sites.active, reader.stored)
    sites.certify(5, kind)
    sites.certify(5)
    assert feed.batch_of(sites.active.messages(offset, 100)) is None
    assert feed.needs_search


def test_a_site_that_was_behind_repeats_no_entry_when_it_catches_up():
    sites, reader = having_read(10)
    sites.replicate(4)
    feed, offset = feed_at(sites.standby, reader.stored)
    sites.certify(2)
    sites.replicate()
    assert [one.index for one in feed.batch_of(sites.standby.messages(offset, 100)).outcomes] == [11, 12]


def test_a_topic_that_begins_just_after_the_position_continues_it():
    sites, reader = having_read(10)
    sites.certify(2)
    sites.active.expire(11)
    reader.read()
    assert list(reader.table) == list(range(1, 13))


def test_a_position_on_the_filler_of_setup_resume_continues_at_another_site():
    sites = Sites()
    sites.certify(1, "delta")
    sites.replicate()
    mark = Projected(sites.active.history[0], "mark", "", 0, "", True).out(0, STREAM, None)
    sites.active.records.append(Record(0, 0, mark.key, mark.value, mark.headers))
    reader = Reader(sites)
    reader.read()
    sites.certify(2)
    sites.replicate()
    feed, offset = feed_at(sites.standby, reader.stored)
    assert [one.index for one in feed.batch_of(sites.standby.messages(offset, 100)).outcomes] == [2, 3]


def test_a_search_that_misses_the_newest_records_skips_none():
    sites, reader = having_read(10)
    sites.certify(3)
    feed, offset = feed_at(sites.active, reader.stored, hidden=3)
    assert [one.index for one in feed.batch_of(sites.active.messages(offset, 100)).outcomes] == [11, 12, 13]


def test_a_translation_stops_at_the_group_although_records_appear_during_its_search():
    sites = Sites()
    sites.certify(13)
    sites.replicate()
    target = sites.standby.view(hidden=3)
    assert target.newest.number == 10
    target._scan = sites.standby.view()._scan
    source = sites.active.view()
    assert last_shared(source, source.first_after(9), target).number == 10


def test_the_search_for_a_recent_position_reads_no_record_twice():
    sites, reader = having_read(50)
    sites.certify(5)
    sites.active.reads = 0
    locate(Position.parse(reader.stored, 0), sites.active.view(), [])
    assert sites.active.reads <= 55 + 2  # It looks at the newest records first.
