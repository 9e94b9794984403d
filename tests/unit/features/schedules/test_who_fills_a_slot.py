"""Schedules for each series, and for jobs that report only their end."""

from __future__ import annotations

import json

import pytest

from finality.core.event import ORDER_LABEL, Event
from finality.core.records import EVENT
from finality.features.contracts.admission import faults_alone
from finality.features.contracts.stored_runs import Effort
from finality.features.contracts.suggest import suggest_from_events
from support.across_runs.dependent_runs import MINUTE, SECOND, contract, dry_run, run
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

NIGHTLY = {"cron": "0 2 * * *", "grace": "15m"}


def each(expect=NIGHTLY, **more):
    return {"selector": {"series": "db.*"}, "expect": {**expect, "per": "series"}, **more}


def rehearsed(site, folder):
    """A dry run on the producers' events must miss the same slots."""
    site.run("clock")
    events = [json.loads(value) for _, kind, value in site.log if kind == EVENT and b"NEVER_BEGAN" not in value]
    found = dry_run(site._contracts, [event for event in events if "phase" in event], folder)
    assert {job for job in found.said if "@" in job} == {job for job in site.latest_entries if "@" in job}
    return found


@pytest.mark.parametrize("expect", [NIGHTLY, {"every": "1d"}, {"successEvery": "1d"}])
def test_each_series_that_has_run_is_expected_in_every_slot(watched, tmp_path, expect):
    site = watched(db=each(expect))
    for day, names in enumerate(("ab", "a", "abc", "b")):
        site.until(MIDNIGHT + day * DAY + 2 * HOUR)
        for name in names:
            site.run(f"dump-{day}", series=f"db.{name}")
        site.wait(3 * HOUR)
        site.restart_schedules()
    assert site.missed() == [("db.b", 1), ("db.a", 3), ("db.c", 3)]
    assert [site.series(f"db.{name}").status for name in "abc"] == ["late", "ok", "late"]
    rehearsed(site, tmp_path)


def test_a_silent_host_ages_but_a_silent_series_does_not(watched, tmp_path):
    site = watched(db=each(splitBy=["host"]))
    for day in range(10):
        site.until(MIDNIGHT + day * DAY + 2 * HOUR)
        for series, host in (("db.a", "x"), ("db.a", "y"), ("db.b", "x"))[: 1 if day else 3]:
            site.run("dump", series=series, labels={"host": host})
        site.wait(HOUR)
        assert site.series("db.a").status == ("late" if 1 <= day <= 7 else "ok")
    right = [("db.a", "y", day) for day in range(1, 8)] + [("db.b", "x", day) for day in range(1, 10)]
    assert sorted(site.missed()) == right
    rehearsed(site, tmp_path)


def test_stored_series_are_expected_in_the_first_slot_unless_old_or_manual(watched):
    site = watched(db=each())
    for name, days, trigger in (("recent", 1, "scheduled"), ("old", 20, "scheduled"), ("hand", 1, "manual")):
        at = MIDNIGHT - days * DAY
        site.event(run(name, 0, at, at + 1, series=f"db.{name}", labels={"trigger": trigger})[1])
    site.restart_schedules()
    site.wait(3 * HOUR)
    assert site.missed() == [("db.recent", 0)]


def test_a_more_specific_contract_retires_a_series(watched):
    site = watched(db=each())
    for name in "ab":
        site.run("dump", series=f"db.{name}")
    site.schedules.watch([*site._contracts, contract("gone", {"selector": {"series": "db.b"}})])
    site.wait(3 * HOUR)
    assert site.missed() == [("db.a", 0)]


@pytest.mark.parametrize(
    ("series", "expect", "count"),
    [
        ("db.*", {"every": "1d"}, 1),
        ("db.*", {"every": "1d", "per": "contract"}, 0),
        ("d[*]", {"every": "1d"}, 0),
        ("db.*", NIGHTLY, 0),
    ],
)
def test_only_an_interval_on_a_series_pattern_warns_without_expect_per(series, expect, count):
    faults = faults_alone(contract("db", {"selector": {"series": series}, "expect": expect}))
    assert [(fault.path, fault.warning) for fault in faults] == [("spec.expect.per", True)] * count


def test_a_run_fills_its_slot_although_its_series_arrives_later(watched):
    site = watched(db={"selector": {"series": "db"}, "expect": NIGHTLY})
    site.until(MIDNIGHT + 2 * HOUR)
    site.event({"job": site.start("dump", labels={ORDER_LABEL: ""})["job"], "series": "db"})
    site.wait(HOUR)
    assert site.missed() == []


def ending(day, minutes=40):
    at = str(MIDNIGHT + day * DAY + 2 * HOUR + minutes * MINUTE)
    return {"job": f"default/canonical/prod/run/d{day}", "name": "glue", "phase": "SUCCEEDED", "at": at}


def play_endings(site, days):
    for day in days:
        site.until(int(ending(day)["at"]))
        site.event(ending(day) | {"precision": "ns"})
        site.wait(HOUR)


