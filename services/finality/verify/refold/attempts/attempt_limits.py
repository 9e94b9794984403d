"""The restart and the time limits of the attempt that a job shows (section 32 of the specification)."""

from __future__ import annotations

from finality.verify.refold.attempts.run import Attempt, Limit, Request
from finality.verify.refold.attempts.times import first_known, is_before, text_of
from finality.verify.refold.job_state import Job

__all__ = ["due_time", "limits_of_attempt", "restart_after_success", "restart_of"]


def due_time(job: Job) -> int | None:
    """Return the time by which the shown attempt must end under `deadline` or `finishBy`."""
    return _due_from(job, job.begun)


def _due_from(job: Job, origin: int | None) -> int | None:
    if not job.contract.deadline:
        return job.scheduled_end
    return None if origin is None else origin + job.contract.deadline


def restart_of(job: Job, attempt: Attempt, before: Attempt | None, request: Request | None) -> str | None:
    """Return an attempt's restart. `request` is that of the attempt `before` it."""
    if not job.contract.deadline and "finishBy" not in job.contract.expected:
        return None
    if _restarts(job, attempt, before, request):
        return text_of(attempt.since)
    return None if before is None else before.restart


def restart_after_success(job: Job, attempt: Attempt) -> str | None:
    """Return the restart of a further attempt that the shown attempt hides, or else the restart that it has."""
    success = attempt.first_success
    if not job.contract.deadline or success is None:
        return attempt.restart
    if not is_before(success, attempt.end) or is_before(due_time(job), success):
        return attempt.restart
    began = attempt.start if is_before(success, attempt.start) else attempt.end
    is_further = began is not None and began - success >= max(1, job.contract.settle)
    return text_of(began) if is_further else attempt.restart


def _restarts(job: Job, attempt: Attempt, before: Attempt | None, request: Request | None) -> bool:
    if before is None and attempt.number <= 1:
        return False
    if request is not None:
        return request.outcome == "EXPIRED"
    if attempt.claimed.order[0] == 2:
        return True
    if before is not None and before.ended:
        began = first_known(attempt.began, attempt.end)
        return began is None or before.end is None or began - before.end >= job.contract.settle
    origin = first_known(job.slot, job.evidence.earliest)
    if before is not None and before.restart is not None:
        origin = int(before.restart) if before.restart else before.start
    due = _due_from(job, origin)
    return due is not None and attempt.began is not None and attempt.began >= due


def limits_of_attempt(job: Job, attempt: Attempt, follower: Attempt | None, is_settled: bool) -> list[Limit]:
    """Return the limits of an attempt that has not ended, in order."""
    contract = job.contract
    until = None if follower is None else follower.began
    due = due_time(job)
    limits = []
    if due is not None and contract.deadline:
        limits.append(Limit(due + 1, "deadline", due - contract.deadline, until))
    elif due is not None and not is_before(due, attempt.since):
        limits.append(Limit(due + 1, "finishBy", due, until))
    if contract.run_time and attempt.running is not None:
        end = attempt.running + contract.run_time
        if attempt.phase == "RUNNING":
            limits.append(Limit(end + 1, "runTime", attempt.running, until))
        elif is_before(end, attempt.left):
            limits.append(Limit(end + 1, "runTime", attempt.running, attempt.left))
    since = attempt.since if is_settled else job.evidence.earliest
    if contract.latency and since is not None:
        limits.append(Limit(since + contract.latency + 1, "latency", since, until))
    return sorted(limits, key=lambda limit: (limit.exceeded_at, limit.name))
