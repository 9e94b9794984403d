"""Only a success undoes a failure, in the status, the alerts and the report, on a real fold and index."""

from types import SimpleNamespace
from unittest.mock import MagicMock, patch

import pytest

from finality.api.backend.runs import FoundRun
from finality.api.caller_identity import Principal
from finality.api.http.job_responses import job_of
from finality.api.operations import jobs
from finality.api.operations.caller import Caller
from finality.cli.job_list import _row
from finality.core.event import ORDER_LABEL
from finality.core.hashing import encode
from finality.core.log.genesis import FOLD_VERSION
from finality.core.records import COMMAND
from finality.core.results.job_filter import JobFilter
from finality.features.actions.known_actions import ACTIONS, LOADED, KnownAction, KnownActions
from finality.index.jobs_by_key import first_jobs
from finality.index.runs import StoredRun
from finality.index.timeline.adapter.time_limits import missed_limit
from support.across_runs.dependent_runs import MINUTE, SECOND
from support.across_runs.run_counts import alerts_status_and_report
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT

BY_SERIES = {"alerts": {"groupBy": "series"}}
RERUN = {"compensations": [{"on": "VIOLATED", "action": "again", "budget": 1, "expires": "5m"}]}
RUN_TIME = {"limits": {"runTime": "10m"}}


@pytest.fixture(params=[4, FOLD_VERSION])
def fold(request):
    return request.param


# Version 4 has no entry for an ending that is reported after its retry, so only today's rules get these cases right.
todays_rules = pytest.mark.parametrize("fold", [FOLD_VERSION])


def attempt(site, run, number=2):
    started = {"job": run.job, "attempt": number, "start": str(site.time)}
    site.event(started | {"phase": "RUNNING", "at": str(site.time)})
    site.wait(10 * SECOND)
    return started


def test_a_cancelled_compensation_leaves_the_failure(watched, fold):
    site = watched(db=RERUN | BY_SERIES)
    started = attempt(site, site.run("db", "FAILED", attempt=1, message="KeyError: 'id'"))
    assert site.sent() == []
    assert site.end(started, "CANCELLED").outcome == ("CANCELLED" if fold == 4 else "VIOLATED")
    assert alerts_status_and_report(site) == (["VIOLATED"], "failing", ["missed"])
    assert "failed: KeyError: 'id'" in site.bodies[0]["data"]["summary"]


def test_a_cancelled_retry_is_no_recovery(watched):
    site = watched(db=BY_SERIES)
    run = site.run("db", "FAILED", attempt=1)
    assert site.sent() == ["VIOLATED"]
    started = attempt(site, run)
    assert alerts_status_and_report(site) == ([], "failing", ["missed"])
    site.end(started, "CANCELLED")
    assert alerts_status_and_report(site) == ([], "failing", ["missed"])
    site.end(attempt(site, run, 3))
    assert alerts_status_and_report(site) == (["recovered"], "ok", ["repaired"])


@pytest.mark.parametrize("contract", [BY_SERIES, RERUN | BY_SERIES])
@pytest.mark.parametrize(("phase", "is_miss"), [("CANCELLED", True), ("SUCCEEDED", False)])
def test_jobs_show_says_that_a_failure_outlasts_a_cancelled_attempt(watched, fold, contract, phase, is_miss):
    site = watched(db=contract)
    failed = site.run("db", "FAILED", attempt=1)
    run = site.end(attempt(site, failed), phase)
    found = FoundRun(run, 0, None, SimpleNamespace(entries=[], trouble=""))
    runs = SimpleNamespace(find=lambda key, freshness: found, clock_hint=lambda run: "", counted_as=lambda run: "")
    backend = MagicMock(runs=runs)
    with patch.object(jobs, "_excuse", return_value=None):
        notes = jobs.show_job(Caller(Principal("ci", "reader", None)), backend, run.job).notes
    text = "an earlier attempt failed and no later one has succeeded, so the run is still unsuccessful (VIOLATED)"
    assert notes == [text] * (is_miss and fold == 4)  # Under today's rules, the outcome says so.


