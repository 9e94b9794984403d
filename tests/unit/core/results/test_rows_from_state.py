"""A row that is derived from a saved state has the marks and the unmet requirements of the job's latest entry."""

import pytest

from finality.core.results.rows_from_state import entries_of_state
from support.histories.small_partition import JOB, Partition


def row_of(part):
    return dict(entries_of_state(part.fold.state, 1))[JOB]


def test_a_run_whose_own_times_miss_the_deadline_keeps_that_reason():
    part = Partition({"deadline": "10ns", "settle": "none"})
    part.tick(30)
    entry = part.event("SUCCEEDED", at=25, start=1, end=25)[-1]
    assert row_of(part).outcome == "EXPIRED"
    assert row_of(part).delta == entry["delta"] == {"deadline": "UNMET"}


@pytest.mark.parametrize(
    ("phase", "fields", "mark"),
    [
        ("CANCELLED", {"labels": {"trigger": "scheduled"}}, "CUT_SHORT"),
        ("INCONCLUSIVE", {"reason": "DETACHED"}, "LAUNCH_ONLY"),
    ],
)
def test_an_outcome_keeps_the_mark_that_decides_whether_it_is_a_miss(phase, fields, mark):
    part = Partition({"settle": "none"})
    entry = part.event(phase, at=1, **fields)[-1]
    assert list(row_of(part).marks) == entry["marks"] == [mark]


def test_an_overdue_run_with_several_attempts_stays_a_miss_until_its_outcome():
    part = Partition({"limits": {"latency": "10ns"}, "settle": "1000ns"})
    part.event("FAILED", at=1, start=1, attempt=1)
    part.event("RUNNING", at=2, start=2, attempt=2)
    part.tick(61 * 10**9)
    part.tick()
    entry = part.event("FAILED", at=part.time, attempt=2)[-1]
    assert entry["kind"] == "delta"
    assert entry["marks"] == ["OVERDUE"]
    assert row_of(part).marks == ("OVERDUE",)
