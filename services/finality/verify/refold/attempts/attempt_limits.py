"""The restart and the time limits of the attempt that a job shows (section 32 of the specification)."""

from __future__ import annotations

from finality.verify.refold.attempts.reports import is_of_rerun
from finality.verify.refold.attempts.run import Attempt, Limit, Request
from finality.verify.refold.attempts.times import first_known, is_before, latest, text_of
from finality.verify.refold.job_state import Job
from finality.verify.refold.requirements.evaluate import finish_of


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


def restart_within(job: Job, attempt: Attempt) -> str | None:
    """Return the restart of a further attempt that the shown attempt hides, or else the restart that it has."""
    success = attempt.first_success
    if not job.contract.deadline:
        return attempt.restart
    restart = attempt.restart if attempt.resumed is None else text_of(attempt.resumed)
    due = _due_from(job, first_known(attempt.resumed, job.begun))
    began = _hidden_beginning(job, attempt)
    return restart if began is None or is_before(due, success) else text_of(began)


def hidden_repeat_time(job: Job, attempt: Attempt) -> int | None:
    """Return the repeat time of a further attempt that the shown attempt hides, or else the one that it has."""
    began = _hidden_beginning(job, attempt)
    ends = []
    if "finishBy" in job.contract.expected:
        ends.append(finish_of(job.evidence) or None)
    origin = first_known(attempt.repeat_time, job.evidence.earliest)
    if job.contract.latency and origin is not None:
        ends.append(origin + job.contract.latency)
    was_late = any(is_before(end, attempt.first_success) for end in ends)
    return attempt.repeat_time if began is None or was_late else began


def _hidden_beginning(job: Job, attempt: Attempt) -> int | None:
    success = attempt.first_success
    if success is None or not is_before(success, attempt.end):
        return None
    opened = latest(attempt.start, attempt.resumed)
    began = opened if is_before(success, opened) else attempt.end
    return began if began is not None and began - success >= max(1, job.contract.settle) else None


def _restarts(job: Job, attempt: Attempt, before: Attempt | None, request: Request | None) -> bool:
    if before is None and attempt.number <= 1:
        return False
    if request is not None:
        return request.outcome == "EXPIRED"
    if is_of_rerun(attempt.claimed.order):
        return True
    if before is not None and before.ended:
        began = first_known(attempt.began, attempt.end)
        return began is None or before.end is None or began - before.end >= job.contract.settle
    origin = first_known(job.slot, job.evidence.earliest)
    if before is not None and before.restart is not None:
        origin = int(before.restart) if before.restart else before.start
    due = _due_from(job, origin)
    if not job.contract.deadline and before is not None and is_before(due, before.repeat_time):
        return False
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
