"""Promise 9: after a quiet minute, all views are consistent.

These checks compare the views with each other. They never decide what a run's verdict should be.
"""

from __future__ import annotations

from collections import Counter
from functools import wraps
from math import inf

from promises.exemptions import exempt
from promises.judge.delivery import is_known_to_recur
from promises.judge.evidence import Violation
from promises.observer import POLL_S
from promises.terms import seconds
from promises.views import UNHEALTHY_STATUSES, status_run

_LISTED_RUNS = 30
_EDGE_S = 600  # A budget and a report may date a run this far apart, so near the window's start either may omit it.
_MAX_AGE_S = 3_600  # the default of `alerts.max_age`
_LATE_FAILURE_WAIT_S = 60
_REASONS = ("silenced", "below_threshold", "history", "failed", "no_receiver")


def _deduplicated(check):
    """Report a disagreement that lasts for several quiet minutes as one violation."""

    @wraps(check)
    def first_of_each(judge):
        first = {}
        for violation in check(judge):
            first.setdefault((violation.symptom, violation.detail.partition(" ")[0]), violation)
        return first.values()

    return first_of_each


@_deduplicated
def status_agrees_with_alerts(judge):
    """A series is failing or late while it has a firing alert, and otherwise only for a stated reason."""
    for views, series in _quiet_series(judge):
        status = series["status"]
        run = judge.run_of(status_run(series)["key"], views.at)
        is_firing = bool(views.firing(series["tenant"], series["name"]))
        if is_firing and status not in UNHEALTHY_STATUSES:
            yield Violation(9, f"{status} beside a firing alert", run, views.at, series["name"])
        elif status in UNHEALTHY_STATUSES and not is_firing and not _needs_no_alert(judge, views, series, run):
            yield Violation(9, f"{status} without an alert", run, views.at, series["name"])


@_deduplicated
def status_agrees_with_report(judge):
    """The run that makes a series failing or late is a miss in the report.

    After a gap, the promises let a run alert as UNPROVEN while the report calls it not judged.
    """
    for views, series in _quiet_series(judge):
        job = status_run(series)
        run = judge.run_of(job["key"], views.at)
        rows = [row for row in views.report if job["key"] in row.keys]
        if series["status"] in UNHEALTHY_STATUSES and rows and not _is_waiting(job, run):
            row = max(rows, key=lambda row: row.at)
            if row.verdict != "missed" and not exempt("open-in-gap", not row.is_judged):
                symptom = f"{series['status']} for a run that counts as {row.verdict}"
                yield Violation(9, symptom, run, views.at, job["key"])


@_deduplicated
def success_rate_agrees_with_report(judge):
    """A series lists each of its last 30 runs once, and its success rate counts them as the report does."""
    for views, routine in judge.seen.quiet_minutes:
        for series in views.series:
            if (recent := routine.get((series["tenant"], series["name"]))) is not None:
                yield from _compare_success_rate(judge, views, series, _job_keys(recent))


@_deduplicated
def budget_agrees_with_report(judge):
    """A budget counts the runs of its window as the report does."""
    for views, routine in judge.seen.quiet_minutes:
        for budget in views.objectives:
            contract_key = (budget["tenant"], budget["contract"])
            own = [run.series_key for run in judge.company.runs if run.terms.contract_key == contract_key]
            if own and all(series in routine for series in own):
                yield from _compare_budget(views, budget, _job_keys(routine[own[0]]))


def _quiet_series(judge):
    """Yield the series that had no run in a quiet minute, because even a routine run can recover a miss."""
    for views, routine in judge.seen.quiet_minutes:
        for series in views.series:
            if routine.get((series["tenant"], series["name"])) == []:
                yield views, series


def _job_keys(runs):
    return {attempt.key for run in runs for attempt in run.attempts}


def _needs_no_alert(judge, views, series, run):
    job = status_run(series)
    receipts = views.receipts[job["key"]]
    if _is_waiting(job, run) or (receipts and all(receipt["state"] in _REASONS for receipt in receipts)):
        return True
    if {receipt["state"] for receipt in receipts} == {"pending"} and _is_waiting_late_failure(judge, run, views.at):
        return True
    explanation = views.explanations[job["key"]]
    return "It was closed" in explanation or (not _is_recurring(judge, run) and "aged out" in explanation)


