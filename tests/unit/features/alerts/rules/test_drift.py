"""When a job that owes something drifts, and when not."""

from __future__ import annotations

import json

from finality.features.alerts.rules.drift import Drift

SECOND = 10**9


def command(job: str, attempt: int, budget: int) -> bytes:
    """As the log has it."""
    row = {"kind": "command", "job": job, "attempt": attempt, "budget": budget, "expires_after": str(60 * SECOND)}
    return json.dumps(row).encode()


def test_drift_needs_five_consecutive_checks_and_a_gap_resets_the_count() -> None:
    drift = Drift()
    found = [drift.look(jobs, 0) for jobs in (["a", "b"], ["a", "b"], ["a"], ["a", "b"], ["a", "b"], ["a", "b"])]
    assert found == [[], [], [], [], ["a"], ["a"]]
    assert drift.look(["b"], 0) == []
    assert drift.look(["b"], 0) == ["b"]
    assert drift.look([], 0) == []


def test_a_job_does_not_drift_while_a_command_is_pending() -> None:
    drift = Drift(1)
    drift.heard(command("last", 2, 2), 0)
    drift.heard(command("first", 1, 2), 0)
    drift.heard(b'{"kind":"digest","digest":"","items":1,"position":7}', 0)
    jobs = ["last", "first", "none"]
    assert drift.look(jobs, 59 * SECOND) == ["none"]
    assert drift.look(jobs, 60 * SECOND) == ["last", "none"], "a further one is left for the other"
    assert drift.look(jobs, 120 * SECOND) == jobs


def test_expired_commands_are_dropped_without_a_drift_check() -> None:
    drift = Drift()
    for number in range(5_000):
        drift.heard(b'{"kind":"command","job":"j%d","expires_after":"10"}' % number, number)
    assert len(drift._under_way) < 1_100
    assert "j4999" in drift._under_way
