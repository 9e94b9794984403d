"""Which values and times decide a run, including overdue, imported and rerun ones."""

from __future__ import annotations

import json
from itertools import permutations

import pytest

from finality.core.records import EVENT
from support.histories.long_partition import DAY, HOUR, MINUTE, SECOND, START, LongPartition
from support.histories.small_partition import BASE, JOB

ARRIVED = {"stored": str(START)}
NO_ERRORS = {"targetState": {"metrics": {"errors": "== 0"}}}
QUALITY = {"predicates": [{"name": "quality", "cel": 'labels.quality == "ok"'}]}
DAILY = {"expect": {"cron": "0 5 * * *"}}
GOOD = {"metrics": {"errors": "0"}}
BAD = {"metrics": {"errors": "57"}}
OK = {"labels": {"quality": "ok"}}
CORRUPT = {"labels": {"quality": "corrupt"}}


def site(spec, *compensated):
    actions = [{"on": outcome, "action": "again"} for outcome in compensated]
    return LongPartition({"settle": "none", "compensations": actions, **spec})


def passes(part, duration):
    part.wait(1)
    part.wait(duration)


def requests(part):
    return [row["id"] for row in part.entries if row["kind"] == "command"]


def said(phase, minute, **fields):
    return {"phase": phase, "at": START + minute * MINUTE, **fields}


