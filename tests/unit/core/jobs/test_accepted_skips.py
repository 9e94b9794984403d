"""From fold version 7 on, a skip that its contract accepts is SATISFIED, whatever else the contract requires."""

from __future__ import annotations

import pytest

from support.histories.small_partition import Partition

ACCEPTED = {"phase": ["SUCCEEDED", "SKIPPED"]}
ROWS = {"settle": "none", "targetState": {**ACCEPTED, "metrics": {"rows": "> 0"}}}
REQUIREMENTS = [
    ({"limits": {"runTime": "1h", "latency": "1h", "retries": 0}}, {}),
    (ROWS, {}),
    (ROWS, {"metrics": {"rows": "0"}}),
    ({"predicates": [{"name": "loaded", "cel": "metrics.rows > 0"}]}, {}),
    ({"stages": ["read", "write"]}, {}),
    ({"deadline": "5ns"}, {"created": 1}),
    ({"after": [{"series": "import"}], "evidenceWait": "5ns"}, {}),
]


def last_outcome(spec, phase, fields, fold=7):
    partition = Partition({"settle": "none", "targetState": ACCEPTED, **spec}, fold=fold)
    partition.event(phase, at=100, **fields)
    partition.tick(10)
    partition.tick(10)
    return next(entry for entry in partition.entries if entry["kind"] == "outcome")


@pytest.mark.parametrize(("spec", "fields"), REQUIREMENTS, ids=str)
def test_only_an_accepted_skip_under_version_7_needs_nothing_else(spec, fields):
    skip = last_outcome(spec, "SKIPPED", fields)
    assert skip["outcome"] == "SATISFIED"
    assert skip["delta"] == {}
    assert last_outcome(spec, "SUCCEEDED", fields)["outcome"] != "SATISFIED"
    assert last_outcome(spec, "SKIPPED", fields, fold=6)["outcome"] != "SATISFIED"


def test_a_success_without_its_metric_stays_unproven():
    assert last_outcome(ROWS, "SUCCEEDED", {})["outcome"] == "UNPROVEN"


def test_a_skip_that_is_not_accepted_is_violated():
    assert last_outcome({"targetState": {"metrics": {"rows": "> 0"}}}, "SKIPPED", {})["outcome"] == "VIOLATED"


def test_a_skip_that_another_ending_contradicts_is_unproven():
    partition = Partition({**ROWS, "settle": "5ns"})
    partition.event("SKIPPED", revision=1, at=1)
    partition.event("SUCCEEDED", revision=1, at=1)
    partition.tick(10)
    partition.tick(10)
    assert partition.outcomes() == ["outcome UNPROVEN"]


def test_a_job_that_is_open_at_the_switch_keeps_the_earlier_rule():
    later = "default/s/i/k/later"
    partition = Partition(ROWS, fold=6)
    partition.event("PENDING", at=1)
    partition.command(op="fold", fold=7)
    partition.event("SKIPPED", at=2)
    partition.event("SKIPPED", later, at=2)
    assert partition.outcomes() == ["outcome UNPROVEN"]
    assert partition.outcomes(later) == ["outcome SATISFIED"]
