"""The report analyses root failures, and prefers a label to the time window in which it failed."""

import json
from random import Random

import pytest
from msgspec.structs import replace

from finality.core.contracts.read_yaml import load_contract
from finality.core.event import Event
from finality.features.causes.from_files import Recording
from finality.features.causes.report import report_of, report_of_table
from finality.features.causes.run_table import Miss, Observation, RunTable
from support.histories.planted_causes import SECOND, START, planted_runs


def failed(said, **fields):
    return replace(said, outcome="VIOLATED", phase="FAILED", **fields)


def pipeline(upstream, downstream, gap=100):
    """The report on one upstream run and 30 runs that declare it with `after`, as the real fold judges them."""
    spec = {"selector": {"series": "load-*"}, "after": [{"series": "extract", "within": "1h"}], "settle": "none"}
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "loads"}}
    recording = Recording([load_contract(json.dumps({**head, "spec": spec}), "contract")[0]])
    for name, phase, at in [("extract", upstream, 0), *((f"load-{n}", downstream, gap) for n in range(30))]:
        start, end = (str(START + (at + offset) * SECOND) for offset in (0, 50))
        event = Event(job=f"default/a/b/run/{name}", series=name, phase=phase, start=start, end=end, at=end)
        recording.fold(event)
    recording.finish()
    return report_of(recording.latest())


@pytest.mark.parametrize("phase", ["SUCCEEDED", "FAILED", "SKIPPED"])
def test_misses_that_follow_from_an_upstream_failure_are_left_out(phase):
    report = pipeline("FAILED", phase)
    assert report.missed == 1
    assert report.dependants == 30
    assert [row.text for row in report.series] == ["extract (default)"]
    assert "30 further misses" in report.summary


def test_a_miss_after_a_healthy_upstream_run_is_a_root():
    assert pipeline("SUCCEEDED", "FAILED").missed == 30
    too_early = pipeline("SUCCEEDED", "SUCCEEDED", gap=10)
    assert [(row.pattern, row.missed) for row in too_early.patterns] == [("scheduling drift", 30)]


@pytest.mark.parametrize("seed", range(5))
def test_a_bad_node_is_found_inside_a_window_in_which_others_fail_too(seed):
    dice = Random(seed)
    runs = [
        failed(said) if 900 <= n < 1_250 and dice.random() < (0.95 if said.labels["node"] == "n1" else 0.3) else said
        for n, said in enumerate(planted_runs("none", seed, 3_000))
    ]
    assert report_of(runs).causes[0].when.get("labels.node") == "n1"


def test_a_window_does_not_say_that_open_runs_ended():
    runs = [
        replace(said, outcome="", phase="RUNNING", marks=("OVERDUE",), time=said.end, end="")
        if 200 <= n < 260
        else said
        for n, said in enumerate(planted_runs("none", 0))
    ]
    assert report_of(runs).causes[0].text.startswith("ended or became overdue between")


@pytest.mark.parametrize(("stored_s", "pattern"), [(-60, "late delivery"), (9_000, "job failure")])
def test_an_imported_failure_is_not_late_delivery(stored_s, pattern):
    times = {"end": str(START), "time": str(START + 9_000 * SECOND), "stored": str(START + stored_s * SECOND)}
    said = failed(next(planted_runs("none", 0)), kind="amendment", class_="outcome", **times)
    assert [row.pattern for row in report_of([said]).patterns] == [pattern]


def test_the_summary_names_the_error_and_does_not_call_a_time_window_a_cause():
    def observed(minute):
        miss = Miss(f"job-{minute}", message="disk full") if 120 <= minute < 150 else None
        return Observation(minute * 60 * SECOND, "load (acme)", {}, miss)

    report = report_of_table(RunTable(map(observed, range(320)), 1_000))
    assert report.causes[0].when.keys() == {"since", "until"}
    assert report.summary == (
        "30 of 320 runs missed their contract. 100% of the misses happened between 1970-01-01 02:00 and 02:30 UTC. "
        'The most frequent error is "disk full" (30 misses).'
    )
