"""Status, alerts and objectives agree on what a miss is, and on which run can make up for it."""

from __future__ import annotations

from contextlib import closing

import pytest

from finality.core.event import DELAYED, ORDER_LABEL
from finality.features.alerts.outbox.miss_records import miss_of
from finality.features.alerts.rules.drift import Drift
from finality.features.alerts.rules.open_jobs import OpenJobAlerts
from finality.features.self_monitoring.problem_grouping import MonitorProblem
from finality.index.job_query import JobQuery
from support.across_runs.dependent_runs import MINUTE, SECOND, run
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT
from support.api.alert_case import AlertCase, problem
from support.api.reports import report_and_files
from support.web.alert_receivers import Fault

BY_SERIES = {"alerts": {"groupBy": "series"}}
LIMITED = {"limits": {"runTime": "1h"}, **BY_SERIES}


def counted(site):
    report, files = report_and_files(site.jobs, (MIDNIGHT - DAY, site.time + 1))
    (row,) = report.contracts
    assert (f"Unsuccessful: {row.missed}" in files["html"]) == bool(row.missed)
    assert site.jobs.counts(JobQuery(unmet=True)).total() == row.missed
    return row.met, row.missed


@pytest.mark.parametrize("ending", ["SUCCEEDED", "CANCELLED"])
def test_a_hung_run_is_one_miss_with_its_outcome(watched, ending):
    site = watched(backup=LIMITED)
    hung = site.start("backup")
    site.wait(59 * MINUTE)
    site.run("backup")
    assert site.sent() == []
    site.wait(2 * MINUTE)
    assert (site.sent(), site.series("backup").status, counted(site)) == (["EXPIRED"], "late", (1, 1))
    site.wait(HOUR)
    site.end(hung, ending)
    assert (site.sent(), counted(site)) == ([], (1, 1))
    site.run("backup")
    assert site.sent() == ["recovered"]


def test_a_late_report_of_a_timely_end_withdraws_the_alert(watched):
    site = watched(backup={"limits": {"runTime": "1h"}})
    started = site.start("backup")
    site.wait(2 * HOUR)
    assert site.sent() == ["EXPIRED"]
    site.end(started, end=str(MIDNIGHT + MINUTE), at=str(MIDNIGHT + MINUTE))
    assert (site.sent(), counted(site)) == (["recovered"], (1, 0))


@pytest.mark.parametrize("expect", [{"cron": "0 2 * * *"}, {"every": "1d"}])
@pytest.mark.parametrize("trigger", ["scheduled", "manual"])
def test_a_cancelled_run_is_a_miss_if_it_filled_a_slot(watched, expect, trigger):
    site = watched(backup={"expect": expect})
    site.until(MIDNIGHT + 2 * HOUR)
    assert site.run("backup", "CANCELLED", labels={"trigger": trigger}).outcome == "CANCELLED"
    right = (["VIOLATED"], "failing", (0, 1)) if trigger == "scheduled" else ([], "ok", (0, 0))
    assert (site.sent(), site.series("backup").status, counted(site)) == right


def test_a_cancelled_run_keeps_its_slot_across_a_restart(watched):
    site = watched(backup={"expect": {"cron": "0 2 * * *"}})
    site.until(MIDNIGHT + 2 * HOUR)
    started = site.start("backup")
    site.wait(5 * HOUR)
    site.restart_schedules()
    assert site.end(started, "CANCELLED").state == "failed"


def test_a_skipped_run_is_a_miss_only_under_a_contract_that_does_not_allow_it(watched):
    site = watched(strict={}, lenient={"targetState": {"phase": ["SUCCEEDED", "SKIPPED"]}})
    for name, sent, status in (("free", [], "ok"), ("lenient", [], "ok"), ("strict", ["VIOLATED"], "failing")):
        site.run(name, "SKIPPED")
        assert (site.sent(), site.series(name).status) == (sent, status)


