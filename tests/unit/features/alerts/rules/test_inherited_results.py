"""The entries of fold version 4 describe only the latest attempt, so the index keeps the result before it."""

import pytest

from finality.features.objectives.counted_runs import CountedRun
from finality.features.objectives.report_csv import unmet_text
from finality.index.timeline.adapter.version_4.attempt_metrics import decode_result
from support.across_runs.dependent_runs import MINUTE, SECOND
from support.across_runs.run_counts import alerts_status_and_report

BY_SERIES = {"alerts": {"groupBy": "series"}}
ROWS = {"targetState": {"metrics": {"rows": "> 0"}}}
FAILED = {"phase": "FAILED", "message": "disk full"}
SUCCEEDED = {"phase": "SUCCEEDED"}
CANCELLED = {"phase": "CANCELLED"}
EMPTY = SUCCEEDED | {"metrics": {"rows": "0"}}
MISSED = (["VIOLATED"], "failing", ["missed"])


@pytest.fixture
def fold():
    return 4


def attempts(site, *endings, style="numbers"):
    """Start a run, and return the later reports of its attempts. Each takes 10 seconds, and all are in the past."""
    first = site.time
    job = site.start("db", attempt=int(style != "times"))["job"]
    site.wait(2 * MINUTE)
    reports = []
    for number, ending in enumerate(endings):
        start = first + number * 20 * SECOND
        common = {"job": job, "attempt": 0 if style == "times" else number + 1}
        reports.append(common | {"phase": "RUNNING", "at": str(start), "start": str(start)})
        reports.append(common | {"at": str(start + 10 * SECOND)} | ending)
    if style == "revisions":
        reports = [report | {"revision": str(number)} for number, report in enumerate(reports)]
    return reports[1:]


def deliver(site, *reports):
    for report in reports:
        site.event(report)
        site.wait(10 * SECOND)
    for _ in range(3):
        site.wait(MINUTE)
    return site.jobs.job(reports[0]["job"]).run if reports else None


def summary(site):
    return site.bodies[0]["data"]["summary"]


@pytest.mark.parametrize("style", ["numbers", "times", "revisions"])
@pytest.mark.parametrize("settle", ["none", "1m"])
def test_a_failure_keeps_its_own_error(watched, style, settle):
    site = watched(db=BY_SERIES | {"settle": settle})
    reports = attempts(site, FAILED, CANCELLED | {"message": "stopped by hand", "reason": "KILLED"}, style=style)
    reports[2]["start"] = reports[1]["start"]
    run = deliver(site, *reports)
    assert alerts_status_and_report(site) == MISSED
    assert "failed: disk full" in summary(site)
    assert run.outcome == "CANCELLED"
    assert run.reason == "KILLED"
    assert run.end == reports[2]["at"]
    assert run.marks == ()


@pytest.mark.parametrize(
    ("terms", "ending", "cause", "actual"),
    [
        ({}, {"phase": "SKIPPED"}, "VIOLATED", {"phase": "SKIPPED"}),
        ({}, {"phase": "INCONCLUSIVE"}, "VIOLATED", {"phase": "INCONCLUSIVE"}),
        (ROWS, EMPTY, "VIOLATED", {"metrics.rows": "0"}),
        (ROWS, SUCCEEDED, "UNPROVEN", {"metrics.rows": "MISSING"}),
        ({"predicates": [{"name": "some", "cel": "rows > 0"}]}, EMPTY, "VIOLATED", {"predicates.some": "false"}),
        ({"after": [{"series": "import"}]}, SUCCEEDED, "VIOLATED", {"after.import": "no run earlier in the same day"}),
    ],
)
def test_each_kind_of_miss_counts(watched, terms, ending, cause, actual):
    site = watched(db=BY_SERIES | terms)
    reports = attempts(site, ending, CANCELLED | {"message": "stopped by hand"})
    failure = deliver(site, *reports).standing_failure
    assert alerts_status_and_report(site) == ([cause], "failing", ["missed"])
    assert {item: failure.actual[item] for item in failure.delta} == actual
    assert "stopped by hand" not in summary(site)
    assert unmet_text(site.jobs.job(reports[0]["job"])).endswith(f"got {''.join(actual.values())}")


@pytest.mark.parametrize(("phase", "miss"), [("SKIPPED", ""), ("FAILED", "VIOLATED")])
def test_without_a_contract_only_a_failure_counts(watched, phase, miss):
    site = watched(other={})
    reports = attempts(site, {"phase": phase}, CANCELLED)
    site.send_events(reports)
    site.wait(10 * MINUTE)
    run = deliver(site, reports[2])
    assert run.miss == miss
    assert CountedRun([(site.jobs.job(run.job), run)], 0, "without_contract", None).outcome == (miss or "CANCELLED")


@pytest.mark.parametrize("name", ["x.v1.FAILED.VIOLATED", "1.v1.RUNNING.VIOLATED", "1.v1.FAILED.SATISFIED", ""])
def test_a_malformed_metric_is_ignored(name):
    assert decode_result({f"finality.attempt.{name}": "5"}) == (None, 0)


LIMITS = [{"limits": {"runTime": "5m"}}, {"deadline": "5m"}]


def test_a_result_that_an_earlier_release_stored_as_metrics_still_counts(watched):
    site = watched(db=BY_SERIES)
    failure, *retry = attempts(site, FAILED, CANCELLED)
    assert not deliver(site, *retry, failure).miss
    metrics = {
        "finality.attempt.1.v4.FAILED.VIOLATED": failure["at"][:-6],
        "finality.attempt.1.v4.unmet.phase=FAILED": "1",
    }
    run = deliver(site, {"job": failure["job"], "at": failure["at"], "metrics": metrics})
    assert alerts_status_and_report(site) == MISSED
    assert run.standing_failure.missed_ns == int(failure["at"])
    assert run.standing_failure.actual == {"phase": "FAILED"}
