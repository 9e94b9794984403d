"""Under fold version 4, a run whose retry was cancelled counts the same in any order of its reports."""

from itertools import permutations
from unittest.mock import patch

import pytest

from finality.core.errors import IntegrityFault, Retry
from finality.core.hashing import encode
from finality.features.alerts.version_4_attempts import reports as reports_module
from finality.features.alerts.version_4_attempts import watch
from finality.features.objectives.counted_runs import CountedRun
from finality.features.objectives.report_csv import unmet_text
from finality.index.run_merging import decode_run, inherit, merge_entries
from finality.index.timeline.adapter.version_4.attempt_metrics import decode_result
from finality.index.timeline.adapter.version_4.inherited_results import apply_earlier_result
from finality.index.waiting_reasons import standing_miss_of
from support.across_runs.dependent_runs import MINUTE, SECOND
from support.across_runs.run_counts import alerts_status_and_report
from support.across_runs.watched_site import DAY

BY_SERIES = {"alerts": {"groupBy": "series"}}
ROWS = {"targetState": {"metrics": {"rows": "> 0"}}}
FAILED = {"phase": "FAILED", "message": "disk full"}
SUCCEEDED = {"phase": "SUCCEEDED"}
CANCELLED = {"phase": "CANCELLED"}
EMPTY = SUCCEEDED | {"metrics": {"rows": "0"}}
MISSED = (["VIOLATED"], "failing", ["missed"])
NO_MISS = ([], "ok", ["cancelled"])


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


@pytest.mark.parametrize("order", list(permutations(range(3))))
@pytest.mark.parametrize("style", ["numbers", "times", "revisions"])
@pytest.mark.parametrize("settle", ["none", "1m"])
def test_a_failure_keeps_its_own_error(watched, order, style, settle):
    site = watched(db=BY_SERIES | {"settle": settle})
    reports = attempts(site, FAILED, CANCELLED | {"message": "stopped by hand", "reason": "KILLED"}, style=style)
    reports[2]["start"] = reports[1]["start"]
    run = deliver(site, *(reports[at] for at in order))
    assert alerts_status_and_report(site) == MISSED
    assert "failed: disk full" in summary(site)
    assert run.outcome == "CANCELLED"
    assert run.reason == "KILLED"
    assert run.end == reports[2]["at"]
    assert run.marks == ()


@pytest.mark.parametrize("order", [(0, 1, 2), (1, 0, 2), (2, 1, 0)])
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
def test_each_kind_of_miss_counts(watched, order, terms, ending, cause, actual):
    site = watched(db=BY_SERIES | terms)
    reports = attempts(site, ending, CANCELLED | {"message": "stopped by hand"})
    failure = deliver(site, *(reports[at] for at in order)).standing_failure
    assert alerts_status_and_report(site) == ([cause], "failing", ["missed"])
    assert {item: failure.actual[item] for item in failure.delta} == actual
    assert "stopped by hand" not in summary(site)
    assert unmet_text(site.jobs.job(reports[0]["job"])).endswith(f"got {''.join(actual.values())}")


def test_an_attempt_that_took_too_long_has_missed_at_its_limit(watched):
    site = watched(db=BY_SERIES | {"limits": {"runTime": "1m"}})
    start = site.time
    site.wait(5 * MINUTE)
    retry = site.start("db", attempt=2)
    site.end(retry, "CANCELLED")
    slow = {"job": retry["job"], "attempt": 1, "start": str(start), "at": str(start + 2 * MINUTE)}
    assert deliver(site, slow | SUCCEEDED).standing_failure.missed_ns == start + MINUTE
    assert alerts_status_and_report(site) == MISSED


@pytest.mark.parametrize(
    ("terms", "ending"),
    [
        (ROWS, SUCCEEDED | {"metrics": {"rows": "1"}}),
        ({"targetState": {"phase": ["SUCCEEDED", "SKIPPED"]}}, {"phase": "SKIPPED"}),
    ],
)
def test_a_success_counts_although_its_cancelled_retry_was_reported_first(watched, terms, ending):
    site = watched(db=BY_SERIES | terms)
    deliver(site, *reversed(attempts(site, ending, CANCELLED)))
    assert alerts_status_and_report(site) == ([], "ok", ["met"])