@pytest.mark.parametrize("contract", [BY_SERIES, RERUN | BY_SERIES])
@pytest.mark.parametrize(
    ("phase", "shown", "state"),
    [("CANCELLED", "CANCELLED, still VIOLATED", "failed"), ("SUCCEEDED", "SATISFIED", "succeeded")],
)
def test_lists_show_that_a_failure_outlasts_a_cancelled_attempt(watched, fold, contract, phase, shown, state):
    site = watched(db=contract)
    run = site.end(attempt(site, site.run("db", "FAILED", attempt=1)), phase)
    with site.jobs.snapshot(10) as base:
        (found,) = first_jobs(base, JobFilter(), None, 0, False).jobs
    assert (shown if fold == 4 else shown.removeprefix("CANCELLED, still ")) in _row(jobs.job_document(found))
    assert job_of(site.jobs.job(run.job)).state == state


def test_jobs_show_distinguishes_an_unavailable_history_from_an_empty_one(watched):
    run = watched(db=BY_SERIES).run("db", "SUCCEEDED")
    for history, is_marked in ((None, True), (SimpleNamespace(entries=[], trouble=""), False)):
        backend = MagicMock(**{"runs.find.return_value": FoundRun(run, 0, None, history)})
        with patch.object(jobs, "_action_requests", return_value=[]):
            shown = jobs.show_job(Caller(Principal("ci", "reader", None)), backend, run.job).job
        assert (shown["history"], shown.get("history_unavailable", False)) == ([], is_marked)


def test_a_repair_counts_from_the_failure_to_the_end_of_the_rerun(watched):
    site = watched(db=BY_SERIES)
    failed = site.run("db", "FAILED", attempt=1)
    assert site.sent() == ["VIOLATED"]
    started = attempt(site, failed)
    site.wait(10 * MINUTE)
    site.end(started, end=str(failed.ended + 5 * MINUTE))
    assert site.sent() == ["recovered"]
    assert site.bodies[0]["data"]["summary"].startswith("Recovered after 5 min: ")


def test_a_cancellation_that_corrects_the_same_attempt_withdraws_the_miss(watched):
    site = watched(db=BY_SERIES)
    started = site.start("db", attempt=1)
    site.wait(MINUTE)
    end = str(site.time)
    site.end(started, "FAILED", end=end)
    assert not site.end(started, "CANCELLED", end=end).miss


def test_a_rerun_that_hangs_delays_the_miss_only_until_its_request_would_have_expired(watched):
    site = watched(db=RERUN | BY_SERIES)
    started = attempt(site, site.run("db", "FAILED", attempt=1))
    site.wait(4 * MINUTE)
    assert (site.sent(), site.series("db").status) == ([], "running")
    site.wait(MINUTE)
    assert alerts_status_and_report(site) == (["VIOLATED"], "late", ["missed"])
    assert "still running" in site.bodies[0]["data"]["jobs"][0]["text"]
    site.end(started)
    assert site.sent() == ["recovered"]


def test_a_rerun_with_a_time_limit_gets_all_of_it(watched):
    site = watched(db=RERUN | RUN_TIME)
    started = attempt(site, site.run("db", "FAILED", attempt=1))
    site.wait(9 * MINUTE)
    site.end(started)
    assert site.sent() == []


@pytest.mark.parametrize("limit", [{}, RUN_TIME, {"deadline": "10m"}])
@pytest.mark.parametrize(
    ("ending", "wanted"), [("SUCCEEDED", ([], "ok", ["met"])), ("FAILED", (["VIOLATED"], "failing", ["missed"]))]
)
def test_a_further_attempt_of_a_satisfied_run_is_judged_when_it_ends(watched, limit, ending, wanted):
    site = watched(db=BY_SERIES | limit)
    run = site.run("db", attempt=1)
    site.wait(HOUR)
    started = attempt(site, run)
    site.wait(9 * MINUTE)
    assert alerts_status_and_report(site) == ([], "ok", ["met"])
    site.end(started, ending)
    assert alerts_status_and_report(site) == wanted


