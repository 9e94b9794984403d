"""Where replication resumes when the offsets of the source are not those that the target's records name."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from finality.core.errors import DependencyError, IntegrityFault
from finality.core.records import COPY, CopyMark, Record, encode_copy
from finality.kafka import replication_resume

IGNORED = None  # a record that has no place, such as a repetition


class Tail:
    place = 0
    home = SimpleNamespace(site="dr")

    def take(self, record):
        self.place += 1
        return ""


def topic(*rows):
    """A row is an own record's value, or a copy's value with its place and its offset at the site that it came from."""
    values = [row if isinstance(row, tuple) else (row,) for row in rows]
    return [
        Record(0, offset, None, value, [(COPY, encode_copy(CopyMark(*mark)))] if mark else [])
        for offset, (value, *mark) in enumerate(values)
    ]


@pytest.fixture
def resume(monkeypatch):
    def read(site, name, partition, first, upto=None):
        return iter(site.records[first:upto])

    monkeypatch.setattr(replication_resume, "read_to_end", read)
    monkeypatch.setattr(replication_resume, "start_offsets", lambda site, name, partitions: {0: 0})
    monkeypatch.setattr(replication_resume, "end_offsets", lambda site, name, partitions: {0: len(site.records)})

    def source_offset(source, target):
        sites = (SimpleNamespace(records=records, servers="broker") for records in (source, target))
        return replication_resume.resume_copy(*sites, ("input", "input"), 0, Tail(), 0).source

    return source_offset


@pytest.mark.parametrize("ignored", [0, 1, 2, 50])
@pytest.mark.parametrize("values", [(b"a", b"b", b"c", b"d"), (b"a",) * 4], ids=["different", "equal"])
def test_a_failback_to_new_topics_resumes_after_the_last_record_of_the_standby(resume, ignored, values):
    standby = topic((values[0], 1, 0), (values[1], 2, 1 + ignored), values[2], values[3])
    new_generation = topic(*((value, offset + 1, offset) for offset, value in enumerate(values)), b"e")
    assert resume(new_generation, standby) == 4


def test_a_switchover_back_resumes_after_the_last_record_of_the_standby(resume):
    standby = topic((b"a", 1, 0), (b"b", 2, 2), b"c")
    assert resume(topic(b"a", IGNORED, b"b", IGNORED, (b"c", 3, 2), b"d"), standby) == 5
    with pytest.raises(DependencyError, match="does not yet contain record 3"):
        resume(topic(b"a", IGNORED, b"b"), standby)


@pytest.mark.parametrize("ignored", [0, 1, 50])
def test_a_third_site_follows_the_new_active_site(resume, ignored):
    copies = (b"a", 1, 0), (b"b", 2, 1 + ignored)
    assert resume(topic(*copies, (b"c", 3, 2 + ignored), b"d"), topic(*copies)) == 2


@pytest.mark.parametrize(
    ("source", "offset"),
    [
        (topic(b"a", b"b", (b"c", 3, 2), b"d", b"e"), 3),  # An own record is at the old offset.
        (topic(b"a", b"b", (b"c", 3, 2)), 3),  # The topic ends before the old offset.
        (topic(b"a", IGNORED, IGNORED, b"b", IGNORED, (b"c", 3, 2), b"d"), 6),
    ],
)
def test_a_third_site_follows_a_site_whose_topic_starts_with_its_own_records(resume, source, offset):
    assert resume(source, topic((b"a", 1, 0), (b"b", 2, 1), (b"c", 3, 3))) == offset


def test_a_third_site_finds_the_original_of_a_record_that_it_got_through_another_site(resume):
    third = topic((b"a", 1, 0), (b"b", 2, 1))
    assert resume(topic(b"a", IGNORED, b"b", b"c", (b"d", 4, 3)), third) == 3
    with pytest.raises(IntegrityFault, match="SOURCE_DIFFERS"):
        resume(topic(b"a", IGNORED, b"b", b"b", (b"d", 4, 3)), third)


@pytest.mark.parametrize(
    "source", [topic(b"a", b"x"), topic(b"a", b"x", (b"y", 3, 2)), topic((b"a", 1, 0), (b"x", 2, 1))]
)
def test_a_source_with_another_history_is_rejected(resume, source):
    with pytest.raises(IntegrityFault, match="SOURCE_DIFFERS"):
        resume(source, topic((b"a", 1, 0), (b"b", 2, 1)))
