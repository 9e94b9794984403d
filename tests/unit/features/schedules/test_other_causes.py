"""A run that a push or another event started fills a slot only in a series without scheduled runs."""

from __future__ import annotations

import pytest

from finality.index.job_query import JobQuery
from support.across_runs.dependent_runs import MINUTE, contract, dry_run, run
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

NIGHTLY = {"cron": "0 2 * * *", "grace": "15m"}


def play(site, triggers, series="ci"):
    for day, trigger in enumerate(triggers):
        site.until(MIDNIGHT + day * DAY + 2 * HOUR)
        site.run("build", series=series, labels={"trigger": trigger} if trigger else {})
        site.wait(HOUR)
        site.restart_schedules()


@pytest.mark.parametrize(
    ("triggers", "missed"),
    [(("scheduled", "push", "scheduled"), [1]), (("event", "event"), []), (("scheduled", ""), [])],
)
def test_a_restarted_validator_knows_whether_a_series_has_scheduled_runs(watched, triggers, missed):
    site = watched(ci={"selector": {"series": "ci"}, "expect": NIGHTLY})
    play(site, triggers)
    assert site.missed() == [("ci", day) for day in missed]


def test_scheduled_runs_that_the_contract_does_not_select_do_not_count(watched):
    site = watched(ci={"selector": {"series": "ci", "labels": {"trigger": "upload"}}, "expect": NIGHTLY})
    site.run("build", series="ci", labels={"trigger": "scheduled"})
    play(site, ("upload", "upload"))
    assert site.missed() == []


def nights(triggers, minutes=10):
    events = []
    for day, trigger in enumerate(triggers):
        start = MIDNIGHT + day * DAY + 2 * HOUR + 10 * MINUTE
        events += run("build", day, start, start + minutes * MINUTE, series="ci", labels={"trigger": trigger})
    return events


def outcomes(spec, events, folder):
    found = dry_run([contract("ci", {"selector": {"series": "ci"}, **spec})], events, folder)
    return found.count(found.results())


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize("expect", [NIGHTLY, NIGHTLY | {"per": "series"}, {"every": "1d", "grace": "15m"}])
def test_a_dry_run_finds_the_hidden_night_in_either_order(tmp_path, expect, step):
    events = nights(("push", "scheduled", "push", "scheduled"))[::step]
    assert outcomes({"expect": expect}, events, tmp_path) == {"SATISFIED": 4, "VIOLATED": 1}


@pytest.mark.parametrize("spec", [{"expect": NIGHTLY | {"finishBy": "02:15"}}, {"expect": NIGHTLY, "deadline": "15m"}])
def test_limits_from_the_slot_apply_to_a_push_only_if_it_fills_the_slot(tmp_path, spec):
    assert outcomes(spec, nights(("push", "push", "push")), tmp_path) == {"EXPIRED": 3}
    assert outcomes(spec, nights(("push", "scheduled")), tmp_path) == {"EXPIRED": 1, "SATISFIED": 1}
    assert outcomes(spec, nights(("push", "push", "push"), 2), tmp_path) == {"SATISFIED": 3}


def test_a_miss_says_why_a_push_did_not_fill_its_slot(watched):
    site = watched(ci={"selector": {"series": "ci"}, "expect": NIGHTLY | {"grace": "20s"}})
    play(site, ("scheduled", "push"))
    site.until(MIDNIGHT + 2 * DAY + 3 * HOUR)
    runs = [row.run for row in site.jobs.page(JobQuery(unmet=True), 10)[0]]
    with_push, without = (run.message for run in sorted(runs, key=lambda run: run.slot_ns))
    assert with_push.endswith("T02:00:20Z. There was another run at that time, but the schedule did not start it.")
    assert without.endswith("T02:00:20Z.")


def test_a_miss_gives_the_seconds_of_its_slot(watched):
    site = watched(ci={"selector": {"series": "ci"}, "expect": {"onCalendar": "*-*-* 02:00:30", "grace": "20s"}})
    site.until(MIDNIGHT + 3 * HOUR)
    site.wait(MINUTE)
    site.sent()
    (job,) = site.bodies[0]["data"]["jobs"]
    assert job["message"] == "The run scheduled for 2024-10-04T02:00:30Z had not started by 2024-10-04T02:00:50Z."
