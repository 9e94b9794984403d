"""Schedules that ask for a result: a success in every interval, or a finished run by a time of day."""

import pytest

from support.across_runs.dependent_runs import MINUTE, contract, dry_run, run
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

BY_EIGHT = {"expect": {"cron": "0 1 * * *", "grace": "2h", "finishBy": "08:00"}}


def ran(ident, start, end, phase="SUCCEEDED", **fields):
    """The events of a run. Times are hours after `MIDNIGHT`."""
    began, ended = run("db", ident, MIDNIGHT + start * HOUR, MIDNIGHT + end * HOUR + MINUTE, **fields)
    return [began, ended | {"phase": phase}]


def play(site, events, restarts):
    for event in sorted(events, key=lambda event: int(event["at"])):
        site.until(int(event["at"]))
        if restarts:
            site.restart_schedules(rereads=True)
        site.event(event)
        site.wait(MINUTE // 2)
    site.wait(5 * MINUTE)
    return site.latest_entries


def misses(said):
    entries = [entry for entry in said.values() if entry.get("reason") == "NEVER_BEGAN"]
    return [(entry["series"], (int(entry["slot"]) - MIDNIGHT) / HOUR) for entry in entries]


@pytest.mark.parametrize("phase", ["FAILED", "CANCELLED", "RUNNING"])
@pytest.mark.parametrize("restarts", [False, True])
def test_the_interval_of_a_series_that_never_succeeds_counts_from_its_first_run(watched, tmp_path, phase, restarts):
    terms = {"selector": {"series": "db.*"}, "expect": {"successEvery": "6h", "per": "series"}}
    events = [event for hour in range(1, 18, 4) for event in ran(f"a{hour}", hour, hour, series="db.a")]
    events += [event for hour in range(3, 18, 4) for event in ran(f"b{hour}", hour, hour, phase, series="db.b")]

    live = play(watched(db=terms), events, restarts)
    recorded = dry_run([contract("db", terms)], events[::-1], tmp_path).said

    assert misses(live) == misses(recorded) == [("db.b", 9), ("db.b", 15)]


def test_a_dry_run_checks_a_recording_without_any_success(tmp_path):
    events = [*ran("a", 1, 1, "CANCELLED", series="db"), *ran("b", 8, 8, "CANCELLED", series="db")]
    found = dry_run([contract("db", {"expect": {"successEvery": "6h"}})], events, tmp_path)
    assert misses(found.said) == [("db", 7)]
    assert found.schedules.notes == []


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(
    ("grace", "hours", "outcomes"),
    [
        ("2h", [(1, 2), (14, 15)], ["SATISFIED", "SATISFIED"]),
        ("2h", [(1, 2), (6, 9)], ["SATISFIED", "EXPIRED"]),
        ("2h", [(14, 15)], ["SATISFIED"]),
        ("10h", [(9, 10)], ["EXPIRED"]),
        ("10h", [(1, 2), (9, 23)], ["SATISFIED", "SATISFIED"]),
    ],
)
def test_a_run_without_a_slot_has_no_finish_time_if_it_starts_after_it(
    watched, tmp_path, restarts, grace, hours, outcomes
):
    terms = {"expect": BY_EIGHT["expect"] | {"grace": grace}}
    runs = [ran(start, start, end) for start, end in hours]
    events = [event for one in runs for event in one]

    live = play(watched(db=terms), events, restarts)
    recorded = dry_run([contract("db", terms)], events[::-1], tmp_path).said

    for said in (live, recorded):
        assert [said[one[0]["job"]]["outcome"] for one in runs] == outcomes


def test_an_ending_gets_its_finish_time_when_its_start_arrives(watched):
    site = watched(db=BY_EIGHT)
    began, ended = ran("slow", 1, 9)
    site.until(MIDNIGHT + DAY // 2)
    site.event({name: value for name, value in ended.items() if name != "start"})
    site.wait(5 * MINUTE)
    site.event(began)
    site.wait(5 * MINUTE)
    assert site.latest_entries[began["job"]]["outcome"] == "EXPIRED"