HIDDEN_MISSES = {
    "start and late end together": ({"deadline": "5s"}, [said("RUNNING", -600), said("SUCCEEDED", 0)], "EXPIRED"),
    "a start proves lateness": ({"deadline": "5s"}, [said("SUCCEEDED", 9, start=START)], "EXPIRED"),
    "numbered retry": (NO_ERRORS, [said("FAILED", 0, attempt=1, **GOOD), said("SUCCEEDED", 1, attempt=2)], "UNPROVEN"),
    "retry without a start": (NO_ERRORS, [said("FAILED", 0, **GOOD), said("SUCCEEDED", 1)], "UNPROVEN"),
    "retry with a later start": (
        NO_ERRORS,
        [said("RUNNING", 0, start=START, **GOOD), said("SUCCEEDED", 9, start=START + MINUTE)],
        "UNPROVEN",
    ),
    "value after the ending": (NO_ERRORS, [said("SUCCEEDED", 0, **GOOD), said("", 1, **BAD)], "VIOLATED"),
    "value without a revision": (NO_ERRORS, [said("SUCCEEDED", 0, revision=2, **GOOD), said("", 1, **BAD)], "VIOLATED"),
    "value without an attempt": (
        NO_ERRORS,
        [said("RUNNING", 0, attempt=1, **GOOD), said("", 1, **BAD), said("SUCCEEDED", 2, attempt=1)],
        "VIOLATED",
    ),
    "changed label": (QUALITY, [said("RUNNING", 0, **OK), said("SUCCEEDED", 1, **CORRUPT)], "VIOLATED"),
    "label after the ending": (QUALITY, [said("SUCCEEDED", 0, **OK), said("", 1, **CORRUPT)], "VIOLATED"),
    "latency of an ending": ({"limits": {"latency": "1s"}}, [said("SUCCEEDED", 0)], "UNPROVEN"),
    "latency from a start": ({"limits": {"latency": "1s"}}, [said("SUCCEEDED", 1, start=START)], "VIOLATED"),
    "late series": (
        NO_ERRORS | {"selector": {"series": "etl"}},
        [said("SUCCEEDED", 1, **BAD), said("RUNNING", 0, series="etl")],
        "VIOLATED",
    ),
    "late label": (NO_ERRORS | {"selector": OK}, [said("SUCCEEDED", 1, **BAD), said("RUNNING", 0, **OK)], "VIOLATED"),
    "empty mark": (NO_ERRORS, [said("SUCCEEDED", 0, labels={"finality.dev/order": ""}, **BAD)], "VIOLATED"),
    "uncounted mark": (NO_ERRORS, [said("SUCCEEDED", 0, labels={"finality.dev/order": "a" * 32}, **BAD)], "VIOLATED"),
    "own finish time": (
        {"expect": {"cron": "0 5 * * *", "finishBy": "06:00"}},
        [
            {"metrics": {"finality.finish_by": str(START // SECOND + 60)}},
            said("", 1, metrics={"finality.finish_by": "0"}),
            said("SUCCEEDED", 9, metrics={"finality.finish_by": "1900000000"}),
        ],
        "EXPIRED",
    ),
}


def outcome(spec, events):
    part = site(spec)
    for event in events:
        part.event(**event)
    return part.last(JOB)["outcome"]


@pytest.mark.parametrize("case", HIDDEN_MISSES)
def test_a_miss_is_not_satisfied_in_any_order(case):
    spec, events, right = HIDDEN_MISSES[case]
    assert {outcome(spec, order) for order in permutations(events)} == {right}


@pytest.mark.parametrize(
    ("spec", "events"),
    [
        (QUALITY, [said("RUNNING", 0), said("SUCCEEDED", 1, **OK)]),
        (QUALITY, [said("FAILED", 0, attempt=1, **OK), said("SUCCEEDED", 1, attempt=2)]),
        (NO_ERRORS, [said("RUNNING", 5, revision=1, **BAD), said("SUCCEEDED", 0, revision=2, **GOOD)]),
        (NO_ERRORS, [GOOD, said("SUCCEEDED", 1, attempt=2)]),
        ({"deadline": "1h"}, [{"phase": "SUCCEEDED"}]),
        ({"targetState": {"phase": ["SUCCEEDED", "CANCELLED"]}}, [said("CANCELLED", 0)]),
        (NO_ERRORS | {"selector": {"instance": "elsewhere"}}, [said("SUCCEEDED", 0, **BAD)]),
    ],
)
def test_healthy_runs_are_satisfied(spec, events):
    assert {outcome(spec, order) for order in permutations(events)} == {"SATISFIED"}


@pytest.mark.parametrize(
    "spec",
    [
        {"selector": {"instance": "i"}},
        {"splitBy": ["host"]},
        {"owner": "payments"},
        {"description": "Sends invoices."},
        {"runbook": "https://wiki.example.com/a"},
        {"severity": "info"},
        {"after": [{"series": "load", "tenant": "data"}]},
        {"targetState": {"phase": ["SKIPPED"]}},
        {"expect": {"every": "1h", "per": "series"}},
        {"expect": {"every": "1h", "reports": "end"}},
    ],
)
def test_both_implementations_accept_these_contract_fields(spec):
    assert "error" not in LongPartition().contract(spec)[0]


def test_an_unreadable_value_replaces_an_earlier_one():
    part = site(NO_ERRORS)
    part.event(**said("RUNNING", 0, **GOOD))
    part.event(**said("", 1, metrics={"errors": "NaN"}))
    assert part.result("SUCCEEDED", JOB) == "UNPROVEN"


@pytest.mark.parametrize("times", [{"at": START + 18 * SECOND}, {}])
def test_a_pending_action_does_not_excuse_a_late_run(times):
    part = site({"deadline": "5s"}, "EXPIRED")
    part.event("RUNNING", at=START)
    passes(part, 18 * SECOND)
    assert part.result("SUCCEEDED", JOB, **times) == "EXPIRED"


@pytest.mark.parametrize("compensated", [(), ("EXPIRED",)])
@pytest.mark.parametrize(("minutes", "right"), [(50, "SATISFIED"), (70, "EXPIRED")])
def test_an_attempt_after_the_expiry_counts_from_its_own_start(compensated, minutes, right):
    part = site({"deadline": "1h"}, *compensated)
    part.event("RUNNING", at=START, attempt=1)
    passes(part, 2 * HOUR)
    assert part.result("SUCCEEDED", JOB, attempt=2, start=part.time, at=part.time + minutes * MINUTE) == right


def test_a_rerun_does_not_inherit_metrics():
    part = site(NO_ERRORS, "VIOLATED")
    part.event("RUNNING", **GOOD)
    part.event("FAILED")
    part.event("SUCCEEDED", JOB + "-again", repairs=requests(part)[0])
    assert part.last(JOB)["outcome"] == "UNPROVEN"


def test_a_marked_job_requests_no_action():
    part = site({}, "VIOLATED")
    assert part.result("FAILED", JOB, labels={"finality.dev/order": "a" * 32}) == "VIOLATED"


@pytest.mark.parametrize(("limit", "times"), [("runTime", {"start": START}), ("runTime", {}), ("latency", {})])
def test_a_hung_run_is_overdue_and_its_cancellation_is_a_miss(limit, times):
    part = site({"limits": {limit: "1h"}}, "EXPIRED", "VIOLATED")
    part.event("RUNNING", at=START, **times)
    part.wait(HOUR)
    part.event("RUNNING", at=part.time)
    assert part.last(JOB)["class"] == "pending"
    part.restart()
    part.wait(SECOND)
    shown = (part.last(JOB).get("marks"), part.last(JOB)["actual"][limit])
    assert shown == (["OVERDUE"], "1h1s")
    assert part.result("CANCELLED", JOB, at=part.time) == "CANCELLED"
    assert (part.last(JOB).get("marks"), requests(part)) == (["CUT_SHORT"], [])


def test_a_cancelled_run_becomes_a_miss_when_it_gets_a_slot():
    part = site(DAILY)
    assert "marks" not in part.event("CANCELLED", at=START)[0]
    (amendment,) = part.event(slot=START)
    assert amendment["class"] == "outcome"
    assert amendment["marks"] == ["CUT_SHORT"]


@pytest.mark.parametrize("ending", ["SUCCEEDED", "FAILED"])
def test_an_import_starts_nothing(ending):
    part = site(DAILY | {"deadline": "2h", "limits": {"runTime": "1h"}}, "EXPIRED", "VIOLATED")
    part.event("RUNNING", at=START - DAY, start=START - DAY, slot=START - DAY, **ARRIVED)
    passes(part, 59 * SECOND)
    assert part.last(JOB).get("class") == "pending"
    part.event(ending, at=START - DAY + MINUTE, **ARRIVED)
    assert not requests(part)


@pytest.mark.parametrize("history", [False, True])
def test_an_old_start_without_an_ending_expires_after_a_minute(history):
    part = site({"deadline": "2h"}, "EXPIRED")
    part.event("RUNNING", at=START - DAY, history=history, **ARRIVED)
    passes(part, MINUTE)
    assert (part.last(JOB)["kind"], part.last(JOB).get("marks")) == (
        ("outcome", ["HISTORY"]) if history else ("command", None)
    )


def test_a_run_that_ends_after_it_was_first_seen_is_not_history():
    part = site({}, "VIOLATED")
    part.event("RUNNING", at=START - DAY, **ARRIVED)
    part.days(3)
    part.event("FAILED", at=START + MINUTE)
    assert requests(part)


def test_only_the_applied_version_decides_during_a_rollout():
    part = site(NO_ERRORS)
    part.command(op="rollout", upto=100, document={**BASE, "metadata": {"name": "c"}, "spec": {"settle": "none"}})
    assert part.result("SUCCEEDED", JOB, **BAD) == "VIOLATED"


def test_a_request_has_the_labels_of_the_description_in_both_implementations():
    predicates = [{"name": "p", "cel": 'labels.quality == "ok"'}]
    actions = [{"on": "VIOLATED", "action": "again"}]
    part = LongPartition({"settle": "5s", "predicates": predicates, "compensations": actions})
    for attempt, revision, quality in ((2, "1", "bad"), (1, "3", "ok")):
        event = {"job": JOB, "phase": "FAILED", "attempt": attempt, "revision": revision}
        part.record(EVENT, json.dumps(event | {"labels": {"quality": quality}}).encode())
    for _ in range(2):
        part.wait(MINUTE)
    assert [row["labels"] for row in part.entries if row["kind"] == "command"] == [{"quality": "ok"}]
