"""The ranking finds planted causes, and invents none."""

from __future__ import annotations

from fractions import Fraction
from itertools import combinations, product
from math import exp

import pytest
from msgspec.structs import replace

from finality.features.causes import run_table, sample
from finality.features.causes.report import report_of
from finality.features.causes.run_table import Observation, RunTable, message_pattern
from finality.features.causes.significance import Cell, strength, surprise
from support.histories.planted_causes import PLANTED, SECOND, START, planted_runs

SEEDS = range(100)


def whens(runs):
    return [cause.when for cause in report_of(runs).causes]


def failed(said, **fields):
    return replace(said, outcome="VIOLATED", phase="FAILED", **fields)


@pytest.mark.slow
@pytest.mark.parametrize("kind", PLANTED)
def test_the_planted_cause_ranks_first_in_95_of_100_histories(kind):
    found = [whens(planted_runs(kind, seed)) for seed in SEEDS]
    assert sum(causes[:1] == [PLANTED[kind]] for causes in found) >= 95
    assert sum(len(causes) > 1 for causes in found) <= 5


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["none", "bad series"])
def test_at_most_5_of_100_histories_without_a_cause_report_one(kind):
    assert sum(bool(whens(planted_runs(kind, seed))) for seed in SEEDS) <= 5


def test_the_label_of_a_bad_series_is_a_cause_only_if_the_series_are_hidden():
    runs = list(planted_runs("bad series", 0, 1_500))
    report = report_of(runs)
    assert report.causes == []
    assert report.unexplained == report.missed
    assert "no common cause" in report.summary
    assert report.series[0].text == "load-0 (acme)"
    assert whens(replace(said, series="") for said in runs) == [{"labels.team": "legacy"}]


@pytest.mark.parametrize("is_sampled", [False, True])
def test_reported_counts_are_exact_with_or_without_sampling(is_sampled, monkeypatch):
    if is_sampled:
        monkeypatch.setattr(sample, "_MAX_MISSES", 150)
        monkeypatch.setattr(sample, "_MAX_MET", 300)
    runs = list(planted_runs("node", 0, 2_000))
    inside = [said for said in runs if said.labels["node"] == "n3"]
    hits, misses = ([said.job for said in some if said.outcome == "VIOLATED"] for some in (inside, runs))
    report = report_of(runs, by="")
    (cause,) = report.causes
    without = (len(misses) - len(hits)) / (len(runs) - len(inside))
    assert cause.jobs == len(inside)
    assert cause.missed == len(hits)
    assert report.unexplained == len(misses) - len(hits)
    assert cause.share == pytest.approx(len(hits) / len(misses), abs=1e-4)
    assert cause.risk_ratio == pytest.approx(len(hits) / len(inside) / without, abs=0.01)
    assert cause.adjusted_risk_ratio == pytest.approx(cause.risk_ratio, rel=0.3)
    assert cause.examples == hits[:-6:-1]
    top = report.heat_map.rows[0]
    assert report.heat_map.label == "node"
    assert top.value == "n3"
    assert sum(top.jobs) == len(inside)
    assert sum(top.missed) == len(hits)


def test_a_cause_that_starts_midway_says_when_it_began():
    (cause,) = report_of(planted_runs("midway", 0)).causes
    assert "2026-03-02T04:45" < cause.began < "2026-03-02T05:30"  # planted at 05:00


def test_a_cause_that_lasts_only_briefly_is_found_with_its_window():
    runs = planted_runs("none", 0, 6_000)
    hit = [failed(said) if 3_000 <= n < 3_150 and said.labels["node"] == "n1" else said for n, said in enumerate(runs)]
    (when,) = whens(hit)
    assert when["labels.node"] == "n1"
    assert when["since"] < "2026-03-04T03" < when["until"]


def test_two_causes_are_both_found_and_the_zone_of_the_bad_node_is_not():
    runs = [
        replace(said, labels=said.labels | {"zone": "east" if said.labels["node"] < "n3" else "west"})
        for said in planted_runs("node", 0)
    ]
    runs = [failed(said) if said.labels["user"] == "u7" else said for said in runs]
    assert whens(runs) == [{"labels.node": "n3"}, {"labels.user": "u7"}]


def test_an_outage_is_a_time_window():
    (when,) = whens(failed(said) if 200 <= n < 260 else said for n, said in enumerate(planted_runs("none", 0)))
    assert when.keys() == {"since", "until"}
    assert "2026-03-02T03:00" < when["since"] < "2026-03-02T03:40"
    assert "2026-03-02T04:00" < when["until"] < "2026-03-02T04:40"


