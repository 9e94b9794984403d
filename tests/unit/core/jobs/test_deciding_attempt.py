"""The certified outcome covers every attempt."""

from __future__ import annotations

import json
from itertools import permutations

import pytest

from finality.core.jobs.attempts.grouping import MAX_LISTED
from support.histories.long_partition import DAY, HOUR, MINUTE, SECOND, START, LongPartition
from support.histories.small_partition import JOB

RUN_TIME = {"limits": {"runTime": "1m"}}
ROWS = {"targetState": {"metrics": {"rows": "> 0"}}}


def site(spec=None, action_on=""):
    actions = [{"on": action_on, "action": "again", "budget": 2, "expires": "5m", "backoff": "1s"}] if action_on else []
    return LongPartition({"settle": "none", "compensations": actions, **(spec or {})})


def passes(part, duration):
    part.wait(1)
    part.wait(duration)


def report(attempt, phase, start_s, at_s=None, **fields):
    at = START + (start_s if at_s is None else at_s) * SECOND
    return {"phase": phase, "attempt": attempt, "start": START + start_s * SECOND, "at": at, **fields}


def deliver(part, reports, wait=MINUTE):
    for one in reports:
        part.event(**one)
    passes(part, wait)
    return part.last(JOB)


def outcomes(part):
    return [entry["outcome"] for entry in part.entries if "outcome" in entry]


def attempts(entry):
    return [(one["number"], one["phase"], one.get("result", ""), "decides" in one) for one in entry["attempt_history"]]


@pytest.mark.parametrize("settle", ["none", "30s"])
def test_a_failure_outlasts_a_cancelled_retry(settle):
    reports = [report(1, "FAILED", 0, 10), report(2, "RUNNING", 11), report(2, "CANCELLED", 11, 20)]
    for order in permutations(reports):
        assert deliver(site({"settle": settle}), order)["outcome"] == "VIOLATED"


def test_the_entry_describes_the_attempt_that_decides_and_lists_all():
    failed = report(1, "FAILED", 0, 10, message="disk full", metrics={"rows": "0"})
    entry = deliver(site(ROWS), [report(2, "CANCELLED", 11, 20, message="stopped", metrics={"rows": "7"}), failed])
    assert entry["phase"] == "FAILED"
    assert entry["message"] == "disk full"
    assert entry["metrics"] == {"rows": "0"}
    assert entry["start"] == str(START)
    assert entry["end"] == str(START + 10 * SECOND)
    assert entry["attempts"] == 2
    assert attempts(entry) == [(1, "FAILED", "VIOLATED", True), (2, "CANCELLED", "CANCELLED", False)]
    assert entry["attempt_history"][0]["unmet"] == {"phase": "FAILED", "metrics.rows": "0"}


@pytest.mark.parametrize(("retried_s", "expected"), [(39, []), (40, ["VIOLATED"])])
@pytest.mark.parametrize("order", [1, -1])
def test_a_failure_is_published_if_its_retry_started_after_settle(retried_s, expected, order):
    part = site({"settle": "30s"})
    deliver(part, [report(1, "FAILED", 0, 10), report(2, "RUNNING", retried_s)][::order], HOUR)
    assert outcomes(part) == expected


def test_a_retry_that_is_queued_within_settle_keeps_the_run_open():
    part = site({"settle": "30s"})
    queued = {"phase": "PENDING", "attempt": 2, "at": START + 11 * SECOND}
    deliver(part, [report(2, "RUNNING", 600), queued, report(1, "FAILED", 0, 10)], HOUR)
    assert outcomes(part) == []


def test_a_further_attempt_changes_nothing_unless_it_fails():
    part = site({"limits": {"runTime": "10m"}, "deadline": "10m"})
    for one in (report(1, "SUCCEEDED", 0, 10), report(2, "RUNNING", 60), report(2, "CANCELLED", 60, 120)):
        deliver(part, [one])
    passes(part, DAY)
    assert set(outcomes(part)) == {"SATISFIED"}


@pytest.mark.parametrize("item", ["runTime", "latency", "deadline"])
@pytest.mark.parametrize("restarts", [False, True])
def test_the_fold_has_a_timer_for_a_further_attempt(item, restarts):
    part = site({"deadline": "10m"} if item == "deadline" else {"limits": {item: "10m"}})
    deliver(part, [report(1, "SUCCEEDED", 0, 10, created=START)], HOUR)
    assert deliver(part, [report(2, "RUNNING", 3_600)], 9 * MINUTE)["outcome"] == "SATISFIED"
    if restarts:
        part.restart()
    passes(part, 2 * MINUTE)
    entry = part.last(JOB)
    assert entry["kind"] == "amendment"
    assert entry["outcome"] == "EXPIRED"
    assert entry["delta"][item] == "UNMET"
    assert entry["attempt_history"][1]["missed"] == str(START + HOUR + 10 * MINUTE)
    assert not part.state.watches