@pytest.mark.parametrize(("expect", "more"), [({}, {"deadline": "1h"}), ({"finishBy": "03:00"}, {})])
def test_an_ending_fills_the_slot_that_it_follows(watched, tmp_path, expect, more):
    site = watched(glue={"expect": {**NIGHTLY, "reports": "end", **expect}, **more})
    play_endings(site, (0, 1))
    site.until(MIDNIGHT + 2 * DAY + 3 * HOUR - SECOND)
    assert [row["outcome"] for row in site.latest_entries.values()] == ["SATISFIED"] * 2
    site.wait(MINUTE)
    assert site.missed() == [("glue", 2)]
    assert "had not reported its end by 2024-10-06T03:00Z" in site.series("glue").last_run.message
    rehearsed(site, tmp_path)


@pytest.mark.parametrize(("expect", "more"), [({"per": "series"}, {"deadline": "1h"}), ({"finishBy": "03:00"}, {})])
def test_an_ending_that_is_too_late_for_its_slot_is_expired(watched, tmp_path, expect, more):
    site = watched(glue={"expect": {**NIGHTLY, "reports": "end", **expect}, **more})
    play_endings(site, (0,))
    late = ending(1, 90)
    site.until(int(late["at"]))
    site.event(late | {"precision": "ns"})
    site.wait(HOUR)
    assert site.latest_entries[late["job"]]["outcome"] == "EXPIRED"
    rehearsed(site, tmp_path)


def test_a_slot_after_its_end_does_not_excuse_a_long_run(watched):
    site = watched(glue={"expect": NIGHTLY, "deadline": "1h"})
    end = ending(0, -1) | {"precision": "ns"}
    site.until(int(end["at"]))
    site.event(end)
    site.wait(5 * SECOND)
    site.event(end | {"phase": "RUNNING", "at": str(MIDNIGHT), "start": str(MIDNIGHT)})
    site.wait(HOUR)
    assert site.latest_entries[end["job"]]["outcome"] == "EXPIRED"


def test_a_job_that_reports_only_its_end_fills_its_slots_by_default(watched, tmp_path):
    site = watched(glue={"expect": NIGHTLY})
    site.until(MIDNIGHT + 2 * HOUR + MINUTE)
    site.event(ending(0, 1) | {"precision": "ns"})
    site.wait(HOUR)
    site.restart_schedules(rereads=True)
    play_endings(site, (1, 2, 4))
    assert site.missed() == [("glue", 3)]
    assert [row["outcome"] for job, row in site.latest_entries.items() if "@" not in job] == ["SATISFIED"] * 4
    rehearsed(site, tmp_path)


def test_the_first_ending_repairs_the_slot_that_was_missed_while_its_job_was_unknown(watched):
    site = watched(glue={"expect": NIGHTLY})
    site.until(MIDNIGHT + 2 * HOUR + 20 * MINUTE)
    play_endings(site, (0, 1))
    assert site.series("glue").success_rate == 1


def test_one_lost_start_does_not_slow_the_detection_of_a_missing_run(watched):
    site = watched(glue={"expect": NIGHTLY})
    site.until(MIDNIGHT + 2 * HOUR)
    site.run("glue")
    site.until(MIDNIGHT + DAY + 2 * HOUR + MINUTE)
    site.event(ending(1, 1) | {"precision": "ns"})
    site.until(MIDNIGHT + 2 * DAY + 2 * HOUR + 16 * MINUTE)
    assert site.missed() == [("glue", 2)]


def test_a_miss_recommends_reports_if_runs_have_no_start(watched, tmp_path):
    site = watched(glue={"expect": NIGHTLY | {"reports": "start"}})
    play_endings(site, (0,))
    site.restart_schedules()
    site.wait(DAY)
    advice = "no start time; set 'expect.reports: end'"
    assert advice in site.series("glue").last_run.message
    assert advice in dry_run(site._contracts, [ending(0), ending(1)], tmp_path).schedules.notes[0]


@pytest.mark.parametrize(("lone_endings", "is_advised"), [(1, False), (2, False), (3, True)])
def test_a_job_that_sends_starts_gets_no_advice_to_set_expect_reports(watched, lone_endings, is_advised):
    """Pings of runs that overlap leave endings that match no start."""
    site = watched(glue={"expect": NIGHTLY})
    site.until(MIDNIGHT + 2 * HOUR)
    site.run("glue")
    for number in range(lone_endings):
        site.wait(MINUTE)
        site.event(
            ending(0)
            | {"job": f"default/canonical/prod/run/lone-{number}", "at": str(site.time), "end": str(site.time)}
        )
    site.wait(DAY + HOUR)
    last = site.series("glue").last_run
    assert last.state == "missed"
    assert ("expect.reports" in last.message) == is_advised


def test_the_suggestion_for_endings_flags_only_the_night_without_a_run():
    events = [Event(**ending(day, 35 + day * 7 % 12)) for day in range(20) if day != 9]
    (found,) = suggest_from_events(events, "UTC", Effort(100, 60)).contracts
    assert 'reports: "end"' in found.text
    assert found.flagged == 0
    assert found.missed_runs == 1
