"""What `relative`, `after` and `followedBy` mean, shown by dry runs."""

from __future__ import annotations

import json

import pytest
import yaml

from support.across_runs.dependent_runs import MINUTE, SECOND, SPECS, contract, document, dry_run, key, run
from support.command import finality

HOUR = 60 * MINUTE
DAY = 1440 * MINUTE
MIDNIGHT = 20_577 * DAY  # Monday, 2026-05-04
END = run("other", 0, MIDNIGHT + 40 * DAY, None)


def command(tmp_path, verb, documents, *words):
    (tmp_path / "c.yaml").write_text(yaml.safe_dump_all(documents))
    return finality("contracts", verb, "c.yaml", *words, folder=tmp_path)


def judged(tmp_path, name, spec, events, number=0):
    said = dry_run([contract(name, spec)], [*events, *END], tmp_path).said[key(name, number)]
    (finding,) = said["evidence"]["items"].values()
    return said["outcome"], finding["actual"], finding["job"].rpartition("/")[2]


@pytest.mark.outside_data
@pytest.mark.parametrize(
    ("case", "documents", "violated"),
    [
        ("t3-twice-its-usual", {"load": {"relative": {"runTime": {"atMost": "2x", "last": 5}}}}, "load-0506 load-0508"),
        (
            "t3-only-after-upstream",
            {"import": {}, "report": {"after": [{"series": "import"}]}},
            "import-0505 report-0505 report-0506",
        ),
    ],
)
def test_the_shared_cases_have_their_expected_outcomes(outside_data, tmp_path, case, documents, violated):
    events = outside_data.parent / "cases" / case / "events.ndjson"
    answer = command(tmp_path, "dry-run", [document(*row) for row in documents.items()], events, "--json")
    outcomes = {row["job"].rpartition("/")[2]: row["outcome"] for row in json.loads(answer.out)["results"]}
    assert outcomes == dict.fromkeys(outcomes, "SATISFIED") | dict.fromkeys(violated.split(), "VIOLATED")
    assert len(outcomes) >= 6


def loads(*minutes):
    return [
        event
        for day, length in enumerate(minutes)
        for event in run(
            "load",
            day,
            MIDNIGHT + day * DAY,
            MIDNIGHT + day * DAY + abs(length) * MINUTE,
            "FAILED" if length < 0 else "SUCCEEDED",
        )
    ]


@pytest.mark.parametrize(
    ("minutes", "expected"),
    [
        ((10, 30, 20, 40), ("SATISFIED", "40m, 2x the median of 3 runs (20m)", "load-0")),
        ((99, 10, 30, -1, 20, 41), ("VIOLATED", "41m, 2.05x the median of 3 runs (20m)", "load-1")),
        ((10, *[-1] * 30, 10, 10, 21), ("VIOLATED", "21m, 2.1x the median of 3 runs (10m)", "load-0")),
        ((10, 10, 500), ("SATISFIED", "8h20m; 2 of 3 earlier runs known", "load-0")),
    ],
)
def test_the_baseline_is_the_median_of_the_last_successful_runs(tmp_path, minutes, expected):
    spec = {"relative": {"runTime": {"atMost": "2x", "last": 3}}}
    assert judged(tmp_path, "load", spec, loads(*minutes), len(minutes) - 1) == expected


@pytest.mark.parametrize(
    ("rows", "outcome"),
    [("89.99", "VIOLATED"), ("90", "SATISFIED"), ("110", "SATISFIED"), ("111", "VIOLATED"), ("", "UNPROVEN")],
)
def test_a_metric_stays_near_the_previous_run(tmp_path, rows, outcome):
    spec = {"relative": {"metrics.rows": {"atLeast": "0.9x", "atMost": "1.1x", "of": "previous"}}}
    events = run("load", 0, MIDNIGHT, MIDNIGHT + 1, metrics={"rows": "100"})
    events += run("load", 1, MIDNIGHT + DAY, MIDNIGHT + DAY + 1, metrics={"rows": rows} if rows else {})
    assert judged(tmp_path, "load", spec, events, 1)[0] == outcome


def imported(start_h, end_h, number=0, **fields):
    return run("import", number, MIDNIGHT + start_h * HOUR, end_h and MIDNIGHT + end_h * HOUR, **fields)


