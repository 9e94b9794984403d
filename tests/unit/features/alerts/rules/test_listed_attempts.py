"""Under fold version 5, every view takes a run's attempts from its entry, and nothing corrects that entry."""

import json
from itertools import permutations

import pytest

from finality.core.hashing import encode
from finality.features.alerts.run_description import unmet_of
from finality.features.alerts.time_format import written
from finality.features.causes.critical_path_graph import life_of
from finality.index.redaction import REDACTED, hide_entry
from finality.index.waiting_reasons import waits_for
from support.across_runs.dependent_runs import MINUTE, SECOND
from support.across_runs.run_counts import alerts_status_and_report
from support.command import finality

BY_SERIES = {"alerts": {"groupBy": "series"}}
JOB = "default/canonical/prod/run/1"


def report(site, attempt, phase, start_s, at_s=None, **fields):
    """The times are seconds before now."""
    at = site.time - (start_s if at_s is None else at_s) * SECOND
    times = {"start": str(site.time - start_s * SECOND), "at": str(at)}
    return {"job": JOB, "name": "db", "attempt": attempt, "phase": phase} | times | fields


def deliver(site, *reports):
    for one in reports:
        site.event(one)
        site.wait(10 * SECOND)
    for _ in range(2):
        site.wait(MINUTE)
    return site.jobs.job(JOB).run


@pytest.mark.parametrize("order", list(permutations(range(3))))
def test_the_validator_adds_nothing_to_an_overtaken_failure(watched, order):
    site = watched(db=BY_SERIES | {"settle": "1m"})
    site.wait(2 * MINUTE)
    failed = report(site, 1, "FAILED", 60, 50, message="disk full")
    reports = [failed, report(site, 2, "RUNNING", 40), report(site, 2, "CANCELLED", 40, 30, message="stopped")]
    run = deliver(site, *(reports[at] for at in order))
    assert alerts_status_and_report(site) == (["VIOLATED"], "failing", ["missed"])
    assert "failed: disk full" in site.bodies[0]["data"]["summary"]
    assert [json.loads(value) for _, kind, value in site.log if kind == b"event"] == [reports[at] for at in order]
    assert run.overdue_ns == 0


def test_a_newer_error_is_not_hidden_by_an_overtaken_one(watched):
    site = watched(db=BY_SERIES)
    cancelled = report(site, 2, "CANCELLED", 40, 30, revision="3", message="stopped")
    assert deliver(site, cancelled, report(site, 1, "FAILED", 60, 50, revision="2", message="disk full")).miss
    run = deliver(site, report(site, 3, "FAILED", 5, 0, revision="4", message="bad credentials"))
    assert run.message == "bad credentials"
    assert run.marks == ()


def test_a_late_failure_of_a_finished_run_pages_no_one_after_its_contract_was_removed(watched):
    site = watched(db=BY_SERIES)
    site.wait(2 * MINUTE)
    failed = report(site, 1, "FAILED", 60, 50)
    deliver(site, report(site, 2, "CANCELLED", 40, 30))
    site.removed_at = site.time
    deliver(site, failed)
    assert site.sent() == []
    (miss,) = site.case.alerting.outbox.misses.all.values()
    assert miss.end_reason == "closed"
    assert miss.receipts["webhook"].state == "failed"


def test_a_late_failure_with_a_hung_rerun_is_recovered_by_a_run_that_began_after_its_end(watched):
    site = watched(db=BY_SERIES | {"compensations": [{"on": "VIOLATED", "action": "again", "expires": "5m"}]})
    site.wait(2 * MINUTE)
    failed = report(site, 1, "FAILED", 60, 50) | {"job": f"{JOB}0"}
    site.run("db")
    site.event(failed)
    site.wait(10 * SECOND)
    site.event(report(site, 2, "RUNNING", 0) | {"job": failed["job"]})
    for _ in range(7):
        site.wait(MINUTE)
    assert alerts_status_and_report(site)[1:] == ("ok", ["met", "missed"])


