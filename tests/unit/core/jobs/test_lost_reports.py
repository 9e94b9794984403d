"""A run that retention can have touched is never SATISFIED, unless its success needs no earlier report."""

from __future__ import annotations

import pytest

from support.histories.attempted_runs import let_timers_fire
from support.histories.long_partition import HOUR, MINUTE, SECOND, START, key
from support.histories.lost_input import LosingPartition
from support.histories.small_partition import JOB

ROWS = {"targetState": {"metrics": {"rows": ">= 1"}}}
ONE_ROW = {"rows": "1"}


def partition(spec, **parameters):
    return LosingPartition({"settle": "none"} | spec, **parameters)


def succeed(part, job=JOB, **fields):
    """Report a whole attempt that starts now."""
    start = part.time + SECOND
    part.wait(MINUTE)
    part.event("SUCCEEDED", job, start=start, created=start, at=part.time, metrics=ONE_ROW, **fields)


def verdict(part, job=JOB):
    entry = part.last(job)
    return entry["outcome"], entry.get("marks", [])


def lose_source_records(part, scope):
    part.command(op="gap", job=scope, partition=0, since=5, topic="id", upto=9)


def test_a_value_from_before_the_loss_proves_nothing():
    part = partition(ROWS)
    part.event("RUNNING", start=START, at=START, metrics=ONE_ROW)
    part.save()

    part.lose_input()
    part.wait(HOUR)
    part.event("SUCCEEDED", at=part.time)

    assert verdict(part) == ("UNPROVEN", ["GAP_IN_REPORTS"])


@pytest.mark.parametrize(("ended_s", "outcome"), [(-1, "UNPROVEN"), (1, "SATISFIED")])
def test_a_success_after_the_loss_satisfies_a_contract_that_requires_nothing_else(ended_s, outcome):
    part = partition({})
    part.event("RUNNING", at=START)
    part.lose_input()
    part.wait(HOUR)

    part.event("SUCCEEDED", at=part.time + ended_s * SECOND)

    assert verdict(part)[0] == outcome


def test_a_punctual_run_that_was_reported_late_and_was_settling_does_not_expire():
    part = partition({"deadline": "300s", "settle": "30s"})
    part.wait(HOUR)
    part.event("SUCCEEDED", start=START, at=START + MINUTE)

    part.lose_input()
    let_timers_fire(part)

    assert verdict(part) == ("UNPROVEN", ["GAP_IN_REPORTS"])


def test_runs_that_ended_before_the_loss_or_begin_after_it_are_left_alone():
    part = partition(ROWS | {"deadline": "1h", "limits": {"latency": "1h", "retries": 0}})
    succeed(part, key("saved"))
    part.save()
    succeed(part, key("certified"))

    part.lose_input()
    succeed(part, key("new"))
    for name in ("saved", "certified"):
        entry = part.last(key(name))
        part.event("RUNNING", key(name), at=entry["start"], start=entry["start"], name="added later")
        part.event("SUCCEEDED", key(name), at=entry["end"], start=entry["start"], metrics=ONE_ROW)
    let_timers_fire(part)

    assert {entry["outcome"] for entry in part.entries if "outcome" in entry} == {"SATISFIED"}


def test_a_certified_success_survives_the_duplicate_of_a_superseded_value():
    part = partition(ROWS)
    reports = [("RUNNING", START, "0"), ("SUCCEEDED", START + MINUTE, "5")]
    for phase, at, rows in reports:
        part.event(phase, at=at, metrics={"rows": rows})

    part.lose_input()
    for phase, at, rows in reports:
        part.event(phase, at=at, metrics={"rows": rows})

    assert verdict(part) == ("SATISFIED", [])


def test_a_failure_that_the_restored_run_cannot_place_withdraws_its_success():
    part = partition({})
    part.event("SUCCEEDED", at=START)
    part.lose_input()
    part.wait(HOUR)

    part.event("FAILED", at=part.time + SECOND)

    assert verdict(part) == ("UNPROVEN", ["GAP_IN_REPORTS"])


