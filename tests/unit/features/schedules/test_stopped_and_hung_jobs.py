"""A schedule with default options notices a job that stops or hangs, and leaves healthy jobs alone."""

from __future__ import annotations

import pytest

from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

NIGHTLY = {"cron": "0 2 * * *", "grace": "15m"}
DUMPS = {"selector": {"series": "db.*"}, "expect": NIGHTLY}


def play_nights(site, nights):
    for day, names in enumerate(nights):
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


@pytest.mark.parametrize("fields", [{"phase": "PENDING"}, {"phase": "RUNNING", "labels": {"trigger": "manual"}}])
def test_a_queued_or_manual_run_gets_no_limit(watched, fields):
    site = watched(dump={"expect": NIGHTLY})
    site.until(MIDNIGHT + 2 * HOUR)
    event = {"job": "default/canonical/prod/run/backfill", "name": "dump", "at": str(site.time)} | fields
    site.event(event)
    wait_in_steps(site, 26)
    assert not is_overdue(site, event)
