"""The validator's evidence sender between real folds and a real job index."""

from __future__ import annotations

import pytest

from support.across_runs.dependent_runs import MINUTE, SECOND, SPECS, contract, key, run
from support.across_runs.indexed_site import IndexedSite

START = 480_000 * 60 * MINUTE


@pytest.fixture
def site(tmp_path):
    made = IndexedSite(tmp_path / "index.sqlite", [contract(name, spec) for name, spec in SPECS.items()])
    made.tick(START)
    made.start_validator()
    made.validate()
    yield made
    made.close()


def finish(site, name, number=0, **fields):
    site.run_until(site.time + MINUTE, 10 * SECOND)
    for event in run(name, number, site.time - SECOND, site.time, **fields):
        site.event(event)


def outcomes(site, job):
    return [(entry["kind"], entry["outcome"]) for entry in site.entries if entry["job"] == job and "outcome" in entry]


def edge(site):
    finish(site, "edge", labels={"request": "r"}, metrics={"confidence": "0.9"})


def test_evidence_arrives_within_the_settle_window_and_is_sent_once(site):
    finish(site, "import")
    finish(site, "report", metrics={"rows": "1"})
    site.run_until(site.time + 32 * SECOND, SECOND)
    assert outcomes(site, key("report")) == [("outcome", "SATISFIED")]
    site.start_validator()
    site.run_until(site.time + MINUTE, 10 * SECOND)
    assert [kind for _, kind, _ in site.log].count(b"evidence") == 2


def test_a_follow_up_is_missing_only_once_log_time_has_passed_its_window(site):
    edge(site)
    ended = site.time
    site.run_until(ended + 5 * MINUTE, 10 * SECOND)
    site.validate(50)
    assert (outcomes(site, key("edge")), site.latest_entries[key("edge")]["class"]) == ([], "pending")
    site.run_until(ended + 5 * MINUTE + 10 * SECOND, SECOND)
    assert outcomes(site, key("edge")) == [("outcome", "VIOLATED")]
    site.event(run("cloud", 0, ended + MINUTE, None, labels={"request": "r"})[0])
    site.validate(3)
    assert outcomes(site, key("edge"))[1:] == [("amendment", "SATISFIED")]


def test_a_follow_up_ends_the_wait_at_once(site):
    edge(site)
    finish(site, "cloud", labels={"request": "r"})
    site.validate(3)
    assert outcomes(site, key("edge")) == [("outcome", "SATISFIED")]


def test_jobs_that_ended_unproven_during_an_outage_are_amended(site):
    site.kill_validator()
    finish(site, "import")
    site.run_until(site.time + 12 * MINUTE, 30 * SECOND)
    site.start_validator()
    site.validate(3)
    assert outcomes(site, key("import")) == [("outcome", "UNPROVEN"), ("amendment", "SATISFIED")]


def test_a_record_that_kafka_rejects_is_counted_and_sent_again(site):
    site.error = "TOPIC_AUTHORIZATION_FAILED"
    finish(site, "import")
    site.run_until(site.time + MINUTE, SECOND)
    assert 4 <= {row.name: row.value for row in site.sender.metrics()}["finality_evidence_errors_total"] <= 7
    site.error = ""
    site.run_until(site.time + 15 * SECOND, SECOND)
    assert outcomes(site, key("import")) == [("outcome", "SATISFIED")]


def test_an_upstream_run_that_has_left_the_index_changes_no_outcome(site):
    finish(site, "import")
    finish(site, "report", metrics={"rows": "1"})
    site.run_until(site.time + MINUTE, 10 * SECOND)
    site.prune(key("import"))
    site.start_validator()
    site.run_until(site.time + MINUTE, 10 * SECOND)
    assert site.jobs.job(key("import")) is None
    assert outcomes(site, key("report")) == [("outcome", "SATISFIED")]
