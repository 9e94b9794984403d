"""A failure that is reported hours late notifies if its series is known, and is history otherwise."""

import pytest

from finality.features.alerts.checkpoints import position_of
from finality.features.alerts.explain_notifications import MISSES_OF_JOB, notifications_of
from support.across_runs.dependent_runs import MINUTE, SECOND
from support.across_runs.watched_site import HOUR


def report(site, phase, hours_ago, **fields):
    job = f"default/canonical/x/late/{hours_ago}"
    times = {"at": str(site.time - hours_ago * HOUR), "stored": str(site.time)}
    site.event({"job": job, "name": "late", "phase": phase} | times | fields)
    return job


def sent_within_three_minutes(site):
    sent = []
    for _ in range(6):
        site.wait(30 * SECOND)
        sent += site.sent()
    return sent


def state_of(site, job):
    row = site.jobs.job(job)
    MISSES_OF_JOB.attach(site.case.kept.notes)
    position = position_of(row.epoch, row.number)
    found = notifications_of(row.run, 0, position, site.case.kept.notes, "1h", site.case.wall_ns())
    return found.notifications[0].state


@pytest.mark.parametrize("contract_age", [75 * SECOND, 5 * HOUR])
@pytest.mark.parametrize("selector", [{"job": "late"}, {"series": "late"}])
def test_the_first_run_of_a_monitored_series_notifies(watched, selector, contract_age):
    """`series monitor` writes the second selector for a job that has never run."""
    site = watched(late={"selector": selector, "expect": {"cron": "0 19 * * *"}})
    site.wait(contract_age)
    report(site, "FAILED", 3)
    assert sent_within_three_minutes(site) == ["VIOLATED"]


@pytest.mark.parametrize(("selected", "fields"), [("late", {"history": True}), ("other", {}), ("*", {})])
def test_a_marked_import_and_a_series_that_no_contract_names_stay_quiet(watched, selected, fields):
    site = watched(monitor={"selector": {"series": selected}})
    job = report(site, "FAILED", 3, **fields)
    assert sent_within_three_minutes(site) == []
    assert state_of(site, job) == "history"


@pytest.mark.parametrize(("gap", "sent"), [(3 * SECOND, []), (90 * SECOND, ["VIOLATED"])])
def test_without_a_contract_the_previous_run_must_have_arrived_a_minute_earlier(watched, gap, sent):
    site = watched()
    site.wait(MINUTE)
    report(site, "SUCCEEDED", 5)
    site.tick(site.time + gap)
    report(site, "FAILED", 3)
    assert sent_within_three_minutes(site) == sent


def test_the_notification_is_pending_during_the_quiet_minute(watched):
    site = watched(late={})
    job = report(site, "FAILED", 3)
    site.wait(10 * SECOND)
    for _ in range(8):  # Alerting stores its cursor meanwhile.
        assert site.sent() == []
        assert state_of(site, job) == "pending"
    assert sent_within_three_minutes(site) == ["VIOLATED"]
    assert state_of(site, job) == "sent"
