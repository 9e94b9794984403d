"""Every job of our own sample records ends as its table says, and why, in any order of the records."""

from __future__ import annotations

import pytest

from finality.sources.registry import build, detect, source_by_name
from support.records.folded import folded
from support.records.mapped_files import DATA, event_orderings, map_file
from support.records.reduce_events import reduce_events
from support.records.sourced import read_table
from support.records.truth_tables import SETS

TABLES = [one for one in SETS if (one.files[0].parent / "jobs.expected.tsv").exists()]
NAMES = {one.source: one for one in TABLES}


def events_of_set(recorded):
    source = source_by_name(recorded.source)
    return [event for file in recorded.files for event in map_file(source, file).events]


def phases(events):
    """What the fold makes of them: phase and reason of each job."""
    jobs = folded(events).items()
    return {key: ("CONFLICT", "") if job.conflict else (job.phase, job.reason) for key, job in jobs}


def test_ci_and_kubernetes_sources_have_expected_job_tables():
    assert {"github", "gitlab", "jenkins", "kubernetes"} <= set(NAMES)


@pytest.mark.parametrize("name", NAMES)
def test_every_job_reaches_its_expected_state_in_any_order(name):
    rows = read_table(DATA / NAMES[name].files[0].parent.name / "jobs.expected.tsv")
    truth = {f"default/{name}/default/{row['job']}": (row["expected"], row["reason"]) for row in rows}
    assert len(truth) == len(rows) > 10
    for how, events in event_orderings(events_of_set(NAMES[name])):
        found = {
            key: (state.phase, "" if state.phase == "CONFLICT" else state.reason)
            for key, state in reduce_events(events).items()
        }
        assert found == truth, how
        assert phases(events) == truth, how


@pytest.mark.parametrize("name", NAMES)
def test_every_record_is_detected_by_shape(name):
    sources = build()
    for file in NAMES[name].files:
        for reading in sources[name].read(file):
            found = detect(reading.value, reading.headers, sources.values())
            assert found is not None, reading.where
            assert found.name == name, reading.where
