"""A job's timers follow every judgement, and every valid state can be loaded again."""

from __future__ import annotations

from support.histories.attempted_runs import let_timers_fire
from support.histories.long_partition import SECOND, START, LongPartition


def test_a_state_with_an_empty_split_can_be_restored():
    part = LongPartition({"splitBy": []})
    items = sorted(part.state.items())
    assert any(b"splitBy" in item for item in items)
    part.restart()
    assert sorted(part.state.items()) == items


def test_a_job_that_a_lost_lease_decides_gets_its_outcome():
    spec = {
        "settle": "30s",
        "jobLease": {"ttl": "30s", "keepAlive": "10s", "longestStep": "10s"},
        "predicates": [{"name": "p", "cel": "fenced"}],
    }
    part = LongPartition(spec)
    part.event("SUCCEEDED", at=START, attempt=1, lease={"holder": "w", "op": "grant"})
    part.event("RUNNING", at=START + SECOND, attempt=2)
    let_timers_fire(part)
    assert [entry["outcome"] for entry in part.entries if "outcome" in entry] == ["SATISFIED"]
