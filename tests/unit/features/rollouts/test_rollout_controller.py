"""Rollouts in simulated time."""

from __future__ import annotations

import pytest

from finality.core.errors import UsageError
from finality.features.rollouts import commands
from support.across_runs.dependent_runs import MINUTE, run
from support.across_runs.rolling_site import DAY, HOUR, RolloutTestSite

MIDNIGHT = 20_000 * DAY
NIGHTLY = {"settle": "none", "expect": {"cron": "0 2 * * *", "grace": "20m"}}
PLACE = ("default", "load")


@pytest.fixture
def site_of(tmp_path, monkeypatch):
    made = []

    def make(spec):
        made.append(RolloutTestSite(tmp_path, spec, MIDNIGHT))
        monkeypatch.setattr(commands, "time", made[0])
        return made[0]

    yield make
    made[0].close()


def test_a_harmless_change_to_a_nightly_job_takes_one_night_for_each_step(site_of):
    site = site_of(NIGHTLY)
    site.start({**NIGHTLY, "limits": {"runTime": "30m"}})
    assert site.wait(90 * MINUTE).percent == 5, "the time is over, but nothing is known yet"
    seen = []
    for _ in range(4):
        seen.append((site.night().percent, site.wait(2 * HOUR).state))
        site.restart()
    assert seen == [(20, "running"), (50, "running"), (100, "running"), (100, "promoted")]
    assert site.rollout.ended_by == "finality validator"
    assert {part.fold.state.latest["default"]["load"].version for part in site.parts} == {site.rollout.new_version}


def test_a_schedule_in_the_wrong_time_zone_is_rolled_back_by_its_slots(site_of):
    site = site_of(NIGHTLY)
    site.start({**NIGHTLY, "expect": {**NIGHTLY["expect"], "zone": "America/New_York"}})
    rollout = site.night()
    assert rollout.state == "rolled-back"
    assert rollout.percent == 5
    (miss,) = rollout.measurement.new_misses
    assert miss.reason.startswith("The run scheduled for 2024-10-04T06:00Z had not started")
    assert [row.name for row in site.controller.metrics()] == ["finality_rollout_rolled_back"]


def test_misses_under_both_versions_do_not_count_against_the_new_one(site_of):
    site = site_of({"settle": "none"})
    site.start({"settle": "none", "limits": {"runTime": "10m"}}, step_runs=100)
    for percent in (20, 50, 100, 100):
        site.load(60, slow=6, failed=3)
        assert site.wait(MINUTE).state == "running"
        site.load(40, slow=4, failed=2)
        assert site.wait(MINUTE).percent == percent
    found = site.rollout.measurement
    assert site.rollout.state == "promoted"
    assert found.runs == 400
    assert found.stable_missed == 20
    assert found.new_missed == 20
    assert found.canary_p95_seconds == 540
    assert found.other_p95_seconds == 540
    assert found.canary_runs == sum("CANARY" in row.get("marks", ()) for row in site.latest_entries.values())


@pytest.mark.parametrize(("slow", "states"), [(10, ["running", "promoted"]), (11, ["rolled-back"] * 2)])
def test_a_stricter_version_may_miss_as_much_more_as_its_tolerance_allows(site_of, slow, states):
    site = site_of({"settle": "none"})
    site.start({"settle": "none", "limits": {"runTime": "5m"}}, steps=(50,), step_runs=100, tolerance=10)
    site.load(20, slow=slow)
    first = site.wait(MINUTE).state
    site.load(80)
    assert [first, site.wait(MINUTE).state] == states
    assert {row["outcome"] for row in site.latest_entries.values()} == {"SATISFIED"}


def test_a_wider_selector_is_judged_on_the_runs_that_it_would_take_over(site_of):
    site = site_of({"settle": "none", "limits": {"runTime": "5m"}})
    site.start({"settle": "none", "limits": {"runTime": "5m"}, "selector": {"job": "lo*"}})
    for number in range(2):
        for event in run("long", number, site.time - HOUR, site.time):
            site.event(event)
    assert site.wait(MINUTE).state == "rolled-back"


def test_a_run_that_only_the_new_deadline_would_end_counts_while_it_is_open(site_of):
    site = site_of({"settle": "none"})
    site.start({"settle": "none", "deadline": "10m"}, tolerance=0)
    site.event(run("load", 1, site.time, None)[0])
    assert [site.wait(10 * MINUTE).state, site.wait(MINUTE).state] == ["running", "rolled-back"]


def test_a_validator_cannot_overrule_an_operator_and_reports_when_it_cannot_act(site_of):
    site = site_of({"settle": "none"})
    site.start({"settle": "none", "deadline": "1h"}, step_runs=1)
    site.load(1)
    site.is_denied = True
    seen = site.wait(MINUTE)
    assert {row.name: row.value for row in site.controller.metrics()}["finality_rollout_stuck"] == 1
    site.is_denied = False
    site.give(commands.advance(PLACE, "by hand"))
    with pytest.raises(UsageError, match="has changed meanwhile"):
        site.give(commands.advance(PLACE, "late", seen=seen))
    with pytest.raises(UsageError, match="already has a rollout"):
        site.start({"deadline": "2h"})
    site.give(commands.abort(PLACE, "by hand"))
    with pytest.raises(UsageError, match="has no running rollout"):
        site.give(commands.advance(PLACE, "late", seen=seen))
    assert site.rollout.state == "aborted"
    assert site.rollout.percent == 20


def test_a_contract_that_does_not_fit_into_a_command_is_rejected(site_of):
    routes = [{"labels": {f"l{n}": "x" * 250 for n in range(8)}, "receivers": ["a"]}] * 16
    with pytest.raises(UsageError, match="too long for a rollout"):
        site_of({}).start({"alerts": {"routes": routes}})


@pytest.mark.parametrize(
    ("change", "slow", "why"),
    [
        ({"selector": {"job": "laod"}}, 0, "no longer selects 3 runs"),
        ({"limits": {"runTime": "5h"}}, 1, "excuses 1 run"),
    ],
)
def test_a_version_that_loses_runs_or_excuses_misses_waits_for_a_person(site_of, monkeypatch, change, slow, why):
    stable = {"settle": "none", "limits": {"runTime": "5m"}}
    site = site_of(stable)
    site.start(stable | change, steps=(100,), step_runs=1)
    site.load(3, slow=slow)
    assert site.wait(MINUTE).state == "running"
    assert why in site.rollout.measurement.hold
    monkeypatch.setattr("finality.features.rollouts.measure.MAX_RUNS", 30)
    site.restart()
    site.load(31)
    assert site.wait(2 * HOUR).state == "running", "the hold outlasts the runs that caused it"
    assert {row.name: row.value for row in site.controller.metrics()}["finality_rollout_stuck"] == 1
    site.give(commands.advance(PLACE, "by hand", full=True))
    assert site.rollout.state == "promoted"
