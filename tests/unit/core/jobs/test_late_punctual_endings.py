"""A run that ended in time is met, even if its ending arrives after its deadline and its creation is unknown."""

from __future__ import annotations

import pytest

from support.histories.long_partition import HOUR, MINUTE, START, LongPartition
from support.histories.small_partition import JOB

QUARTER = 15 * MINUTE
# Ingest gives an event without a time the time at which it was stored.
FIRST_REPORTS = {
    "start-only": {"phase": "RUNNING", "start": START},
    "undated": {"phase": "RUNNING", "stored": START},
    "metric": {"at": START, "metrics": {"rows": "1"}},
}


def outcome_after(delay, first, ending, fold=7):
    part = LongPartition({"deadline": "1h", "settle": "none"}, fold=fold)
    part.event(**first)
    part.wait(1)
    part.wait(delay)
    part.event("SUCCEEDED", **ending)
    return part.last(JOB)


@pytest.mark.parametrize("first", FIRST_REPORTS)
@pytest.mark.parametrize("delay", [QUARTER, 2 * HOUR])
def test_a_punctual_run_is_satisfied_whenever_its_ending_arrives(first, delay):
    last = outcome_after(delay, FIRST_REPORTS[first], {"start": START, "end": START + QUARTER})

    assert last["outcome"] == "SATISFIED"


def test_an_undated_start_and_a_punctual_end_are_enough():
    assert outcome_after(2 * HOUR, FIRST_REPORTS["undated"], {"end": START + QUARTER})["outcome"] == "SATISFIED"


def test_a_run_that_was_queued_beyond_its_deadline_stays_expired_and_says_how_long_it_took():
    queued = {"phase": "PENDING", "stored": START}

    last = outcome_after(3 * HOUR, queued, {"start": START + 2 * HOUR, "end": START + 2 * HOUR + QUARTER})

    assert last["outcome"] == "EXPIRED"
    assert last["actual"]["deadline"] == "2h15m"


def test_an_ending_without_a_time_does_not_undo_the_expiry():
    assert outcome_after(2 * HOUR, FIRST_REPORTS["start-only"], {})["outcome"] == "EXPIRED"


def test_fold_version_6_keeps_the_expiry():
    last = outcome_after(2 * HOUR, FIRST_REPORTS["start-only"], {"start": START, "end": START + QUARTER}, fold=6)

    assert last["outcome"] == "EXPIRED"
    assert last["actual"]["deadline"] == "15m"


@pytest.mark.parametrize(
    ("fold", "arrival_min", "outcomes"),
    [
        (7, 90, ["EXPIRED", "EXPIRED"]),
        (7, 70, ["EXPIRED", "SATISFIED", "EXPIRED"]),
        (6, 90, ["EXPIRED", "SATISFIED", "EXPIRED"]),
    ],
)
def test_a_late_success_does_not_excuse_a_retry_that_has_hung_beyond_its_own_deadline(fold, arrival_min, outcomes):
    part = LongPartition({"deadline": "1h", "settle": "none"}, fold=fold)
    part.event("RUNNING", attempt=1, start=START, at=START)
    part.wait(1)
    part.wait(20 * MINUTE)
    part.event("RUNNING", attempt=2, start=part.time, at=part.time)
    part.wait(START + arrival_min * MINUTE - part.time)

    part.event("SUCCEEDED", attempt=1, start=START, at=START + QUARTER)
    part.wait(1)
    part.wait(HOUR)

    assert [entry["outcome"] for entry in part.entries if "outcome" in entry] == outcomes