@pytest.mark.parametrize("limit", [RUN_TIME, {"deadline": "10m"}, {"limits": {"latency": "10m"}}])
def test_a_further_attempt_that_exceeds_a_limit_is_a_miss(watched, limit):
    site = watched(db=BY_SERIES | limit)
    run = site.run("db", attempt=1, created=str(site.time))
    site.wait(HOUR)
    attempt(site, run)
    assert "further attempt is open" in job_of(site.jobs.job(run.job)).advice
    site.wait(11 * MINUTE)
    assert (site.sent(), site.series("db").status) == (["EXPIRED"], "failing")
    site.use_receivers()
    site.run("db")
    assert alerts_status_and_report(site) == (["recovered"], "ok", ["met", "missed"])


def test_a_further_attempt_that_has_not_ended_recovers_nothing(watched):
    site = watched(db=BY_SERIES)
    good = site.run("db", attempt=1)
    site.run("db", "FAILED")
    attempt(site, good)
    assert alerts_status_and_report(site) == (["VIOLATED"], "failing", ["met", "missed"])


def test_an_overdue_run_stays_a_miss_in_another_phase_until_a_later_run_succeeds(watched):
    site = watched(db=BY_SERIES | RUN_TIME)
    started = site.start("db")
    site.wait(11 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    site.event(started | {"phase": "CANCELLING", "at": str(site.time)})
    site.wait(MINUTE)
    assert alerts_status_and_report(site) == ([], "late", ["missed"])
    site.run("db")
    assert site.sent() == ["recovered"]


def test_a_success_does_not_recover_a_miss_whose_later_failure_is_still_unread(watched):
    site = watched(db=BY_SERIES | RUN_TIME)
    slow = site.start("db")
    site.wait(11 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    good = site.start("db")
    again = slow | {"attempt": 2, "start": str(site.time)}
    for started, phase in ((good, "SUCCEEDED"), (again, "FAILED")):
        site.tick(site.time + MINUTE)
        site.event(started | {"phase": phase, "at": str(site.time), "end": str(site.time)})
    site.wait(MINUTE)
    assert "recovered" not in site.sent()


def test_a_rerun_by_hand_that_hangs_is_no_second_miss(watched):
    site = watched(db=BY_SERIES | RUN_TIME)
    run = site.run("db", "FAILED")
    assert site.sent() == ["VIOLATED"]
    state = site.parts[0].fold.state
    place = {"epoch": state.control_epoch, "number": state.control_number + 1}
    site.fold(0, COMMAND, encode(place | {"op": "rerun", "job": run.job, "name": "again\nann", "upto": 900}))
    (request,) = [entry for entry in site.parts[0].entries if entry["kind"] == "command"]
    site.start("db", labels={ORDER_LABEL: request["id"]})
    site.wait(11 * MINUTE)
    assert alerts_status_and_report(site) == ([], "failing", ["missed"])


def test_a_late_run_that_waits_for_an_action_shows_what_it_missed(watched, fold):
    site = watched(db={"deadline": "4s", "compensations": [{"on": "EXPIRED", "action": "ticket", "expires": "5m"}]})
    job = "default/canonical/prod/run/late"
    times = {"start": str(site.time - 10 * MINUTE), "end": str(site.time), "at": str(site.time)}
    site.event({"job": job, "name": "db", "phase": "SUCCEEDED"} | times)
    site.wait(MINUTE)
    shown = job_of(site.jobs.job(job))
    assert shown.outcome == ""
    assert shown.delta == {"deadline": "UNMET"}
    assert shown.state == ("overdue" if fold == 4 else "failed")
    assert "the action ticket" in shown.advice
    site.wait(5 * MINUTE)
    shown = job_of(site.jobs.job(job))
    assert shown.outcome == "EXPIRED"
    assert shown.advice == ""


def test_an_overdue_run_that_is_closed_weeks_after_its_recovery_opens_no_second_alert(watched):
    site = watched(db=BY_SERIES | RUN_TIME)
    hung = site.start("db")
    site.wait(11 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    site.run("db")
    assert site.sent() == ["recovered"]
    for _ in range(6):
        site.wait(10 * DAY)
        assert site.sent() == []
    assert "STALE" in site.jobs.job(hung["job"]).run.marks


def test_a_success_that_started_before_a_further_attempt_was_overdue_is_no_recovery(watched):
    site = watched(db=BY_SERIES | RUN_TIME)
    attempt(site, site.run("db", attempt=1))
    site.wait(5 * MINUTE)
    site.run("db")
    site.wait(6 * MINUTE)
    assert site.sent() == ["EXPIRED"]


@pytest.mark.parametrize(("is_rerun", "at_once", "later"), [(False, ["VIOLATED"], []), (True, [], ["VIOLATED"])])
def test_only_an_action_that_starts_a_rerun_delays_the_notification(watched, is_rerun, at_once, later):
    site = watched(db=RERUN | BY_SERIES)
    known = KnownActions({"default": {"again": KnownAction(rerun=is_rerun)}})
    ACTIONS.put(site.case.kept.notes, LOADED, known, site.time)
    assert not site.run("db", "FAILED", message="KeyError: 'id'").outcome
    assert site.sent() == at_once
    site.wait(6 * MINUTE)
    assert site.sent() == later
    site.run("db")
    assert site.sent() == ["recovered"]


def test_a_deadline_does_not_move_the_miss_of_a_run_that_was_overdue_before(watched):
    site = watched(db=BY_SERIES | RUN_TIME | {"deadline": "20m", "settle": "5m"})
    site.start("db")
    site.wait(17 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    site.run("db")
    site.wait(4 * MINUTE)
    site.wait(2 * MINUTE)
    assert (site.sent(), site.series("db").status) == (["recovered"], "ok")


def test_a_success_that_started_before_the_deadline_of_a_hung_run_recovers_neither_status_nor_alert(watched):
    site = watched(db=BY_SERIES | {"deadline": "20m"})
    site.start("db")
    site.wait(5 * MINUTE)
    site.run("db")
    site.wait(20 * MINUTE)
    assert (site.sent(), site.series("db").status) == (["EXPIRED"], "failing")


def test_a_run_that_ended_below_its_contract_is_not_shown_as_overdue_while_it_waits(watched):
    site = watched(db=RERUN | {"targetState": {"metrics": {"rows": "> 0"}}})
    run = site.run("db", metrics={"rows": "0"})
    assert run.outcome == ""
    assert run.state == "failed"


def test_a_run_whose_timer_fired_late_has_missed_at_its_deadline():
    limits = {"expected": {"deadline": "<= 2m"}, "actual": {"deadline": "2m1s"}, "delta": {"deadline": "UNMET"}}
    run = StoredRun(outcome="EXPIRED", phase="RUNNING", created=str(MIDNIGHT), time=str(MIDNIGHT + HOUR), **limits)
    assert missed_limit(run) == MIDNIGHT + 2 * MINUTE


@pytest.mark.parametrize("limit", [RUN_TIME, {"deadline": "5m"}])
@pytest.mark.parametrize("phase", ["FAILED", "SUCCEEDED"])
def test_a_miss_that_has_recovered_stays_recovered_when_its_run_ends(watched, limit, phase):
    site = watched(db=BY_SERIES | limit)
    slow = site.start("db")
    site.wait(11 * MINUTE)
    site.wait(11 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    site.run("db")
    assert site.sent() == ["recovered"]
    site.wait(MINUTE)
    site.end(slow, phase)
    assert (site.sent(), site.series("db").status) == ([], "ok")


def test_the_recovered_miss_of_one_run_does_not_hide_the_failure_of_another(watched):
    site = watched(db=BY_SERIES | RUN_TIME)
    slow = site.start("db")
    site.wait(11 * MINUTE)
    other = site.start("db")
    site.wait(MINUTE)
    site.run("db")
    site.sent()
    site.end(other, "FAILED")
    site.end(slow, "FAILED")
    assert (site.sent(), site.series("db").status) == (["VIOLATED"], "failing")


def report_retry(site, steps):
    """Report the steps of a run that failed and whose retry was cancelled, in the given order."""
    job = site.start("db", attempt=1)["job"]
    site.wait(MINUTE)
    reports = {
        "failed": {"attempt": 1, "phase": "FAILED", "at": str(site.time - 9 * SECOND), "message": "disk full"},
        "bare": {"attempt": 1, "phase": "FAILED"},
        "retried": {"attempt": 2, "phase": "RUNNING", "at": str(site.time - 5 * SECOND)},
        "cancelled": {"attempt": 2, "phase": "CANCELLED", "at": str(site.time)},
    }
    for step in [*steps.split(), "wait", "wait", "wait"]:
        if step == "restart":
            site.use_receivers()
        elif step in reports:
            site.event({"job": job} | reports[step])
        site.wait(2 * MINUTE if step == "wait" else 10 * SECOND)
    return site.jobs.job(job).run


@pytest.mark.parametrize(
    "steps",
    [
        "failed retried cancelled",
        "retried failed cancelled",
        "retried cancelled failed",
        "cancelled failed retried",
        "retried cancelled wait wait failed",
        "retried cancelled wait wait bare",
        "retried cancelled wait wait restart bare",
    ],
)
@todays_rules
def test_a_cancelled_retry_leaves_the_failure_in_any_order_of_reports(watched, steps):
    site = watched(db=BY_SERIES | {"settle": "1m"})
    report_retry(site, steps)
    assert alerts_status_and_report(site) == (["VIOLATED"], "failing", ["missed"])
    assert ("failed: disk full" in site.bodies[0]["data"]["summary"]) == ("failed" in steps)
    site.run("db")
    site.wait(2 * MINUTE)
    assert alerts_status_and_report(site) == (["recovered"], "ok", ["met", "missed"])


@pytest.mark.parametrize(
    ("terms", "steps", "category"),
    [
        ({}, "retried cancelled", "cancelled"),
        ({"targetState": {"phase": ["SUCCEEDED", "FAILED"]}}, "retried failed cancelled", "met"),
    ],
)
@todays_rules
def test_a_cancelled_retry_is_no_miss_without_a_failure_that_breaks_the_contract(watched, terms, steps, category):
    site = watched(db=BY_SERIES | terms)
    report_retry(site, steps)
    assert alerts_status_and_report(site) == ([], "ok", [category])


@pytest.mark.parametrize("steps", ["failed retried cancelled", "retried failed cancelled"])
@pytest.mark.parametrize(("phase", "sent"), [("FAILED", ["VIOLATED"]), ("CANCELLED", []), ("SUCCEEDED", [])])
@todays_rules
def test_an_attempt_after_a_cancelled_retry_counts_only_when_it_ends(watched, steps, phase, sent):
    site = watched(db=BY_SERIES | {"settle": "1m"})
    run = report_retry(site, steps)
    assert site.sent() == ["VIOLATED"]
    site.run("db")
    site.wait(2 * MINUTE)
    assert site.sent() == ["recovered"]
    third = attempt(site, run, 3)
    assert alerts_status_and_report(site) == ([], "ok", ["met", "missed"])
    site.end(third, phase)
    assert site.sent() == sent


@pytest.mark.parametrize("order", [(0, 1, 2), (1, 0, 2), (1, 2, 0)])
@todays_rules
def test_attempts_need_no_numbers_to_leave_the_failure(watched, order):
    site = watched(db=BY_SERIES | {"settle": "1m"})
    job = site.start("db")["job"]
    site.wait(MINUTE)
    retried = str(site.time - 5 * SECOND)
    reports = [
        {"phase": "FAILED", "at": str(site.time - 30 * SECOND), "message": "disk full"},
        {"phase": "RUNNING", "at": retried, "start": retried},
        {"phase": "CANCELLED", "at": str(site.time)},
    ]
    for number in order:
        site.event({"job": job} | reports[number])
    for _ in range(3):
        site.wait(2 * MINUTE)
    assert alerts_status_and_report(site) == (["VIOLATED"], "failing", ["missed"])
    assert "failed: disk full" in site.bodies[0]["data"]["summary"]


@todays_rules
def test_a_cancelled_retry_in_a_slot_shows_the_error_that_was_reported_late(watched):
    site = watched(db=BY_SERIES | {"settle": "1m", "expect": {"cron": "0 2 * * *"}})
    site.wait(2 * HOUR)
    assert report_retry(site, "retried cancelled failed").message == "disk full"
    assert alerts_status_and_report(site) == (["VIOLATED"], "failing", ["missed"])
    assert "disk full" in site.bodies[0]["data"]["summary"]