@pytest.mark.parametrize(
    ("term", "upstream", "expected"),
    [
        ({}, imported(1, 2), ("SATISFIED", "SATISFIED, 1h before this run", "import-0")),
        ({}, imported(-1, 2), ("SATISFIED", "SATISFIED, 1h before this run", "import-0")),
        ({}, imported(1, 2, phase="FAILED"), ("VIOLATED", "VIOLATED", "import-0")),
        ({}, imported(1, 4), ("VIOLATED", "had not ended when this run started", "import-0")),
        ({}, imported(1, 2) + imported(2, None, 1), ("VIOLATED", "had not ended when this run started", "import-1")),
        ({}, imported(4, 5), ("VIOLATED", "no run earlier in the same day", "")),
        ({}, imported(-2, -1), ("VIOLATED", "no run earlier in the same day", "")),
        ({"zone": "Europe/Rome"}, imported(-2, -1), ("SATISFIED", "SATISFIED, 4h before this run", "import-0")),
        ({"period": "month"}, imported(-50, -49), ("SATISFIED", "SATISFIED, 2d4h before this run", "import-0")),
        ({"period": "week"}, imported(-2, -1), ("VIOLATED", "no run earlier in the same week", "")),
        ({"within": "4h"}, imported(-2, -1), ("SATISFIED", "SATISFIED, 4h before this run", "import-0")),
        ({"within": "3h"}, imported(-2, -1), ("VIOLATED", "no run in the 3h before", "")),
        (
            {},
            [{**event, "job": "other/canonical/default/run/x"} for event in imported(1, 2)],
            ("VIOLATED", "no run earlier in the same day", ""),
        ),
    ],
)
def test_the_newest_upstream_run_of_the_period_decides(tmp_path, term, upstream, expected):
    events = upstream + run("report", 0, MIDNIGHT + 3 * HOUR, MIDNIGHT + 5 * HOUR)
    assert judged(tmp_path, "report", {"after": [{"series": "import", **term}]}, events) == expected


def test_a_backfill_depends_on_the_upstream_run_for_its_own_slot(tmp_path):
    old = {"slot": str(MIDNIGHT - 9 * DAY)}
    events = imported(-1, 1, "old", phase="FAILED", **old) + imported(1, 2, "new", slot=str(MIDNIGHT))
    events += run("report", 0, MIDNIGHT + 3 * HOUR, MIDNIGHT + 4 * HOUR, **old)
    assert judged(tmp_path, "report", {"after": [{"series": "import"}]}, events)[::2] == ("VIOLATED", "import-old")


def edge(confidence, request="r1"):
    fields = {
        "metrics": {"confidence": confidence} if confidence else {},
        "labels": {"request": request} if request else {},
    }
    return run("edge", 0, MIDNIGHT, MIDNIGHT + SECOND, **fields)


def cloud(delay, request="r1"):
    return run("cloud", request, MIDNIGHT + SECOND + delay, None, labels={"request": request})


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        (edge("0.8") + cloud(5 * MINUTE), ("SATISFIED", "followed after 5m", "cloud-r1")),
        (edge("0.8") + cloud(5 * MINUTE + 1), ("VIOLATED", "no run followed within 5m", "")),
        (edge("0.9") + cloud(MINUTE, "r2"), ("VIOLATED", "no run followed within 5m", "")),
        (edge("0.9") + cloud(-MINUTE), ("VIOLATED", "no run followed within 5m", "")),
        (edge("0.79"), ("SATISFIED", "not required", "")),
        (edge("") + cloud(MINUTE), ("UNPROVEN", "the condition is MISSING", "")),
        (edge("0.9", "") + cloud(MINUTE), ("UNPROVEN", "the label request is MISSING", "")),
    ],
)
def test_a_confident_edge_result_needs_a_cloud_job_for_the_same_request(tmp_path, events, expected):
    assert judged(tmp_path, "edge", SPECS["edge"], events) == expected


def test_a_job_is_open_if_the_recording_ends_before_its_follow_up_is_due(tmp_path):
    (result,) = dry_run([contract("edge", SPECS["edge"])], edge("0.9"), tmp_path).results()
    assert result["outcome"] == "OPEN"


@pytest.mark.parametrize(
    ("spec", "code", "advice"),
    [
        (
            {"targetState": {"metrics": {"rows": "<= 10%"}}},
            2,
            "{metrics.rows: {atLeast: 0.9x, atMost: 1.1x, of: previous}}",
        ),
        ({"targetState": {"metrics": {"rowCount": ">= 90%"}}}, 2, "{metrics.rowCount: {atLeast: 0.9x, of: previous}}"),
        ({"targetState": {"metrics": {"null_rows": "<= 10%"}}}, 0, "warning: compares the value itself with 10"),
        ({"targetState": {"metrics": {"rows": "<= 2x"}}}, 2, "write relative: {metrics.rows: {atMost: 2x}}"),
        ({"limits": {"runTime": "2x"}}, 2, "write relative: {runTime: {atMost: 2x}}"),
        ({"relative": {"runTime": {"atMost": "10%"}}}, 2, "1.1x for 10% more"),
        ({"dependsOn": ["import"]}, 2, "did you mean 'after'?"),
        ({"after": [{"series": "a", "zone": "Mars/Base"}]}, 2, "not a known time zone"),
    ],
)
def test_a_mistake_is_reported_with_the_right_spelling(tmp_path, spec, code, advice):
    answer = command(tmp_path, "check", [document("load", spec)])
    assert answer.code == code, answer
    assert advice in answer.out + answer.err, answer


def test_a_percentage_of_a_share_stays_valid(tmp_path):
    metrics = {"error_rate": "<= 10%", "accuracy": ">= 92%", "failedRowsPct": "< 1%"}
    answer = command(tmp_path, "check", [document("load", {"targetState": {"metrics": metrics}})])
    assert answer.code == 0
    assert "warning" not in answer.out + answer.err