def _is_recurring(judge, run):
    return run is not None and run.series.is_recurring and is_known_to_recur(judge, run, run.due)


def _is_waiting(job, run):
    """Whether the job is a failure without an outcome yet, because a retry or an action may follow."""
    has_action = run is not None and bool(run.terms.action)
    is_failure = job["state"] == "failed" or (job["state"] == "missed" and has_action)
    is_failure = is_failure or (job["state"] == "overdue" and has_action and _waits_to_expire(run.terms))
    return exempt("waiting-failure", not job["outcome"] and is_failure)


def _is_waiting_late_failure(judge, run, at):
    """Whether the run was reported later than `alerts.max_age`, and the quiet minute after its outcome is just over."""
    if run is None or not any(report.delay > _MAX_AGE_S for attempt in run.attempts for report in attempt.reports):
        return False
    decided_at = min((shown.at for shown in judge.snapshots_of(run) if shown.outcome), default=-inf)
    return exempt("late-failure-wait", at < judge.deadline_after(decided_at, _LATE_FAILURE_WAIT_S + POLL_S))


def _waits_to_expire(terms):
    """Whether an overdue run is a miss only after its action. Beyond `runTime` or `latency`, it is one at once."""
    has_duration_limit = not {"runTime", "latency"}.isdisjoint(terms.spec.get("limits", ()))
    return terms.compensation.get("on", terms.compensation.get("when")) == "EXPIRED" and not has_duration_limit


def _compare_success_rate(judge, views, series, recent):
    name = series["name"]
    rows = [row for row in views.report if _belongs_to(judge, row, series) and row.keys[0] not in recent]
    rows.sort(key=lambda row: -row.at)
    unlisted = list(rows)
    verdicts = Counter()
    for listed in series["runs"]:
        key = listed["key"]
        if key in recent:
            verdicts["met"] += listed["state"] == "succeeded"
        elif row := next((row for row in unlisted if key in row.keys), None):
            unlisted.remove(row)
            verdicts[row.verdict] += 1
        else:
            symptom = "run listed twice" if any(key in row.keys for row in rows) else "listed run not in the report"
            yield Violation(9, symptom, judge.run_of(key, views.at), views.at, key)
            return
    unlisted = [row for row in unlisted if not exempt("beyond-retention", views.at - row.at >= judge.company.retention)]
    elsewhere = {listed["key"] for other in views.series if other is not series for listed in other["runs"]}
    unlisted = [row for row in unlisted if not exempt("slot-before-first-run", elsewhere.intersection(row.keys))]
    if unlisted and len(series["runs"]) < _LISTED_RUNS:
        row = unlisted[0]
        yield Violation(9, "reported run not listed", judge.run_of(row.keys[0], row.at), views.at, row.keys[0])
        return
    judged = verdicts["met"] + verdicts["missed"]
    rate = series["success_rate"]
    if (None if rate is None else round(rate, 4)) != (round(verdicts["met"] / judged, 4) if judged else None):
        detail = f"{name} has {rate}, but the report has {verdicts['met']} met and {verdicts['missed']} missed"
        yield Violation(9, "success rate differs from the report", None, views.at, detail)


def _belongs_to(judge, row, series):
    return row.tenant == series["tenant"] and series["name"] in map(judge.seen.series.get, row.keys)


def _compare_budget(views, budget, recent):
    since = views.at - seconds(budget["over"])
    rows = [row for row in views.report if (row.tenant, row.contract) == (budget["tenant"], budget["contract"])]
    rows = [row for row in rows if row.keys[0] not in recent]
    minimum = Counter(row.verdict for row in rows if row.at >= since + _EDGE_S)
    maximum = Counter(row.verdict for row in rows if row.at >= since - _EDGE_S) + Counter(met=len(recent))
    for verdict in ("missed", "met"):
        if not minimum[verdict] <= budget[verdict] <= maximum[verdict]:
            detail = f"{budget['contract']} has {budget[verdict]} {verdict}, but the report has {minimum[verdict]}"
            yield Violation(9, "budget differs from the report", None, views.at, detail)


CHECKS = (
    status_agrees_with_alerts,
    status_agrees_with_report,
    success_rate_agrees_with_report,
    budget_agrees_with_report,
)