@pytest.mark.parametrize(
    ("terms", "ending"), [(ROWS | {"settle": "1m"}, SUCCEEDED), ({}, {"phase": "RETRYING"}), ({}, CANCELLED)]
)
def test_an_attempt_that_is_neither_met_nor_missed_adds_nothing(watched, terms, ending):
    site = watched(db=BY_SERIES | terms)
    assert deliver(site, *reversed(attempts(site, ending, CANCELLED))).metrics == {}
    assert alerts_status_and_report(site) == NO_MISS


@pytest.mark.parametrize("order", [(0, 1, 2), (1, 0, 2)])
@pytest.mark.parametrize(("phase", "miss"), [("SKIPPED", ""), ("FAILED", "VIOLATED")])
def test_without_a_contract_only_a_failure_counts(watched, order, phase, miss):
    site = watched(other={})
    reports = attempts(site, {"phase": phase}, CANCELLED)
    site.send_events(reports[at] for at in order)
    site.wait(10 * MINUTE)
    run = deliver(site, reports[2])
    assert run.miss == miss
    assert CountedRun([(site.jobs.job(run.job), run)], 0, "without_contract", None).outcome == (miss or "CANCELLED")


@pytest.mark.parametrize("order", list(permutations(range(3))))
@pytest.mark.parametrize("settle", ["none", "1m"])
@pytest.mark.parametrize(("first", "second"), [(FAILED, SUCCEEDED), (SUCCEEDED, FAILED), (FAILED, CANCELLED)])
def test_the_last_success_or_miss_of_several_attempts_counts(watched, order, settle, first, second):
    site = watched(db=BY_SERIES | {"settle": settle})
    endings = attempts(site, first, second, CANCELLED)[::2]
    deliver(site, *(endings[at] for at in order))
    if second == SUCCEEDED:
        assert site.sent() + site.sent() in ([], ["VIOLATED", "recovered"])
        assert alerts_status_and_report(site) in (([], "ok", ["met"]), ([], "ok", ["repaired"]))
    else:
        assert alerts_status_and_report(site) == MISSED


@pytest.mark.parametrize(("later", "category"), [({"metrics": {"rows": "7"}}, "repaired"), (CANCELLED, "cancelled")])
def test_a_later_report_can_withdraw_the_miss(watched, later, category):
    site = watched(db=BY_SERIES | ROWS)
    ending, *retry = attempts(site, EMPTY, CANCELLED)
    deliver(site, *retry, ending)
    assert site.sent() == ["VIOLATED"]
    deliver(site, ending | {"at": str(int(ending["at"]) + SECOND)} | later)
    assert alerts_status_and_report(site) == (["recovered"], "ok", [category])


@pytest.mark.parametrize("style", ["numbers", "times", "revisions"])
def test_a_miss_that_is_found_during_a_third_attempt_alerts_and_leaves_that_attempt_alone(watched, style):
    site = watched(db=BY_SERIES)
    failure, *retries, success = attempts(site, FAILED, CANCELLED, SUCCEEDED, style=style)
    deliver(site, *retries, failure)
    assert alerts_status_and_report(site) == MISSED
    assert standing_miss_of(site.jobs.job(failure["job"])) == "VIOLATED"
    run = deliver(site, success)
    assert run.outcome == "SATISFIED"
    assert run.message == ""
    assert site.sent() == ["recovered"]


def test_a_cancelled_retry_alerts_even_if_the_validator_first_sees_its_third_attempt(watched):
    site = watched(db=BY_SERIES | {"settle": "1m"})
    *reports, third, _ = attempts(site, FAILED, CANCELLED, SUCCEEDED)
    with patch.object(site.problems, "step"):
        deliver(site, *reports)
    deliver(site, third)
    assert alerts_status_and_report(site) == MISSED


