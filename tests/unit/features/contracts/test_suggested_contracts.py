"""Suggested contracts recover planted schedules, rarely flag fresh runs, and are valid whatever a series is called."""

from __future__ import annotations

import json
import random
from collections import Counter

import pytest
from typer.testing import CliRunner

from finality.cli.contracts import app
from finality.core.contracts.quantity import parse_duration
from finality.core.contracts.read_yaml import load_contract
from finality.core.errors import UsageError
from finality.core.event import encode_event
from finality.features.contracts.dry_run import Rehearsal
from finality.features.contracts.given import Given
from finality.features.contracts.limit_inference import metric_bounds
from finality.features.contracts.schedule_inference import cadence_of
from finality.features.contracts.series_draft import draft_series
from finality.features.contracts.stored_runs import Effort
from finality.features.contracts.suggest import suggest_from_events
from finality.features.schedules.validation_and_slots import slots
from finality.index.runs import StoredRun
from support.across_runs.planted_series import DAY, START, GeneratedSeries, generate_series
from support.command import faults_of

LEARNED = START + 45 * DAY
TRIED = START + 66 * DAY


def is_recovered(series, expect):
    if series.kind == "irregular" or expect is None:
        return series.kind == "irregular" and expect is None
    if series.kind == "interval":
        return bool(expect.every) and abs(parse_duration(expect.every) / 1e9 - series.every) <= 300
    due = series.due(LEARNED, LEARNED + 60 * DAY)
    found = slots(expect, int(due[0] - 1_000) * 10**9) if expect.cron else [0] * len(due)
    return all(abs(slot / 1e9 - at) <= max(60, series.jitter) for at, slot in zip(due, found, strict=False))


@pytest.mark.release
def test_planted_schedules_are_recovered_and_fresh_runs_are_rarely_flagged():
    series = generate_series(200)
    past = [event for one in series for event in one.events(1, START, LEARNED, faults=0.03)]
    found = suggest_from_events(sorted(past, key=lambda event: event.at), "UTC", Effort(10**6, 10**6))
    contracts = {one.series: load_contract(one.text, "")[0] for one in found.contracts}
    wrong = [one for one in series if one.name not in contracts or not is_recovered(one, contracts[one.name].expect)]
    rehearsal = Rehearsal(list(contracts.values()))
    for event in sorted((event for one in series for event in one.events(2, LEARNED, TRIED)), key=lambda one: one.at):
        rehearsal.fold(event)
    rehearsal.finish()
    outcomes = Counter(row["outcome"] for row in rehearsal.results())
    flagged = sum(one.flagged for one in found.contracts) / len(past)
    assert len(wrong) <= 2
    assert outcomes["SATISFIED"] > 0.99 * outcomes.total() > 4_000
    assert 0.02 < flagged < 0.045  # These are the planted outliers.


@pytest.mark.parametrize(
    ("kind", "zone", "cron"),
    [
        ("daily", "UTC", "30 5 * * *"),
        ("weekdays", "Europe/Zurich", "30 5 * * 1-5"),
        ("twice", "America/Chicago", "30 5,14 * * *"),
        ("office", "Asia/Tokyo", "30 9-13 * * 1-5"),
    ],
)
def test_the_line_is_written_in_the_given_zone(kind, zone, cron):
    starts = [
        int(event.start) / 1e9
        for event in GeneratedSeries("a", kind, zone, 330, 90, 60).events(1, START, LEARNED, 0.03)
    ]
    assert cadence_of(zip(starts, starts, strict=True), zone).expect == {"cron": cron, "zone": zone, "grace": "5m"}


@pytest.mark.parametrize(("step", "cron"), [(60, "* * * * *"), (300, "*/5 * * * *"), (3600, "0 * * * *")])
def test_frequent_runs_need_only_a_short_history(step, cron):
    rng = random.Random(step)
    starts = [START + number * step + rng.random() * 4 for number in range(200)]
    assert cadence_of(zip(starts, starts, strict=True)).expect["cron"] == cron


@pytest.mark.parametrize("count", [6, 7, 8, 20, 170])
@pytest.mark.parametrize(
    ("step", "offset", "cron"),
    [(60, 0, "* * * * *"), (300, 0, "*/5 * * * *"), (1800, 420, "7,37 * * * *"), (21_600, 900, "15 */6 * * *")],
)
def test_six_runs_show_a_line_with_a_step(count, step, offset, cron):
    rng = random.Random(count)
    starts = [START + offset + number * step + rng.uniform(1, 2) for number in range(count)]
    assert cadence_of(zip(starts, starts, strict=True)).expect["cron"] == cron