def test_the_timer_of_a_further_attempt_waits_for_a_source_that_is_behind():
    part = site(RUN_TIME)
    deliver(part, [report(1, "SUCCEEDED", 0, 10), report(2, "RUNNING", 20)], SECOND)
    part.time += HOUR
    part.record(b"tick", json.dumps({"at": str(part.time), "behind": ["default/s"]}).encode())
    assert set(outcomes(part)) == {"SATISFIED"}
    passes(part, MINUTE)
    assert outcomes(part)[-1] == "EXPIRED"


def test_a_hung_retry_does_not_replace_the_failure():
    part = site(RUN_TIME)
    assert deliver(part, [report(1, "FAILED", 0, 10), report(2, "RUNNING", 20)], DAY)["outcome"] == "VIOLATED"


def test_a_source_can_announce_a_further_attempt_by_its_revision_alone():
    part = site()
    cleared = {"phase": "PENDING", "at": START + HOUR, "revision": 6}
    entry = deliver(part, [report(0, "SUCCEEDED", 0, 10, revision=5), cleared])
    assert attempts(entry) == [(1, "SUCCEEDED", "SATISFIED", True), (1, "PENDING", "", False)]
    entry = deliver(part, [report(0, "FAILED", 3_700, 3_710, revision=7)])
    assert attempts(entry) == [(1, "SUCCEEDED", "SATISFIED", False), (2, "FAILED", "VIOLATED", True)]


@pytest.mark.parametrize("ending", [{"start": START - SECOND}, {"start": START + SECOND}])
def test_a_start_that_the_ending_corrects_leaves_no_attempt_open(ending):
    part = site(RUN_TIME)
    deliver(part, [report(0, "RUNNING", 0), report(0, "SUCCEEDED", 0, 10) | ending], DAY)
    assert outcomes(part) == ["SATISFIED"]


@pytest.mark.parametrize("limit", [RUN_TIME, {"deadline": "1m"}])
@pytest.mark.parametrize("first", [[], [report(1, "FAILED", -20, -19)]])
@pytest.mark.parametrize("order", [1, -1])
def test_an_ending_without_a_number_ends_the_attempt_that_had_started(limit, first, order):
    part = site(limit | {"settle": "30s"})
    ending = {"phase": "SUCCEEDED", "at": START + 5 * SECOND}
    entry = deliver(part, [*first, *[report(len(first) + 1, "RUNNING", 0), ending][::order]], DAY)
    assert (outcomes(part), len(entry.get("attempt_history", ()))) == (["SATISFIED"], 2 * len(first))


@pytest.mark.parametrize(("phase", "outcome"), [("FAILED", "VIOLATED"), ("SUCCEEDED", "SATISFIED")])
@pytest.mark.parametrize("has_revisions", [False, True])
def test_a_retry_that_is_cancelled_in_its_queue_needs_neither_a_number_nor_a_start(phase, outcome, has_revisions):
    later = [{"phase": phase, "at": START + hours * HOUR} for phase, hours in (("PENDING", 1), ("CANCELLED", 2))]
    reports = [report(0, phase, 0, 5), *later]
    reports = [one | ({"revision": at} if has_revisions else {}) for at, one in enumerate(reports)]
    for order in permutations(reports):
        assert deliver(site({"settle": "15s", "deadline": "90m"}), order)["outcome"] == outcome


def test_a_cancellation_within_settle_corrects_the_ending():
    cancelled = {"phase": "CANCELLED", "at": START + 6 * SECOND}
    assert deliver(site({"settle": "15s"}), [report(0, "FAILED", 0, 5), cancelled])["outcome"] == "CANCELLED"


