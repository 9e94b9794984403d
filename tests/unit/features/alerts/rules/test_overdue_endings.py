"""A run that exceeds a time limit has missed at that limit, in the status and the alert, however its ending arrives."""

import pytest

from support.across_runs.dependent_runs import MINUTE, SECOND

BY_SERIES = {"alerts": {"groupBy": "series"}}
RUN_TIME = {"limits": {"runTime": "10m"}}
LIMITS = [RUN_TIME, RUN_TIME | {"settle": "5s"}, {"limits": {"latency": "10m"}}, {"deadline": "10m"}]


def overdue(watched, limit):
    site = watched(db=BY_SERIES | limit)
    slow = site.start("db", attempt=1)
    site.wait(11 * MINUTE)
    site.wait(2 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    return site, slow


def report_end(site, started, phase, at=0):
    """Report an ending without letting the validator take a step."""
    site.event(started | {"phase": phase, "at": str(at or site.time), "end": str(at or site.time)})


def seen(site):
    site.wait(20 * SECOND)
    return site.sent(), site.series("db").status


def retry(site, started):
    again = started | {"attempt": 2, "start": str(site.time), "at": str(site.time)}
    site.event(again)
    return again


@pytest.mark.parametrize("limit", LIMITS)
@pytest.mark.parametrize("phase", ["FAILED", "SUCCEEDED", "CANCELLED"])
@pytest.mark.parametrize("arrival", ["first", "same batch", "late"])
def test_a_success_that_starts_after_the_limit_recovers_whenever_the_ending_arrives(watched, limit, phase, arrival):
    site, slow = overdue(watched, limit)
    good = site.start("db")
    site.wait(MINUTE)
    ended = site.time
    if arrival == "first":
        report_end(site, slow, phase)
    site.wait(MINUTE)
    report_end(site, good, "SUCCEEDED")
    if arrival == "same batch":
        report_end(site, slow, phase)
    assert seen(site) == (["recovered"], "ok")
    if arrival == "late":
        report_end(site, slow, phase, ended)
    assert seen(site) == ([], "ok")


def test_a_late_ending_from_before_the_limit_lets_an_earlier_success_recover(watched):
    site = watched(db=BY_SERIES | RUN_TIME)
    slow = site.start("db")
    site.wait(MINUTE)
    ended = site.time
    site.wait(MINUTE)
    site.run("db")
    site.wait(11 * MINUTE)
    assert seen(site) == (["EXPIRED"], "late")
    report_end(site, slow, "FAILED", ended)
    assert seen(site) == (["recovered"], "ok")


def test_a_queued_run_that_starts_after_its_recovery_stays_recovered(watched):
    site = watched(db=BY_SERIES | {"limits": {"latency": "10m"}})
    queued = {"job": "default/canonical/prod/run/queued", "name": "db", "created": str(site.time)}
    site.event(queued | {"phase": "PENDING", "at": str(site.time)})
    site.wait(13 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    site.run("db")
    assert seen(site) == (["recovered"], "ok")
    started = queued | {"start": str(site.time)}
    site.event(started | {"phase": "RUNNING", "at": str(site.time)})
    assert seen(site) == ([], "ok")
    report_end(site, started, "SUCCEEDED")
    assert seen(site) == ([], "ok")


@pytest.mark.parametrize("limit", [RUN_TIME, {"deadline": "10m"}])
@pytest.mark.parametrize("has_ended", [False, True])
@pytest.mark.parametrize(
    ("phase", "result"), [("FAILED", (["VIOLATED"], "failing")), ("CANCELLED", ([], "ok")), ("SUCCEEDED", ([], "ok"))]
)
def test_a_retry_after_the_recovery_changes_status_and_alert_together(watched, limit, has_ended, phase, result):
    site, slow = overdue(watched, limit)
    site.run("db")
    assert seen(site) == (["recovered"], "ok")
    if has_ended:
        site.end(slow, "FAILED")
    again = retry(site, slow)
    assert seen(site) in (([], "ok"), ([], "running"))
    report_end(site, again, phase)
    assert seen(site) == result
    site.run("db")
    assert seen(site) == (["recovered"] * len(result[0]), "ok")


def test_a_failed_retry_of_a_recovered_failure_opens_an_alert(watched):
    site = watched(db=BY_SERIES)
    failed = site.start("db", attempt=1)
    site.end(failed, "FAILED")
    site.run("db")
    assert seen(site) == (["VIOLATED", "recovered"], "ok")
    again = retry(site, failed)
    site.wait(MINUTE)
    report_end(site, again, "FAILED")
    assert seen(site) == (["VIOLATED"], "failing")


def test_a_run_that_ends_after_its_finish_time_has_missed_at_that_time(watched):
    site = watched(db=BY_SERIES | {"expect": {"cron": "10 0 * * *", "grace": "5m", "finishBy": "00:20"}})
    site.wait(10 * MINUTE)
    slow = site.start("db")
    site.wait(MINUTE)
    site.wait(12 * MINUTE)
    assert seen(site) == (["EXPIRED"], "failing")
    site.run("db", labels={"trigger": "manual"})
    assert seen(site) == (["recovered"], "ok")
    report_end(site, slow, "FAILED")
    assert seen(site) == ([], "ok")