@pytest.mark.parametrize("order", [(1, 0, 2), (1, 2, 0)])
@pytest.mark.parametrize("restarts", [False, True])
def test_days_may_pass_between_the_reports(watched, order, restarts):
    site = watched(db=BY_SERIES | ROWS)
    reports = attempts(site, EMPTY, CANCELLED)
    for at in order:
        site.wait(3 * DAY)
        site.event(reports[at])
        if restarts:
            site.use_receivers()
        deliver(site)
    assert alerts_status_and_report(site) == MISSED


@pytest.mark.parametrize(
    ("part", "method", "error"),
    [
        ("jobs", "page", Retry("busy")),
        ("jobs", "job", Retry("busy")),
        ("", "event", Retry("busy")),
        ("", "records_since", IntegrityFault("RETENTION_OVERTOOK", "deleted")),
    ],
)
def test_a_failed_step_loses_no_miss(watched, part, method, error):
    site = watched(db=BY_SERIES)
    failure, *retry = attempts(site, FAILED, CANCELLED)
    deliver(site, *retry)
    site.sent()
    site.use_receivers()
    site.event(failure)
    with patch.object(getattr(site, part, site), method, side_effect=error), pytest.raises(Retry):
        deliver(site)
    deliver(site)
    assert alerts_status_and_report(site) == MISSED


def test_another_tenant_cannot_displace_a_watched_run(watched, monkeypatch):
    monkeypatch.setattr(watch, "_MAX_WATCHED", 2)
    site = watched(db=BY_SERIES)
    failure, _, cancellation = attempts(site, FAILED, CANCELLED)
    deliver(site, cancellation)
    deliver(site, *(cancellation | {"job": f"other/canonical/prod/run/{number}"} for number in range(5)))
    site.wait(10 * MINUTE)
    deliver(site)
    deliver(site, failure)
    assert alerts_status_and_report(site) == MISSED


@pytest.mark.parametrize(("ending", "wanted"), [(SUCCEEDED, NO_MISS), (FAILED, MISSED)])
def test_only_the_phase_counts_if_a_run_has_too_many_reports(watched, monkeypatch, ending, wanted):
    monkeypatch.setattr(reports_module, "_MAX_BYTES", 1_000)
    site = watched(db=BY_SERIES | ROWS)
    first, *retry = attempts(site, ending, CANCELLED)
    for rows in range(-20, 2):
        site.event(first | {"phase": "RUNNING", "at": str(int(first["at"]) + rows), "metrics": {"rows": str(rows)}})
    deliver(site, *retry, first)
    assert alerts_status_and_report(site) == wanted


def test_the_result_is_sent_once_and_is_the_same_when_entries_are_read_backwards(watched):
    site = watched(db=BY_SERIES)
    failure, *retries = attempts(site, FAILED, CANCELLED, CANCELLED | {"message": "stopped by hand"})
    deliver(site, *retries[:2], failure)
    site.use_receivers()
    run = deliver(site, *retries[2:], failure)
    assert sum(b"finality.attempt." in value for _, _, value in site.log) == 1
    entries = list(map(encode, site.entries))
    backwards, *earlier = map(decode_run, reversed(entries))
    for entry in earlier:
        inherit(backwards, entry)
    apply_earlier_result(backwards)
    for one in (run, backwards, merge_entries(entries)):
        assert one.miss == "VIOLATED"
        assert one.message == "disk full"
        assert one.earlier == run.earlier


@pytest.mark.parametrize("name", ["x.v1.FAILED.VIOLATED", "1.v1.RUNNING.VIOLATED", "1.v1.FAILED.SATISFIED", ""])
def test_a_malformed_metric_is_ignored(name):
    assert decode_result({f"finality.attempt.{name}": "5"}) == (None, 0)