@pytest.mark.parametrize(
    "limit", [{"limits": {"latency": "10m"}}, {"expect": {"cron": "0 5 * * *", "finishBy": "06:00"}}]
)
def test_a_cancelled_further_attempt_has_not_exceeded_a_limit_that_passed_before_it_began(limit):
    finish = {"phase": "", "metrics": {"finality.finish_by": str(START // SECOND + 600)}}
    reports = [finish, report(1, "SUCCEEDED", 0, 10, created=START), report(2, "CANCELLED", 3_600, 3_610)]
    assert deliver(site(limit), reports)["outcome"] == "SATISFIED"


def test_a_late_attempt_is_judged_by_its_own_times():
    part = site({"deadline": "5m", "settle": "30s"})
    passes(part, HOUR)
    entry = deliver(part, [report(2, "CANCELLED", 500, 510), report(1, "SUCCEEDED", 0, 400)])
    assert entry["outcome"] == "EXPIRED"
    assert entry["actual"]["deadline"] == "6m40s"
    assert entry["attempt_history"][0]["missed"] == str(START + 5 * MINUTE)
    entry = deliver(part, [report(3, "SUCCEEDED", 900, 910)])
    assert entry["outcome"] == "SATISFIED"
    assert entry["attempt_history"][0]["unmet"] == {"deadline": "6m40s"}


@pytest.mark.parametrize(("left_s", "is_overdue"), [(600, True), (61, True), (60, False)])
@pytest.mark.parametrize("phase", ["CANCELLING", "PAUSED", "RETRYING", "PENDING"])
def test_an_overrun_counts_after_the_run_has_left_running(left_s, is_overdue, phase):
    part = site(RUN_TIME)
    passes(part, 10 * MINUTE)
    reports = [report(0, "RUNNING", 0), report(0, phase, 0, left_s), report(0, phase, 0, 600)]
    assert "marks" not in deliver(part, reports, 20 * SECOND)  # Its ending may still be on its way.
    passes(part, MINUTE)
    assert ("OVERDUE" in part.last(JOB).get("marks", ())) == is_overdue


@pytest.mark.parametrize("number", [0, 1, 2])
@pytest.mark.parametrize("has_run", [False, True])
def test_a_run_that_is_queued_again_stays_overdue_but_one_that_never_ran_is_not(number, has_run):
    phases = (("PENDING", 0), ("RUNNING", 0), ("PENDING", 600))[:: 1 if has_run else 2]
    reports = [report(number, phase, 0) | {"at": START + seconds * SECOND} for phase, seconds in phases]
    for order in permutations(reports):
        part = site(RUN_TIME)
        passes(part, 10 * MINUTE)
        deliver(part, order, 2 * MINUTE)
        assert ("OVERDUE" in part.last(JOB).get("marks", ())) == has_run


def test_a_run_that_waits_for_an_action_shows_what_it_missed():
    part = site({"deadline": "4s"}, action_on="EXPIRED")
    part.event(**report(0, "SUCCEEDED", -600, 0))
    entry = next(entry for entry in part.entries if entry["kind"] == "delta")
    assert entry["delta"] == {"deadline": "UNMET"}
    assert "end" in entry


def test_a_rerun_that_outlasts_its_request_is_overdue_and_keeps_the_budget():
    part = site(action_on="VIOLATED")
    deliver(part, [report(1, "FAILED", 0, 10, message="disk full")], SECOND)
    assert "marks" not in deliver(part, [report(2, "RUNNING", 20)], 4 * MINUTE)
    passes(part, 2 * MINUTE)
    entry = part.last(JOB)
    assert (entry["marks"], attempts(entry)[0]) == (["OVERDUE"], (1, "FAILED", "VIOLATED", True))
    deliver(part, [report(2, "FAILED", 20, 400)])
    assert [entry["attempt"] for entry in part.entries if entry["kind"] == "command"] == [1, 2]


def test_a_cancelled_rerun_gets_no_further_action():
    part = site(action_on="VIOLATED")
    deliver(part, [report(1, "FAILED", 0, 10)], SECOND)
    assert deliver(part, [report(2, "CANCELLED", 20, 30)], HOUR)["outcome"] == "VIOLATED"
    assert sum(entry["kind"] == "command" for entry in part.entries) == 1


@pytest.mark.parametrize(("start_s", "outcome"), [(4_000, "SATISFIED"), (3_500, "EXPIRED")])
def test_a_rerun_that_is_listed_alone_counts_from_its_start_if_the_deadline_had_passed(start_s, outcome):
    listed = report(2, "SUCCEEDED", start_s, start_s + 240, created=START)
    assert deliver(site({"deadline": "1h"}), [listed])["outcome"] == outcome


@pytest.mark.parametrize("attempt", [1, 2])
def test_own_metrics_do_not_compete_with_those_of_the_run(attempt):
    metrics = {f"bytes_{number:02}": "1" for number in range(64)}
    own = {"phase": "", "metrics": {"finality.peak": "5"}}
    entry = deliver(site(), [own, report(attempt, "SUCCEEDED", 0, 10, metrics=metrics)])
    assert entry["metrics"] == metrics | own["metrics"]
    assert "marks" not in entry


@pytest.mark.parametrize("order", [1, -1])
def test_the_attempt_that_decides_is_never_dropped(order):
    cancelled = [report(number, "CANCELLED", 10 * number, 10 * number + 5) for number in range(2, 41)]
    entry = deliver(site(), [report(1, "FAILED", 0, 5), *cancelled][::order])
    assert entry["outcome"] == "VIOLATED"
    assert entry["attempts"] == 40
    assert [one["number"] for one in entry["attempt_history"]] == [1, *range(41 - MAX_LISTED, 41)]


def test_a_contract_can_have_an_empty_split():
    assert "error" not in LongPartition().contract({"splitBy": []})[0]


def test_a_label_that_ingest_had_dropped_selects_no_newer_contract():
    labels = {f"a{number:02}": "x" for number in range(30)}
    part = LongPartition()
    part.event("RUNNING", at=START, labels=labels | {"b": "x", "c": "x"})
    part.contract({"selector": {"labels": {"team": "data"}}})
    part.event("FAILED", at=START + SECOND, labels=labels | {"team": "data"})
    assert part.last(JOB)["contract"][0] == "default"
