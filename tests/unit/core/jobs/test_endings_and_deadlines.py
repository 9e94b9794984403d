"""The order of endings, and the deadline that an EXPIRED job missed."""

from __future__ import annotations

import itertools
from typing import Any

import pytest

from finality.core.results.rows_from_state import entries_of_state
from support.histories.small_partition import JOB, Partition

LATE = {"targetState": {"phase": "SUCCEEDED"}, "deadline": "10ns", "settle": "none"}


def phase_of(events: list[dict[str, Any]]) -> str:
    """What a job that is not settled yet shows after these events."""
    part = Partition(settle="1000")
    for event in events:
        part.event(**event)
    return part.fold.state.jobs[JOB].phase


@pytest.mark.parametrize(
    ("events", "phase"),
    [
        ([{"phase": "SUCCEEDED", "at": 3}, {"phase": "RUNNING", "at": 5}], "SUCCEEDED"),
        ([{"phase": "CANCELLED"}, {"phase": "RUNNING", "at": 5}], "CANCELLED"),
        (
            [{"phase": "SKIPPED", "at": 1, "attempt": 1}, {"phase": "PENDING", "at": 9, "attempt": 1}],
            "SKIPPED",
        ),
        ([{"phase": "FAILED", "at": 8, "attempt": 1}, {"phase": "RUNNING", "at": 2, "attempt": 2}], "RUNNING"),
        ([{"phase": "FAILED", "at": 3}, {"phase": "SUCCEEDED", "at": 4}], "SUCCEEDED"),
        ([{"phase": "FAILED", "revision": 3}, {"phase": "RUNNING", "revision": 4}], "RUNNING"),
        ([{"phase": "SUCCEEDED", "at": 3}, {"deleted": True, "at": 9}], "SUCCEEDED"),
        ([{"phase": "RUNNING", "at": 9}, {"deleted": True, "at": 3}], "CANCELLED"),
        ([{"phase": "UNKNOWN", "at": 9}, {"phase": "FAILED"}], "FAILED"),
    ],
)
def test_an_ending_outranks_open_states_of_its_attempt(events: list[dict[str, Any]], phase: str) -> None:
    for order in itertools.permutations(events):
        assert phase_of(list(order)) == phase


def test_expired_job_reports_its_deadline_and_elapsed_time() -> None:
    part = Partition(LATE)
    part.event("RUNNING", at=1)
    part.tick()
    said = part.tick(25)[-1]
    assert said["outcome"] == "EXPIRED"
    assert said["expected"] == {"deadline": "<= 10ns", "phase": "SUCCEEDED"}
    assert said["actual"] == {"deadline": "25ns", "phase": "RUNNING"}
    assert said["delta"] == {"deadline": "UNMET", "phase": "UNMET"}


def test_ending_after_the_deadline_amends_the_elapsed_time() -> None:
    part = Partition(LATE)
    part.event("RUNNING", at=1)
    part.tick()
    part.tick(11)
    said = part.event("SUCCEEDED", at=44)[-1]
    assert said["kind"] == "amendment"
    assert said["outcome"] == "EXPIRED"
    assert said["actual"]["deadline"] == "43ns"
    assert said["delta"] == {"deadline": "UNMET"}


def test_timely_ending_reported_late_amends_expired_to_satisfied() -> None:
    part = Partition(LATE)
    part.event("RUNNING", at=1)
    part.tick()
    part.tick(11)
    said = part.event("SUCCEEDED", at=5)[-1]
    assert said["outcome"] == "SATISFIED"
    assert said["delta"] == {}
    assert "deadline" not in said["expected"]


def test_a_delta_that_waits_for_a_compensation_names_the_deadline() -> None:
    rerun = {"on": "EXPIRED", "action": "rerun", "backoff": "5ns", "budget": 1}
    part = Partition({**LATE, "compensations": [rerun]})
    part.event("RUNNING", at=1)
    part.tick()
    said = next(entry for entry in part.tick(12) if entry["kind"] == "delta")
    assert said["class"] == "due"
    assert said["actual"]["deadline"] == "12ns"
    assert said["delta"]["deadline"] == "UNMET"


@pytest.mark.parametrize("is_early", [True, False])
def test_a_deadline_counts_from_the_slot_whenever_that_becomes_known(is_early: bool) -> None:
    part = Partition({**LATE, "expect": {"cron": "0 5 * * *"}})
    part.tick(12)
    part.event("RUNNING", at=12, **({"slot": 5} if is_early else {}))
    part.tick()
    part.event(slot=5)
    assert part.tick() == [], "14: one more is left"
    said = part.tick()[-1]
    assert said["outcome"] == "EXPIRED"
    assert said["actual"]["deadline"] == "11ns"
    assert part.event("SUCCEEDED", at=16)[-1]["actual"]["deadline"] == "11ns", "not 4 ns, from its creation"


def test_deadline_from_slot_expires_a_job_unless_it_ended_in_time() -> None:
    part = Partition({**LATE, "expect": {"cron": "0 5 * * *"}})
    part.tick(20)
    part.event("RUNNING", at=20)
    part.event(slot=5)
    part.tick()
    said = part.tick(60 * 10**9)[-1]
    assert said["outcome"] == "EXPIRED"
    assert said["expected"]["deadline"] == "<= 10ns"
    assert part.event("SUCCEEDED", at=20, end=14)[-1]["outcome"] == "SATISFIED"


def test_the_summary_from_the_state_matches_the_log_entry() -> None:
    part = Partition(LATE)
    part.event("RUNNING", at=1)
    part.tick()
    said = part.tick(25)[-1]
    [(job, entry)] = entries_of_state(part.fold.state, 1)
    assert job == JOB
    assert entry.outcome == "EXPIRED"
    assert entry.delta == said["delta"]