def test_long_delays_widen_the_grace_but_a_steady_drift_is_an_interval():
    rng = random.Random(5)
    late = [START + number * 8 * 3600 + rng.uniform(60, 4200) for number in range(60)]
    found = cadence_of(zip(late, late, strict=True))
    assert found.expect["cron"] == "0 */8 * * *"
    assert found.grace >= 4200
    drifting = [START + number * (6 * 3600 + 120) + rng.random() for number in range(24)]
    assert cadence_of(zip(drifting, drifting, strict=True)).expect["every"] == "6h2m"


@pytest.mark.parametrize(("deadline", "is_derived"), [("", True), ("2h", False)])
def test_only_a_derived_deadline_is_explained(deadline, is_derived):
    draft = draft_series("default", "a", "a", [], {}, Given(cron="0 3 * * *", deadline=deadline))
    assert ("The deadline comes from" in draft.text()) == is_derived
    assert draft.spec["deadline"] == (deadline or "23h")


def test_a_series_that_has_stopped_gets_no_schedule():
    ends = {"going": 30, "stopped": 10}
    events = [
        GeneratedSeries(name, "daily", "UTC", 0, 3, 60).events(1, START, START + end * DAY)
        for name, end in ends.items()
    ]
    going, stopped = suggest_from_events([*events[0], *events[1]], "UTC", Effort(100, 600)).contracts
    assert "cron:" in going.text
    assert "cron:" not in stopped.text
    assert stopped.missed_runs == 0
    assert "but then stopped" in stopped.text


def test_a_bound_follows_the_direction_of_its_metric_and_settings_get_none():
    rows = [
        {"rows": 990 + n, "errors": 0, "val_loss": 0.2 + n / 1000, "cpus": n + 9, "k": 4, "a b": n + 1}
        for n in range(20)
    ]
    runs = [StoredRun("outcome", metrics={name: str(value) for name, value in row.items()}) for row in rows]
    assert metric_bounds(runs) == {"errors": "<= 0", "rows": ">= 890", "val_loss": "<= 0.33"}


def command(*words):
    return CliRunner().invoke(app, list(map(str, words)), catch_exceptions=False)


def test_any_series_gets_a_valid_contract_whose_comment_is_that_of_a_dry_run(tmp_path):
    names = [
        "etl*",
        "etl[1]",
        "ETL?",
        "etl",
        "default",
        "夜間",
        'a: "b" #\n---\n\\\u2028\x85😀',
        "1e3",
        "x" * 250,
        "rare",
    ]
    lines = []
    for number, name in enumerate(names):
        events = GeneratedSeries(f"s{number}", "daily", "UTC", 300, 30, 600).events(3, START, START + 20 * DAY, 0.05)
        lines += [
            {**json.loads(encode_event(event)), "series": name} for event in events[: 3 if name == "rare" else 99]
        ]
    file = tmp_path / "events.ndjson"
    folder = tmp_path / "out"
    file.write_text("".join(json.dumps(line) + "\n" for line in lines))
    found = json.loads(command("suggest", file, "--json", "--output", folder).stdout)
    assert not faults_of("contracts-suggest", found)
    assert [(one["series"], one["runs"]) for one in found["skipped"]] == [("rare", 3)]
    (tmp_path / "all.yaml").write_text(command("suggest", file).stdout)
    for written in (folder, tmp_path / "all.yaml"):
        checked = json.loads(command("check", written, "--json").stdout)["files"]
        assert [one["faults"] for one in checked] == [[]] * 9
    results = json.loads(command("dry-run", folder, file, "--json").stdout)["results"]
    assert sum(one["flagged"] for one in found["contracts"]) > 0 < sum(one["missed_runs"] for one in found["contracts"])
    for one in found["contracts"]:
        own = [row for row in results if row["contract"] == one["name"]]
        assert {row["series"] for row in own} == {one["series"]}
        assert len(own) == one["runs"] + one["missed_runs"]
        assert sum(row["outcome"] != "SATISFIED" for row in own) == one["flagged"] + one["missed_runs"]
        assert f"would have flagged {one['flagged']} of {one['runs']} past runs" in one["text"]
    with pytest.raises(UsageError, match="already exists"):
        command("suggest", file, "--output", folder)