@pytest.mark.parametrize("group", ["series", "contract"])
@pytest.mark.parametrize("other", [{"instance": "staging", "labels": {"host": "a"}}, {"labels": {"host": "b"}}])
def test_only_the_member_that_failed_can_recover(watched, group, other):
    site = watched(load={"splitBy": ["host"], "alerts": {"groupBy": group}})
    for _ in range(2):  # These make the series recurring.
        site.run("load", labels={"host": "a"})
        site.wait(DAY)
    failed = site.run("load", "FAILED", labels={"host": "a"})
    assert site.sent() == ["VIOLATED"]
    site.run("load", **other)
    site.wait(2 * HOUR)
    shown = site.series("load")
    assert site.sent() == []
    assert shown.status == "failing"
    assert shown.member == "prod, host=a"
    assert shown.status_run.key == failed.job
    assert shown.last_run.state == "succeeded"
    site.run("load", labels={"host": "a"})
    assert (site.sent(), site.series("load").status) == (["recovered"], "ok")


def test_successes_in_staging_do_not_interrupt_a_streak(watched):
    site = watched(load={"alerts": {"failureThreshold": 2}})
    for sent in ([], ["VIOLATED"]):
        site.run("load", "FAILED")
        site.run("load", instance="staging")
        assert site.sent() == sent


@pytest.mark.parametrize(("pace", "days"), [(1, 7), (5, 15)])
@pytest.mark.parametrize("group", ["series", "contract"])
def test_a_silent_instance_ages_while_others_run(watched, pace, days, group):
    site = watched(load={"alerts": {"groupBy": group}})
    for _ in range(2):
        site.run("load")
        site.wait(pace * DAY)
    site.run("load", "FAILED")
    assert site.sent() == ["VIOLATED"]
    for _ in range(days):
        assert (site.sent(), site.series("load").status) == ([], "failing")
        site.wait(DAY)
        site.run("load", instance="new")
    assert (site.sent(), site.series("load").status) == (["aged"], "ok")
    assert site.bodies[0]["data"]["summary"].startswith("Aged out without a recovery")


@pytest.mark.parametrize(("selector", "status"), [({}, "ok"), ({"instance": "prod"}, "late")])
def test_a_missed_slot_belongs_to_the_selected_instance_or_to_all(watched, selector, status):
    site = watched(load={"selector": {"job": "load", **selector}, "expect": {"cron": "0 2 * * *"}, **BY_SERIES})
    site.wait(3 * HOUR)
    assert (site.sent(), site.series("load").last_run.contract) == (["VIOLATED"], "load")
    site.run("load", instance="staging")
    assert (site.series("load").status, site.sent()) == (status, ["recovered"] * (status == "ok"))


def test_a_marked_job_alerts_unless_it_counts_as_an_attempt(watched):
    site = watched(load={"compensations": [{"on": "VIOLATED", "action": "again", "backoff": "1s"}]})
    original = site.run("load", "FAILED")
    (order,) = [entry["id"] for entry in site.parts[0].entries if entry["kind"] == "command"]
    first, second = (site.start("load", labels={ORDER_LABEL: order}) for _ in range(2))
    for started, phase in ((first, "SUCCEEDED"), (second, "FAILED")):
        site.end(started, phase, repairs=order)
        site.end(started, phase)
    assert site.sent() == ["VIOLATED"]
    listed = {row.run.job: row.run.outcome for row in site.jobs.page(JobQuery(), 9)[0]}
    assert listed == {original.job: "SATISFIED", second["job"]: "VIOLATED"}


def test_imported_misses_use_the_budget_without_an_alert(watched):
    site = watched(load={"objective": {"met": "96%"}})
    for hours in range(2, 8):
        for event in run("load", hours, site.time - hours * HOUR - MINUTE, site.time - hours * HOUR, "FAILED"):
            site.event(event | {"stored": str(site.time)})
    site.wait(MINUTE)
    assert (site.sent(), counted(site)) == ([], (0, 6))
    site.run("load", "FAILED")
    assert site.sent() == ["VIOLATED"]
    assert site.bodies[0]["data"]["budgets"] == ["load"]


def test_a_spooled_failure_notifies_even_after_the_next_success(watched):
    site = watched()
    site.run("backup")
    for event in run("backup", 0, site.time - DAY, site.time - DAY + MINUTE, "FAILED", labels={DELAYED: "true"}):
        site.event(event | {"job": "default/canonical/prod/run/old", "stored": str(site.time)})
    site.wait(10 * SECOND)
    assert site.sent() == ["VIOLATED", "recovered"]