def test_a_late_report_withdraws_the_overrun_of_an_open_run(watched):
    site = watched(db=BY_SERIES | {"limits": {"runTime": "1m"}})
    running = report(site, 1, "RUNNING", 0)
    deliver(site, running)
    assert alerts_status_and_report(site) == (["EXPIRED"], "late", ["missed"])
    deliver(site, running | {"phase": "RETRYING", "at": str(int(running["at"]) + 30 * SECOND)})
    assert alerts_status_and_report(site) == (["recovered"], "running", ["open"])


@pytest.mark.parametrize(("phase", "took"), [("PENDING", 30), ("RUNNING", 40)])
def test_an_overtaken_overrun_is_described_by_the_time_that_it_ran(watched, phase, took):
    site = watched(db=BY_SERIES | {"limits": {"runTime": "20s"}})
    site.wait(2 * MINUTE)
    first = [report(site, 1, "RUNNING", 50), report(site, 1, phase, 50, 20)]
    run = deliver(site, *first, report(site, 2, "RUNNING", 10), report(site, 2, "CANCELLED", 10, 5))
    clause = f"ran {took} s; the contract allows 20 s"
    assert run.outcome == "EXPIRED"
    assert list(map(written, unmet_of(run))) == [clause]
    assert run.took is None
    assert site.sent()
    assert clause in site.bodies[0]["data"]["summary"]
    assert site.bodies[0]["data"]["jobs"][0]["text"] == "a further attempt was cancelled"
    assert [one.text for one in life_of(run) if one.kind == "ended"] == ["Attempt 2 ended CANCELLED"]


def test_a_run_that_is_queued_again_is_not_said_to_be_running(watched):
    site = watched(db=BY_SERIES | {"limits": {"runTime": "20s"}})
    site.wait(2 * MINUTE)
    run = deliver(site, report(site, 1, "RUNNING", 50), report(site, 1, "PENDING", 50, 20))
    assert list(map(written, unmet_of(run))) == ["ran 30 s; the contract allows 20 s"]


@pytest.mark.parametrize("is_retried", [False, True])
def test_a_failure_after_a_success_pages_only_without_a_prompt_retry(watched, is_retried):
    site = watched(db=BY_SERIES | {"settle": "30s"})
    site.wait(MINUTE)
    deliver(site, report(site, 1, "SUCCEEDED", 10, 0))
    site.event(report(site, 2, "FAILED", 10, 0))
    site.wait(10 * SECOND)
    assert "waits for a prompt retry" in waits_for(site.jobs.job(JOB).run)
    deliver(site, *[report(site, 3, "RUNNING", 0)] * is_retried)
    assert alerts_status_and_report(site) == (
        ([], "ok", ["met"]) if is_retried else (["VIOLATED"], "failing", ["missed"])
    )


def test_redaction_hides_the_message_of_each_attempt(watched):
    site = watched(db=BY_SERIES)
    deliver(site, report(site, 1, "FAILED", 60, 50, message="hunter2"), report(site, 2, "SUCCEEDED", 40, 30))
    entry, _ = hide_entry({JOB}, encode(site.latest_entries[JOB]), None)
    assert b"hunter2" in encode(site.latest_entries[JOB])
    assert [one.get("message") for one in json.loads(entry)["attempt_history"]] == [REDACTED, None]


@pytest.mark.outside_data
@pytest.mark.parametrize("file", ["runs.json", "both.ndjson"])
def test_a_listed_rerun_meets_its_deadline_in_a_dry_run(outside_data, tmp_path, file):
    case = outside_data.parent / "cases/t6-deadline-of-a-listed-rerun"
    answer = finality("contracts", "dry-run", "--json", str(case / "contract.yaml"), str(case / file), folder=tmp_path)
    assert [result["outcome"] for result in json.loads(answer.out)["results"]] == ["SATISFIED"]
