"""Runs that have several IDs, with the contract that judges each and its one outcome."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from support.conformance.system_records import github_job, gitlab_job, temporal_retried, temporal_run

_CONTINUED = "WorkflowExecutionContinuedAsNew"
_RETRY = {"initiator": "CONTINUE_AS_NEW_INITIATOR_RETRY", "attempt": 2}


class SuccessorRun(NamedTuple):
    """`records` has one record for each job. They all end within five minutes."""

    source: str
    records: list[Any]
    outcome: str
    spec: Mapping[str, Any] = {}


def batches(count, ending="WorkflowExecutionCompleted"):
    """A workflow that continues as new each minute."""
    return [
        temporal_run(
            f"r{number}",
            number,
            (number + 1, ending if number == count - 1 else _CONTINUED),
            after=f"r{number - 1}" * bool(number),
        )
        for number in range(count)
    ]


def _retry(*steps):
    return [temporal_run("a", 0, temporal_retried(1)), temporal_run("b", 1, *steps, after="a", **_RETRY)]


def _jobs(first, second, created=1, finished=3):
    return [gitlab_job(101, first, 0, 0, 1), gitlab_job(102, second, created, created, finished)]


SUCCESSOR_RUNS = {
    "continues as new": SuccessorRun("temporal", batches(3), "SATISFIED", {"deadline": "1h"}),
    "continues and fails": SuccessorRun("temporal", batches(3, "WorkflowExecutionFailed"), "VIOLATED"),
    "continues and is cancelled": SuccessorRun("temporal", batches(2, "WorkflowExecutionCanceled"), "CANCELLED"),
    "continues beyond the deadline": SuccessorRun("temporal", batches(4), "EXPIRED", {"deadline": "150s"}),
    "continuing is no retry": SuccessorRun("temporal", batches(3), "SATISFIED", {"limits": {"retries": 0}}),
    "no successor reports": SuccessorRun("temporal", batches(2)[:1], "VIOLATED"),
    "retry succeeds": SuccessorRun("temporal", _retry((2, "WorkflowExecutionCompleted")), "SATISFIED"),
    "retry fails": SuccessorRun("temporal", _retry((2, "WorkflowExecutionFailed")), "VIOLATED"),
    "retry is terminated": SuccessorRun("temporal", _retry((2, "WorkflowExecutionTerminated")), "VIOLATED"),
    "retry is running": SuccessorRun("temporal", _retry(), "OPEN"),
    "automatic retry": SuccessorRun("gitlab", _jobs("failed", "success"), "SATISFIED", {"limits": {"retries": 1}}),
    "one retry too many": SuccessorRun("gitlab", _jobs("failed", "success"), "VIOLATED", {"limits": {"retries": 0}}),
    "latency covers both": SuccessorRun(
        "gitlab", _jobs("failed", "success"), "VIOLATED", {"limits": {"latency": "150s"}}
    ),
    "retry by hand": SuccessorRun("gitlab", _jobs("failed", "success", 4, 5), "SATISFIED", {"deadline": "3m"}),
    "retry by hand fails": SuccessorRun("gitlab", _jobs("failed", "failed", 4, 5), "VIOLATED"),
    "retry by hand is running": SuccessorRun("gitlab", _jobs("failed", "running", 4, None), "VIOLATED"),
    "retry is cancelled": SuccessorRun("gitlab", _jobs("failed", "canceled"), "VIOLATED"),
    "copy": SuccessorRun(
        "github",
        [github_job(1, 1, "success", 0, 0, 1), github_job(2, 2, "success", 4, 0, 1)],
        "SATISFIED",
        {"limits": {"retries": 0, "latency": "5m"}},
    ),
    "copy of a failure": SuccessorRun(
        "github", [github_job(1, 1, "failure", 0, 0, 1), github_job(2, 2, "failure", 4, 0, 1)], "VIOLATED"
    ),
}