@pytest.mark.parametrize("ending", [FAILED, EMPTY, SUCCEEDED])
def test_a_correction_after_the_cancellation_repairs_a_certified_miss(watched, ending):
    site = watched(db=BY_SERIES | ROWS)
    first, *retry = attempts(site, ending, CANCELLED)
    deliver(site, first, *retry)
    assert len(site.sent()) == 1
    deliver(site, first | SUCCEEDED | {"at": str(int(first["at"]) + 7 * SECOND), "metrics": {"rows": "5"}})
    assert alerts_status_and_report(site) == (["recovered"], "ok", ["repaired"])
    assert summary(site).startswith("Recovered after 7 s")


def test_an_error_in_a_second_report_is_added(watched):
    site = watched(db=BY_SERIES)
    first, *retry = attempts(site, FAILED, CANCELLED | {"message": "stopped by hand"})
    assert deliver(site, *retry, first | {"message": ""}).message == ""
    assert deliver(site, first).message == "disk full"


def test_the_error_of_a_later_attempt_replaces_the_one_that_was_found_first(watched):
    site = watched(db=BY_SERIES)
    first, second, third = attempts(site, FAILED, FAILED | {"message": "bad row"}, CANCELLED)[::2]
    assert deliver(site, third, first).message == "disk full"
    assert deliver(site, second).message == "bad row"


@pytest.mark.parametrize(("own", "shown"), [("", "disk full"), ("stopped by hand", "")])
def test_a_cancellation_without_a_time_never_lends_its_message_to_the_failure(watched, own, shown):
    site = watched(db=BY_SERIES)
    failure, *retry = attempts(site, FAILED, CANCELLED | {"at": "", "message": own})
    run = deliver(site, *retry, failure)
    assert run.miss == "VIOLATED"
    assert run.message == shown
    assert run.end == ""


LIMITS = [{"limits": {"runTime": "5m"}}, {"deadline": "5m"}]


@pytest.mark.parametrize("limit", LIMITS)
@pytest.mark.parametrize("order", [(0, 1, None, 2), (1, 0, None, 2), (1, None, 2, None, 0)])
def test_a_retry_that_only_seemed_overdue_does_not_hide_the_failure(watched, limit, order):
    site = watched(db=BY_SERIES | limit | {"settle": "1m"})
    reports = attempts(site, FAILED, CANCELLED)
    sent = []
    for at in order:
        site.send_events([] if at is None else [reports[at]])
        site.problems.step()
        sent += site.sent()
        site.wait(10 * MINUTE if at is None else 10 * SECOND)
    deliver(site)
    assert sent == (["EXPIRED", "recovered"] if order[-1] == 0 else ["EXPIRED"])
    assert alerts_status_and_report(site)[1:] == ("failing", ["missed"])
    assert sum(b"finality.attempt." in value for _, _, value in site.log) == 1


@pytest.mark.parametrize("limit", LIMITS)
@pytest.mark.parametrize("is_retried", [False, True])
def test_a_late_ending_within_the_limit_withdraws_the_overdue_miss(watched, limit, is_retried):
    site = watched(db=BY_SERIES | limit)
    (ending,) = attempts(site, SUCCEEDED if is_retried else CANCELLED)
    site.wait(10 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    if is_retried:
        site.end({"job": ending["job"], "attempt": 2, "start": str(site.time)}, "CANCELLED")
    deliver(site, ending)
    category = "repaired" if is_retried else "cancelled"
    assert alerts_status_and_report(site) == (["recovered"], "ok", [category])
    site.end({"job": ending["job"], "attempt": 3, "start": str(site.time)}, "CANCELLED")
    assert alerts_status_and_report(site) == ([], "ok", [category])


def test_a_rerun_that_only_seemed_overdue_does_not_hide_the_failure(watched):
    rerun = {"compensations": [{"on": "VIOLATED", "action": "again", "budget": 1, "expires": "5m"}]}
    site = watched(db=BY_SERIES | LIMITS[0] | rerun)
    request = site.parts[0].fold.state.requests.last(site.run("db", "FAILED").job).id
    started = site.start("db", repairs=request)
    site.wait(10 * MINUTE)
    site.event(started | CANCELLED)
    deliver(site)
    assert alerts_status_and_report(site) == (["EXPIRED"], "failing", ["missed"])