def test_an_ending_that_a_receiver_missed_is_dropped_when_the_series_fails_again(watched):
    site = watched(backup=BY_SERIES)
    site.run("backup", "FAILED")
    assert site.sent() == ["VIOLATED"]
    faults = site.case.servers["webhook"].faults
    faults.extend([Fault(503)] * 100)
    site.run("backup")
    assert site.sent() == []
    site.run("backup", "FAILED")
    site.sent()
    faults.clear()
    site.wait(2 * MINUTE)
    assert site.sent() == ["VIOLATED"]
    site.run("backup")
    site.wait(60 * MINUTE)  # The alert has returned, so it is held against flapping.
    assert site.sent() == ["recovered"]


@pytest.mark.parametrize(("rerun", "openings"), [("acme/canonical/prod/run/again", 1), ("", 2)])
def test_a_failed_rerun_does_not_reopen_an_aged_alert_but_a_new_attempt_does(rerun, openings):
    with closing(AlertCase("webhook")) as case:
        for number, started in enumerate(("", rerun), 1):
            miss = miss_of(problem(1, case.now, attempts=number, series="load"))
            miss.entry = number
            miss.rerun = started
            case.alerting.outbox.add(miss, case.now)
            case.run(70 * 60_000, 60_000)
        assert [word for word, _ in case.servers["webhook"].notifications] == ["opened", "resolved"] * openings


@pytest.mark.parametrize("has_failed", [False, True])
@pytest.mark.parametrize(
    ("trigger", "days", "sent"), [("backfill", 9, []), ("backfill", 0, ["recovered"]), ("manual", 9, ["recovered"])]
)
def test_a_backfill_for_an_earlier_slot_is_no_recovery(watched, has_failed, trigger, days, sent):
    site = watched(load={"expect": {"cron": "0 2 * * *"}})
    site.until(slot := MIDNIGHT + 2 * HOUR)
    if has_failed:
        site.run("load", "FAILED", slot=str(slot))
    site.wait(HOUR)
    assert site.sent() == ["VIOLATED"]
    site.run("load", labels={"trigger": trigger}, slot=str(slot - days * DAY))
    assert site.sent() == sent


def test_a_slot_that_is_decided_after_its_late_run_has_alerted_opens_no_second_alert(watched):
    site = watched(load={"expect": {"cron": "0 2 * * *", "reports": "end"}, "deadline": "10m"})
    site.schedules._known_until = lambda contract, log_time: MIDNIGHT  # A source is behind.
    site.wait(3 * HOUR)
    site.event({"job": "default/canonical/prod/run/late", "name": "load", "phase": "SUCCEEDED", "at": str(site.time)})
    site.wait(MINUTE)
    site.wait(MINUTE)
    assert site.sent() == ["EXPIRED"]
    site.run("load")
    assert site.sent() == ["recovered"]
    site.schedules._known_until = lambda contract, log_time: log_time
    site.wait(MINUTE)
    site.wait(MINUTE)
    assert len(site.missed()) == 1
    assert site.sent() == []


@pytest.mark.parametrize(
    ("name", "subject", "sent"),
    [("COMPONENT_STOPPED", "api", []), ("SOURCE_BEHIND", "default/", []), ("SOURCE_BEHIND", "other/", ["DRIFT"])],
)
def test_a_run_that_waits_for_finality_itself_does_not_drift(watched, name, subject, sent):
    site = watched(load={"settle": "1h"})
    site.run("load", "FAILED")
    alerts = OpenJobAlerts(site.jobs, site.case.alerting, site.problems.problem, None, site.case)
    list(alerts.check_drift(Drift(1), lambda run: MonitorProblem(name, subject, "").holds_jobs_of(*run.origin)))
    assert site.sent() == sent


def test_a_missed_slot_and_its_late_run_count_once_for_the_threshold(watched):
    site = watched(load={"expect": {"cron": "0 3 * * *"}, "alerts": {"failureThreshold": 2}})
    site.wait(4 * HOUR)
    site.wait(MINUTE)
    site.run("load", "FAILED", slot=str(MIDNIGHT + 3 * HOUR))
    assert site.sent() == []
    site.run("load", "FAILED")
    assert site.sent() == ["VIOLATED"]
