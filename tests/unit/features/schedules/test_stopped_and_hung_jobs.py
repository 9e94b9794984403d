"""A schedule with default options notices a job that stops or hangs, and leaves healthy jobs alone."""

from __future__ import annotations

import pytest

from finality.features.interim_alerts.slots import _SlotsWithoutHistory
from support.across_runs.dependent_runs import MINUTE, contract
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

NIGHTLY = {"cron": "0 2 * * *", "grace": "15m"}
DUMPS = {"selector": {"series": "db.*"}, "expect": NIGHTLY}


def play_nights(site, nights, first_day=0):
    for day, names in enumerate(nights, first_day):
        site.until(MIDNIGHT + day * DAY + 2 * HOUR)
        for name in names:
            site.run("dump", series=f"db.{name}")
        site.wait(HOUR)
        site.restart_schedules()


@pytest.mark.parametrize(
    ("nights", "missed"),
    [
        (["ab", "ab", "a", "a", "ab"], [("db.b", 2), ("db.b", 3)]),
        (["ab", "a", "a"], []),  # One night together may be chance.
        (["a", "b", "a", "b"], []),
        ([["users", "app-1.0"], ["users", "app-1.0"], ["users", "app-1.1"], ["users", "app-1.1"]], []),
        ([[f"users-{day}", f"orders-{day}"] for day in range(4)], []),
        ([["users", "app-1.0"], ["users", "app-1.0"], ["app-1.1"]], [("db.users", 2)]),
    ],
)
def test_series_that_ran_together_are_each_expected(watched, nights, missed):
    site = watched(db=DUMPS)
    play_nights(site, nights)
    assert site.missed() == missed


def test_a_run_makes_up_for_no_other_slot_within_a_long_grace(watched):
    site = watched(db=DUMPS | {"expect": {"cron": "0 2 * * *", "grace": "3d"}})
    for day, names in enumerate(["ab", "ab", "a", "a", "ab", "ab", "ab", "ab"]):
        site.until(MIDNIGHT + day * DAY + 2 * HOUR)
        for name in names:
            site.run("dump", series=f"db.{name}")
    assert site.missed() == [("db.b", 2), ("db.b", 3)]


def test_per_contract_still_takes_any_one_run(watched):
    site = watched(db=DUMPS | {"expect": NIGHTLY | {"per": "contract"}})
    play_nights(site, ["ab", "ab", "a"])
    assert site.missed() == []


def test_a_companion_that_stays_away_is_retired_after_a_week(watched):
    site = watched(db=DUMPS)
    play_nights(site, ["ab", "ab", *"a" * 9])
    assert site.missed() == [("db.b", day) for day in range(2, 9)]
    assert site.registry.current_break("default", "db.b", site.jobs).kind == "retired"


@pytest.mark.parametrize(("per", "starts_action"), [({}, False), ({"per": "series"}, True)])
def test_only_a_stated_expectation_starts_an_action(watched, per, starts_action):
    site = watched(db=DUMPS | {"expect": NIGHTLY | per, "compensations": [{"on": "VIOLATED", "action": "rerun"}]})
    play_nights(site, ["ab", "ab", "a"])
    (miss,) = (row for job, row in site.latest_entries.items() if "@" in job)
    assert (miss.get("outcome") != "VIOLATED") == starts_action


def test_a_companion_that_is_replaced_after_a_miss_is_retired_too(watched):
    site = watched(db=DUMPS)
    play_nights(site, ["ab", "ab", "a", *["ac"] * 8])
    assert site.missed() == [("db.b", 2)]
    assert site.registry.current_break("default", "db.b", site.jobs).kind == "retired"


def test_an_incomplete_index_retires_no_series(watched):
    site = watched(db=DUMPS)
    play_nights(site, ["b"])
    _SlotsWithoutHistory(site.jobs, site.registry, set()).retire_if_silent("default", "db.b", site.time + 8 * DAY)
    assert site.registry.current_break("default", "db.b", site.jobs) is None


