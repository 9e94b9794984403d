"""A job whose evidence is in dispute: nothing ends it, nothing is done about it, and nothing that it shows is lost."""

from __future__ import annotations

from typing import Any

import pytest

from support.histories.small_partition import JOB, Partition, kinds

AT_ONCE = {"settle": "none"}
RERUN = {"on": "VIOLATED", "action": "rerun", "backoff": "2ns", "budget": 2, "expires": "4ns"}
CHILD = "default/s/i/run/2"


def disputed(contract: dict[str, Any], *events: str) -> Partition:
    """A partition whose job is quarantined after its first event."""
    part = Partition(contract)
    part.event(events[0] if events else "RUNNING", at=1)
    part.command(op="quarantine", job=JOB)
    return part


@pytest.mark.parametrize(
    ("contract", "outcome"),
    [(AT_ONCE, "SATISFIED"), ({**AT_ONCE, "reconcilePolicy": "strict"}, "UNPROVEN")],
    ids=["an ending", "a strict conflict"],
)
def test_evidence_is_kept_and_judged_after_the_release(contract: dict[str, Any], outcome: str) -> None:
    part = disputed(contract)
    part.event("SUCCEEDED", at=2, start=1, word="done")
    if outcome == "UNPROVEN":
        part.event("FAILED", at=2)
    assert part.outcomes() == []
    assert part.entries[-1]["phase"] == "SUCCEEDED"
    part.command(op="release", job=JOB)
    assert part.outcomes() == [f"outcome {outcome}"]
    assert part.entries[-1]["start"] == "1"


def test_a_deadline_that_passes_meanwhile_counts_at_the_release() -> None:
    part = disputed({**AT_ONCE, "deadline": "9ns"})
    part.tick()
    part.tick(30)
    assert part.outcomes() == []
    part.command(op="release", job=JOB)
    assert part.outcomes() == ["outcome EXPIRED"]


def test_a_cascade_cancels_a_quarantined_child_only_on_release() -> None:
    part = Partition({**AT_ONCE, "cascade": {"parent": "root"}})
    part.event("RUNNING", at=1)
    for child in (CHILD, "default/s/i/run/3"):
        part.event("RUNNING", child, at=1, root=JOB)
    part.command(op="quarantine", job=CHILD)
    part.event("SUCCEEDED", at=2)
    assert (part.outcomes("default/s/i/run/3"), part.outcomes(CHILD)) == (["outcome CANCELLED"], [])
    part.command(op="release", job=CHILD)
    assert part.outcomes(CHILD) == ["outcome CANCELLED"]


def test_quarantine_suspends_compensation_and_keeps_the_attempt_count() -> None:
    part = Partition({**AT_ONCE, "compensations": [RERUN]})
    assert "command" in kinds(part.event("FAILED", at=2))
    part.command(op="quarantine", job=JOB)
    part.tick()
    assert "command" not in kinds(part.tick(50))
    part.event("FAILED", at=60)
    part.command(op="release", job=JOB)
    part.tick()
    assert [row["attempt"] for row in part.tick(2) if row["kind"] == "command"] == [2]  # the first one counts


def test_quarantine_commands_are_idempotent_and_reject_final_or_unknown_jobs() -> None:
    part = disputed(AT_ONCE)
    assert kinds(part.command(op="quarantine", job=JOB)) == ["control"]
    part.command(op="release", job=JOB)
    assert kinds(part.command(op="release", job=JOB)) == ["control"]
    assert "error" not in part.entries[-1]
    part.event("SUCCEEDED", at=3)
    for job, error in ((JOB, "JOB_IS_FINAL"), (CHILD, "NO_SUCH_JOB"), ("", "NO_SUCH_JOB")):
        for op in ("quarantine", "release"):
            entry = part.command(op=op, job=job)[0]
            assert (entry["op"], entry.get("job", ""), entry["error"]) == (op, job, error)