@pytest.mark.parametrize(
    ("fields", "when"),
    [
        ({"message": "disk /dev/sda{} is full"}, {"message": "disk /dev/sda# is full"}),
        ({"reason": "OOM"}, {"reason": "OOM"}),
    ],
)
def test_an_error_that_dominates_is_a_cause(fields, when):
    runs = [
        failed(said, **{name: text.format(n) for name, text in fields.items()}) if n % 3 == 0 else said
        for n, said in enumerate(planted_runs("none", 0))
    ]
    assert whens(runs) == [when]


def test_an_error_that_only_repeats_a_label_is_dropped():
    runs = [
        replace(said, message="disk is full") if said.message and said.labels["node"] == "n3" else said
        for said in planted_runs("node", 0)
    ]
    assert whens(runs) == [{"labels.node": "n3"}]


def test_six_misses_on_one_node_are_enough():
    runs = [replace(said, outcome="SATISFIED", series="one") for said in planted_runs("none", 0, 60)]
    runs = [replace(said, labels={"node": f"n{n % 6}"}) for n, said in enumerate(runs)]
    assert whens(failed(said) if n in (3, 9, 21, 33, 45, 57) else said for n, said in enumerate(runs)) == [
        PLANTED["node"]
    ]


@pytest.mark.parametrize("fields", [{"outcome": "SATISFIED"}, {"outcome": "VIOLATED", "message": ""}])
@pytest.mark.parametrize("count", [0, 1, 50])
@pytest.mark.parametrize("end", ["", str(START), str(2**63 - 1), str(-(2**63) + 1)])
def test_runs_that_all_ended_alike_have_no_cause(fields, count, end):
    report = report_of((replace(said, end=end, **fields) for said in planted_runs("none", 0, count)), by="node")
    assert report.jobs == count
    assert report.causes == []


def test_open_and_cancelled_runs_and_reruns_do_not_count():
    said = next(planted_runs("none", 0))
    assert (
        report_of([replace(said, outcome=""), replace(said, outcome="CANCELLED"), failed(said, marks=("RERUN",))]).jobs
        == 0
    )


def test_both_limits_are_reported(monkeypatch):
    cut, whole = (report_of(planted_runs("node", 0), most) for most in (500, 600))
    assert (cut.jobs, cut.truncated, whole.truncated) == (500, True, False)
    assert sum(pattern.missed for pattern in cut.patterns) == cut.missed
    monkeypatch.setattr(run_table, "_MAX_BYTES", 1)
    monkeypatch.setattr(run_table, "_AT_ONCE", 100)
    assert report_of(planted_runs("node", 0)).truncated


def test_a_label_is_not_confused_with_text_that_looks_like_it():
    labels = [{"node": "n3"}, {"node": "n33"}, {'x"node': "n3"}, {"a": ',"node":"n3"\n{'}, {}, {"a": "", "node": "n3"}]
    runs = RunTable((Observation(SECOND, "s", one) for one in labels), 10)
    assert list(runs.with_label("node", "n3")) == [1, 0, 0, 0, 0, 1]
    assert list(runs.labels_of(range(6))) == list(enumerate(labels))


@pytest.mark.parametrize(
    ("message", "pattern"),
    [
        ("timeout after 30.5s on 10.0.0.7:5432\nTraceback", "timeout after #s on #"),
        ("run 0b9f3c1e-77aa-4c1d-9d58-3f1e2a6b7c8d failed", "run # failed"),
        ("container app exited with 137", "container app exited with 137"),
        ("The run scheduled for 2026-12-30T04:26Z had not started", "The run scheduled for [time] had not started"),
        ("no lock since 2026-12-30 04:26:01.250+01:00", "no lock since [time]"),
        ("FAILED, ExitCode 1:0", "FAILED, ExitCode 1:0"),
    ],
)
def test_a_message_pattern_masks_variable_parts(message, pattern):
    assert message_pattern(message) == pattern


def test_the_p_value_equals_a_count_of_all_arrangements():
    cells = [Cell(3, 3, 8, 3), Cell(4, 3, 9, 4)]
    totals = [
        [sum(one < cell.jobs for one in chosen) for chosen in combinations(range(cell.all_jobs), cell.all_missed)]
        for cell in cells
    ]
    sums = [sum(both) for both in product(*totals)]
    exact = Fraction(sum(total >= 6 for total in sums), len(sums))
    assert exp(-surprise(cells, 6.0)) == pytest.approx(float(exact))
    assert exp(-strength(cells)) > exact