def test_a_companion_that_gets_its_own_contract_is_no_longer_expected(watched):
    site = watched(db=DUMPS)
    play_nights(site, ["ab", "ab"])
    yearly = {"selector": {"series": "db.b"}, "expect": {"cron": "0 2 1 1 *"}, "settle": "none"}
    site.apply(contract("yearly", yearly))
    play_nights(site, ["a"], 2)
    assert site.missed() == []


def test_a_punctual_companion_that_is_reported_late_is_no_miss(watched):
    site = watched(db=DUMPS)
    play_nights(site, ["ab", "ab", "a"])
    assert site.series("db.b").status != "ok"
    start = MIDNIGHT + 2 * DAY + 2 * HOUR + MINUTE
    event = {"job": "default/canonical/prod/run/late", "name": "dump", "series": "db.b", "start": str(start)}
    site.end(event, at=str(start + MINUTE), end=str(start + MINUTE))
    site.wait(5 * MINUTE)
    assert site.series("db.b").status == "ok"


@pytest.mark.parametrize("fold", [6])
def test_nothing_is_inferred_while_the_switch_is_postponed(watched, fold):
    """Fold version 6 would start an action for the companion, and would ignore the limit."""
    site = watched(db=DUMPS)
    site.until(MIDNIGHT + 2 * HOUR)
    site.start("dump", series="db.c")
    play_nights(site, ["ab", "ab", "a"], 1)
    assert [day for name, day in site.missed() if name == "db.b"] == []
    assert not any(b"finality.time_limit" in value for _, _, value in site.log)


def is_overdue(site, started):
    return "OVERDUE" in site.jobs.job(started["job"]).run.marks


def wait_in_steps(site, hours):
    for _ in range(hours * 6):
        site.wait(10 * MINUTE)


@pytest.mark.parametrize(("more", "expected"), [({}, True), ({"deadline": "none"}, False)])
def test_a_hung_run_becomes_overdue_after_a_day(watched, more, expected):
    site = watched(dump={"expect": NIGHTLY} | more)
    site.until(MIDNIGHT + 2 * HOUR)
    started = site.start("dump")
    wait_in_steps(site, 23)
    assert not is_overdue(site, started)
    wait_in_steps(site, 2)
    assert is_overdue(site, started) == expected


def test_a_daily_job_that_has_taken_30_hours_gets_twice_that(watched):
    site = watched(dump={"expect": NIGHTLY})
    before = MIDNIGHT - 3 * DAY + 2 * HOUR
    site.end(site.start("dump") | {"start": str(before)}, at=str(before + 30 * HOUR), end=str(before + 30 * HOUR))
    site.until(MIDNIGHT + 2 * HOUR)
    started = site.start("dump")
    wait_in_steps(site, 59)
    assert not is_overdue(site, started)
    wait_in_steps(site, 2)
    assert is_overdue(site, started)


def test_a_run_that_was_killed_after_days_does_not_extend_the_limit(watched):
    site = watched(dump={"expect": NIGHTLY})
    before = MIDNIGHT - 5 * DAY + 2 * HOUR
    killed = str(before + 4 * DAY)
    site.end(site.start("dump") | {"start": str(before)}, "FAILED", at=killed, end=killed)
    site.until(MIDNIGHT + 2 * HOUR)
    started = site.start("dump")
    wait_in_steps(site, 25)
    assert is_overdue(site, started)


@pytest.mark.parametrize("fields", [{"phase": "PENDING"}, {"phase": "RUNNING", "labels": {"trigger": "manual"}}])
def test_a_queued_or_manual_run_gets_no_limit(watched, fields):
    site = watched(dump={"expect": NIGHTLY})
    site.until(MIDNIGHT + 2 * HOUR)
    event = {"job": "default/canonical/prod/run/backfill", "name": "dump", "at": str(site.time)} | fields
    site.event(event)
    wait_in_steps(site, 26)
    assert not is_overdue(site, event)
