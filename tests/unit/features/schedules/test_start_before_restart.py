"""A run starts before the input that a new validator reads, and reports again at the time of the next slot."""

from unittest.mock import patch

import pytest

from finality.core.errors import Retry
from support.across_runs.dependent_runs import MINUTE, contract
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT


@pytest.mark.parametrize("phase", ["SUCCEEDED", "RUNNING"])
@pytest.mark.parametrize("busy_steps", [0, 2])
@pytest.mark.parametrize("times", [("at", "start"), ("at",)])
def test_it_fills_no_second_slot_and_keeps_its_deadline(watched, phase, busy_steps, times):
    site = watched(load={"expect": {"cron": "0 2 * * *", "grace": "15m"}, "deadline": "3h"})
    site.until(MIDNIGHT + 2 * HOUR)
    job = "default/canonical/prod/run/long"
    site.event({"job": job, "name": "load", "phase": "RUNNING", **dict.fromkeys(times, str(site.time))})
    site.wait(HOUR)
    site.wait(3 * HOUR)
    site.restart_schedules()
    site.until(MIDNIGHT + DAY + 2 * HOUR + MINUTE)

    site.event({"job": job, "name": "load", "phase": phase, "at": str(site.time)})
    for _ in range(busy_steps):
        with patch.object(site.jobs, "job", side_effect=Retry("the index is busy")), pytest.raises(Retry):
            site.schedules.step()
        assert not site.schedules.is_current
    site.wait(MINUTE)
    site.wait(HOUR)

    assert site.jobs.job(job).run.outcome == "EXPIRED"
    assert [day for *_, day in site.missed()] == [1]


@pytest.mark.parametrize(("first_phase", "missed_day"), [("RUNNING", 1), ("PENDING", 0)])
@pytest.mark.parametrize("phase", ["SUCCEEDED", "RUNNING"])
def test_without_a_start_time_or_a_deadline_it_fills_only_one_slot(watched, first_phase, missed_day, phase):
    site = watched(load={"expect": {"cron": "0 2 * * *", "grace": "15m"}})
    site.until(MIDNIGHT + 2 * HOUR)
    job = "default/canonical/prod/run/long"
    site.event({"job": job, "name": "load", "phase": first_phase, "at": str(site.time)})
    site.wait(HOUR)
    site.wait(3 * HOUR)
    site.restart_schedules()
    site.until(MIDNIGHT + DAY + 2 * HOUR + MINUTE)

    site.event({"job": job, "name": "load", "phase": phase, "at": str(site.time)})
    site.wait(MINUTE)
    site.wait(HOUR)

    assert [day for *_, day in site.missed()] == [missed_day]


@pytest.mark.parametrize(
    ("first_phase", "phase", "missed_days"),
    [
        ("RUNNING", "SUCCEEDED", [0]),
        ("RUNNING", "RUNNING", [0]),
        ("PENDING", "RUNNING", []),
        ("PENDING", "SUCCEEDED", [0]),
    ],
)
def test_a_run_from_before_the_schedule_does_not_fill_its_first_slot(watched, first_phase, phase, missed_days):
    site = watched(load={})
    job = "default/canonical/prod/run/long"
    site.event({"job": job, "name": "load", "phase": first_phase, "at": str(site.time)})
    site.wait(HOUR)
    site.restart_schedules()
    site.schedules.watch([contract("load", {"expect": {"cron": "0 2 * * *", "grace": "15m"}})])
    site.until(MIDNIGHT + 2 * HOUR + MINUTE)

    site.event({"job": job, "name": "load", "phase": phase, "at": str(site.time)})
    site.wait(MINUTE)
    site.wait(HOUR)

    assert [day for *_, day in site.missed()] == missed_days


@pytest.mark.parametrize(("fields", "sent"), [({}, ["EXPIRED"]), ({"slot": str(MIDNIGHT + 2 * HOUR)}, [])])
def test_a_run_that_is_queued_early_waits_only_if_it_names_its_slot(watched, fields, sent):
    site = watched(load={"expect": {"cron": "0 2 * * *", "grace": "15m"}, "deadline": "30m"})
    job = "default/canonical/prod/run/early"
    site.event({"job": job, "name": "load", "phase": "PENDING", "at": str(site.time), **fields})

    site.wait(HOUR)
    site.wait(5 * MINUTE)

    assert site.sent() == sent
