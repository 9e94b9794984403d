"""Under `per: series`, a series owes its slots from its first run on, even if that run is reported late."""

import pytest

from support.across_runs.dependent_runs import MINUTE, SECOND, run
from support.across_runs.watched_site import MIDNIGHT

FIRST = MIDNIGHT + 20 * MINUTE


def missed_minutes(watched, schedule, arrival, has_sibling=True, **fields):
    """The series db-eu runs once, at 00:20. Its sibling runs every ten minutes until 00:50."""
    site = watched(db={"selector": {"job": "db-*"}, "expect": {**schedule, "grace": "1m", "per": "series"}})
    reports = [(arrival, [event | fields for event in run("db-eu", "eu", FIRST, FIRST + SECOND)])]
    for minute in range(0, 60, 10) if has_sibling else ():
        start = MIDNIGHT + minute * MINUTE
        reports.append((minute, run("db-us", minute, start, start + SECOND)))
    for minute, events in sorted(reports, key=lambda report: report[0]):
        site.until(MIDNIGHT + minute * MINUTE + 5 * SECOND)
        site.send_events(events)
    site.until(MIDNIGHT + 55 * MINUTE)
    slots = [int(entry["slot"]) for entry in site.latest_entries.values() if entry.get("reason") == "NEVER_BEGAN"]
    return sorted((slot - MIDNIGHT) // MINUTE for slot in slots if slot > FIRST)


SCHEDULES = [{"cron": "*/10 * * * *"}, {"every": "10m"}, {"successEvery": "10m"}]


@pytest.mark.parametrize("arrival", [20, 35, 45])
@pytest.mark.parametrize("schedule", SCHEDULES)
def test_the_same_slots_are_missed_whenever_the_first_run_is_reported(watched, schedule, arrival):
    assert missed_minutes(watched, schedule, arrival) == [30, 40, 50]


def test_a_slot_that_the_whole_contract_has_missed_is_not_missed_again(watched):
    assert missed_minutes(watched, SCHEDULES[0], 45, has_sibling=False) == [30, 40, 50]


def test_an_imported_first_run_makes_no_decided_slot_a_miss(watched):
    assert missed_minutes(watched, SCHEDULES[0], 45, history=True) == [50]


@pytest.mark.parametrize("phase", ["SUCCEEDED", "FAILED"])
@pytest.mark.parametrize("schedule", SCHEDULES)
@pytest.mark.parametrize(("is_history", "expected"), [(False, [15, 25, 45]), (True, [45])])
def test_a_first_run_counts_although_a_later_one_was_reported_before_it(watched, schedule, phase, is_history, expected):
    schedule = {"cron": "5-59/10 * * * *"} if "cron" in schedule else schedule
    site = watched(db={"selector": {"job": "db-*"}, "expect": {**schedule, "grace": "1m", "per": "series"}})
    for minute in range(5, 50, 10):
        start = MIDNIGHT + minute * MINUTE
        site.until(start + 5 * SECOND)
        for name in ["db-us", "db-eu"] if minute == 35 else ["db-us"]:
            site.send_events(run(name, f"{name}-{minute}", start, start + SECOND))
    site.until(MIDNIGHT + 48 * MINUTE)
    first = run("db-eu", "first", MIDNIGHT + 5 * MINUTE, MIDNIGHT + 5 * MINUTE + SECOND, phase=phase)

    site.send_events([event | {"history": True} if is_history else event for event in first])
    site.wait(MINUTE)

    slots = [int(entry["slot"]) for entry in site.latest_entries.values() if entry.get("reason") == "NEVER_BEGAN"]
    assert sorted((slot - MIDNIGHT) // MINUTE for slot in slots) == expected
