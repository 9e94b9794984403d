"""Computes the content of a job's delta: its unmet requirements, including a missed deadline."""

from __future__ import annotations

from sys import intern
from typing import NamedTuple

from finality.core.contracts.contract import Contract
from finality.core.contracts.quantity import format_duration
from finality.core.event import ENDED
from finality.core.jobs.attempts.records import Limit
from finality.core.jobs.entry_flags import OVERDUE
from finality.core.jobs.job import BEYOND_LIMIT, NO_TIME, Job
from finality.core.jobs.outcome import judge, marks_of, reached_stages, timed_since
from finality.core.jobs.time_limits import open_limits

Items = dict[str, str]


class UnmetTerms(NamedTuple):
    """The content of a delta. Two deltas with the same `signature` are equivalent, so the second is not published."""

    expected: dict[str, str]
    actual: dict[str, str]
    delta: dict[str, str]
    marks: tuple[str, ...]
    stages: tuple[str, ...]
    signature: str


def lack_of(job: Job, contract: Contract, due: bool, late: int = 0, now: int = 0) -> UnmetTerms:
    """Compute a job's current delta and its signature. `late` is how long the job is overdue, in ns."""
    actual, delta = judge(job, contract)
    expected = contract.expected
    limit = exceeded_limit(job)
    if job.flags & BEYOND_LIMIT and job.due:
        limit = min(open_limits(job))
        limit = limit._replace(until=max(now, job.due)) if limit.until == NO_TIME else limit
    if limit is not None:
        expected, actual, delta = beside_limit(contract, limit, actual, delta)
    missed = missed_deadline(job, contract, late)
    if missed is not None:
        expected, actual, delta = missed.beside(expected, actual, delta)
    marks = marks_of(job)
    if job.flags & BEYOND_LIMIT and _stays_overdue(job):
        marks += (OVERDUE,)
    stages = reached_stages(job, contract) if contract.stages else ()
    missing = [f"{item}={verdict}" for item, verdict in delta.items()]
    signature = intern(" ".join(["due" if due else "pending", job.phase, *missing, *marks, *stages]))
    return UnmetTerms(expected, actual, delta, marks, stages, signature)


def exceeded_limit(job: Job) -> Limit | None:
    """Return the limit that gives the shown attempt its result although that has not ended, or None."""
    attempts = job.attempt_records
    return None if attempts is None or attempts.shown is None else attempts.shown.exceeded


def beside_limit(contract: Contract, limit: Limit, actual: Items, delta: Items) -> tuple[Items, Items, Items]:
    """Return `expected`, `actual` and `delta` with the time that an attempt has used of a limit."""
    if limit.item in ("finishBy", "phase"):
        return contract.expected, actual, delta
    took = format_duration(limit.until - limit.since)
    if limit.item == "deadline":
        return Missed(f"<= {format_duration(contract.deadline or 0)}", took).beside(contract.expected, actual, delta)
    expected = contract.expected
    if limit.item == "latency" and not contract.latency:  # The validator has set this limit.
        expected = dict(sorted({**expected, "latency": f"<= {format_duration(limit.due - 1 - limit.since)}"}.items()))
    return expected, {**actual, limit.item: took}, dict(sorted({**delta, limit.item: "UNMET"}.items()))


def _stays_overdue(job: Job) -> bool:
    """Whether an overdue run with several attempts is still a miss while it waits for its outcome."""
    attempts = job.attempt_records
    if attempts is None or attempts.shown is None or len(attempts.listed) == 1 or not job.is_over:
        return False
    return attempts.shown.result != "SATISFIED" and (attempts.overrun is not None or bool(job.contract.latency))


class Missed(NamedTuple):
    """A missed deadline. `owed` is the limit, and `took` is the run's duration, or its age when it expired."""

    owed: str
    took: str

    def beside(self, expected: Items, actual: Items, delta: Items) -> tuple[Items, Items, Items]:
        """Return `expected`, `actual` and `delta` with the deadline added, each sorted by item."""
        return (
            dict(sorted({**expected, "deadline": self.owed}.items())),
            dict(sorted({**actual, "deadline": self.took}.items())),
            dict(sorted({**delta, "deadline": "UNMET"}.items())),
        )


def missed_deadline(job: Job, contract: Contract, late: int) -> Missed | None:
    """Describe the missed deadline, or return None.

    `late` is how long the job was overdue at its outcome, in ns of log time. It is 0 if the job was on time or this was
    not recorded.
    """
    if not late or contract.deadline is None:
        return None
    took = contract.deadline + late
    if job.phase in ENDED and NO_TIME not in (job.end, job.begun):
        took = job.end - job.begun
        if job.is_v7 and took <= contract.deadline:
            took = job.end - timed_since(job)
    return Missed(f"<= {format_duration(contract.deadline)}", format_duration(took))
