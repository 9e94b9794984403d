"""Which source a record is of, and the names of sources."""

from __future__ import annotations

import random
from itertools import islice
from pathlib import Path

import pytest

from finality.core.errors import UsageError
from finality.sources.base import SourceSettings
from finality.sources.registry import NAMED, SOURCES, build, detect, pick, pin, source_by_name
from support.records.mapped_files import DATA, SHIPPED
from support.records.reduce_events import reduce_events
from support.records.sourced import map_record
from support.records.truth_tables import SETS, table_status, truth_of

RECORDS = [
    ("openlineage", DATA / "openlineage" / "events.ndjson.gz"),
    ("dbt", DATA / "dbt" / "structured-logs.jsonl.gz"),
    ("google-borg", DATA / "google-borg-2011" / "job-events-rare.csv"),
    ("google-borg", DATA / "google-borg-2011" / "task-events.csv.gz"),
    ("google-borg", SHIPPED / "borg-jobs.csv.gz"),
]
MADE = [
    ("canonical", b'{"at":"5", "job": "t/s/i/k/1"}', ()),
    ("kubernetes", b'{"object":{"spec":{},"status":{}}}', ()),
    ("kubernetes", b'{"object":{"kind":"Job","apiVersion":"batch/v1"}}', ()),
    ("cdevents", b'{"context":{"type":"dev.cdevents.taskrun.started.0.1.0"},"subject":{"id":"1"}}', ()),
    ("cloudevents", b'{"specversion":"1.0","id":"1","source":"/s","type":"t"}', ()),
    ("cloudevents", b"{}", (("content-type", b"application/cloudevents+json"),)),
    ("cloudevents", b"{}", (("content-type", b"application/json"), ("ce_specversion", b"1.0"))),
    ("cloudevents", b"{}", (("ce_specversion", b"1.0"),)),
]


@pytest.mark.parametrize(("name", "path"), RECORDS)
def test_real_records_are_detected_by_shape(name: str, path: Path) -> None:
    sources = build()
    for reading in islice(sources[name].read(path), 2000):
        found = detect(reading.value, reading.headers, sources.values())
        assert found is not None, reading.where
        assert found.name == name, reading.where


@pytest.mark.parametrize(("name", "value", "headers"), MADE)
def test_synthetic_records_are_detected_by_shape_or_headers(
    name: str, value: bytes, headers: tuple[tuple[str, bytes], ...]
) -> None:
    found = detect(value, headers, build().values())
    assert found is not None
    assert found.name == name


@pytest.mark.parametrize("value", [b"", b"hello", b"{}", b"[]", b"1,2,3", b"\xff\xfe", b'{"a":{"b":1}}'])
def test_unrecognized_record_matches_no_source(value: bytes) -> None:
    assert detect(value, (), build().values()) is None


@pytest.mark.parametrize(
    ("topic", "named", "source"),
    [
        ("team-a", None, "canonical"),  # by its shape
        ("dbt", None, "dbt"),  # by its topic, whatever it looks like
        ("dbt", b"slurm", "slurm"),  # by its header, whatever topic and shape say
        ("dbt", b"nobody", ""),
        ("dbt", b"\xff", ""),
    ],
)
def test_source_is_selected_by_header_then_topic_then_shape(topic: str, named: bytes | None, source: str) -> None:
    headers = [] if named is None else [(NAMED, named)]
    found = pick(build(), topic, b'{"at":"5", "job": "t/s/i/k/1"}', headers)
    assert (found.name if found else "") == source


def test_every_source_describes_input_order_and_identity_in_one_line() -> None:
    names = [kind.name for kind in SOURCES]
    assert len(set(names)) == len(names)
    assert {"canonical", "cloudevents", "cdevents", "google-borg", "openlineage", "dbt"} <= set(names)
    for source in build().values():
        for text in (source.takes, source.order, source.identity):
            assert text
            assert "\n" not in text
            assert len(text) <= 120, text


def test_a_source_is_found_by_its_name_with_its_settings() -> None:
    source = source_by_name("google-borg", SourceSettings(tenant="acme", instance="cell-a"))
    assert source.map(b"1,,5,4,0", ()).events[0].job == "acme/google-borg/cell-a/job/5"
    assert list(build({"dbt": SourceSettings(tenant="acme")})) == [kind.name for kind in SOURCES]


def test_unknown_source_name_gets_a_suggestion() -> None:
    with pytest.raises(UsageError, match="did you mean 'openlineage'"):
        source_by_name("open-lineage")
    with pytest.raises(UsageError, match="use one of"):
        source_by_name("zzz")
    with pytest.raises(UsageError, match="does not exist"):
        build({"nobody": SourceSettings()})


def test_a_topic_is_pinned_by_its_name_or_by_a_setting_whatever_its_records_look_like() -> None:
    sources = pin(build(), {"slurm": ("hpc",)})
    borg = b"1,,5,4,0"
    for topic, name in (("slurm", "slurm"), ("hpc", "slurm"), ("mixed", "google-borg"), ("google-borg", "google-borg")):
        found = pick(sources, topic, borg, ())
        assert found is not None
        assert found.name == name


def test_topic_cannot_be_pinned_to_two_sources() -> None:
    for topics in ({"slurm": ("dbt",)}, {"slurm": ("hpc",), "dbt": ("hpc",)}):
        with pytest.raises(UsageError, match="already"):
            pin(build(), topics)


def test_shuffled_duplicated_records_of_six_sources_reach_expected_states() -> None:
    sources = build()
    sets = [recorded for recorded in SETS if recorded.source != "google-borg"]
    readings = [row for one in sets for file in one.files for row in sources[one.source].read(file)] * 2
    random.Random(11).shuffle(readings)
    events = []
    for reading in readings:
        found = pick(sources, "mixed", reading.value, reading.headers)
        assert found is not None, reading.where
        events += map_record(found, reading).events
    told = {job: table_status(state.table_phase) for job, state in reduce_events(events).items()}
    assert told == {job: ending for recorded in sets for job, ending in truth_of(recorded).items()}