@pytest.mark.parametrize(
    ("spec", "pause", "outcome"),
    [
        (ROWS | {"limits": {"runTime": "1h"}}, MINUTE, "SATISFIED"),
        ({"deadline": "1h"}, MINUTE, "UNPROVEN"),
        ({"deadline": "1h"}, 2 * HOUR, "SATISFIED"),
        ({"limits": {"retries": 3}}, 2 * HOUR, "UNPROVEN"),
    ],
)
def test_a_retry_after_the_loss_counts_unless_lost_attempts_would(spec, pause, outcome):
    part = partition(spec)
    part.event("FAILED", start=START, at=START + SECOND)
    part.save()
    part.lose_input()
    part.wait(SECOND)
    part.wait(pause)

    succeed(part)

    assert verdict(part)[0] == outcome


def rerun(part, phase):
    """Request a rerun, and report all of it."""
    part.wait(2 * MINUTE)
    _, request = part.command(op="rerun", job=JOB, name="again\nan operator", upto=300)
    start = part.time
    part.wait(MINUTE)
    part.event(phase, key(request["id"]), repairs=request["id"], start=start, at=part.time)
    return request["id"], start


def test_a_rerun_satisfies_a_run_that_the_loss_left_unproven():
    part = partition({"deadline": "1h"})
    part.event("RUNNING", start=START, at=START)
    part.lose_input()
    part.wait(MINUTE)
    part.event("SUCCEEDED", start=START, at=part.time)
    assert verdict(part)[0] == "UNPROVEN"

    rerun(part, "SUCCEEDED")

    assert verdict(part) == ("SATISFIED", [])


def test_a_restored_rerun_stays_one_attempt_when_its_report_is_sent_again():
    part = partition({})
    part.event("FAILED", start=START, at=START + SECOND)
    request, start = rerun(part, "FAILED")
    end = part.time
    rerun(part, "SUCCEEDED")

    part.lose_input()
    part.event("FAILED", key(request), repairs=request, start=start, at=end, url="https://example.org/log")

    assert [(row["number"], row["phase"]) for row in part.last(JOB)["attempt_history"]] == [
        (1, "FAILED"),
        (2, "FAILED"),
        (3, "SUCCEEDED"),
    ]
    assert part.last(JOB)["attempts"] == 3
    assert verdict(part) == ("SATISFIED", [])


def test_no_action_starts_for_a_run_whose_retry_may_have_been_lost():
    part = partition({"compensations": [{"on": "VIOLATED", "action": "again"}]})
    part.event("RUNNING", at=START)
    part.lose_input()
    part.wait(HOUR)

    entries = part.event("FAILED", at=START + MINUTE)

    assert [(entry["kind"], entry["marks"]) for entry in entries] == [("outcome", ["GAP_IN_REPORTS"])]


@pytest.mark.parametrize(
    ("scope", "fold", "unproven"),
    [("*", 7, "ab"), ("default/", 7, "ab"), ("default/a", 7, "a"), ("other/", 7, ""), ("", 7, ""), ("*", 6, "")],
)
def test_lost_source_records_affect_the_open_runs_of_their_scope(scope, fold, unproven):
    part = partition(ROWS, fold=fold, digest_every=1)
    for source in "ab":
        part.event("RUNNING", key(1, source), at=START, metrics=ONE_ROW)

    lose_source_records(part, scope)
    part.restart()
    part.wait(MINUTE)
    for source in "ab":
        part.event("SUCCEEDED", key(1, source), at=part.time)

    assert "".join(source for source in "ab" if verdict(part, key(1, source))[0] == "UNPROVEN") == unproven


def test_a_run_that_ingest_reads_before_the_command_but_after_the_lost_records_is_left_alone():
    part = partition(ROWS | {"settle": "30s"})
    part.event("SUCCEEDED", start=START + HOUR, at=START + HOUR + MINUTE, metrics=ONE_ROW)

    lose_source_records(part, "*")
    part.wait(2 * HOUR)
    part.wait(MINUTE)

    assert verdict(part) == ("SATISFIED", [])
