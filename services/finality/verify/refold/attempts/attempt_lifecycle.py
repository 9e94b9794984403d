"""Adjusts a job's flags and timers after its attempts are judged (section 33 of the specification)."""

from __future__ import annotations

from finality.verify.refold.attempts.collect_reports import keep_reports
from finality.verify.refold.attempts.judge_attempts import judge_attempts
from finality.verify.refold.attempts.list_attempts import trim
from finality.verify.refold.attempts.run import AttemptedRun, Request, Ruling
from finality.verify.refold.job_state import BEYOND_LIMIT, EXPIRED, OWN_LIMITS, Job
from finality.verify.refold.partition_interface import World
from finality.verify.refold.time_limits import MINUTE


def review(world: World, job: Job) -> bool:
    """Judge the attempts of a job that keeps reports. Return whether the shown order key, rivals or phase changed."""
    run = job.run
    if run is None:
        return False
    is_open = job.key in world.open_jobs
    before = run.ruling
    shown = _shown_claims(job)
    if world.fold_version >= 6:
        job.flags.add(OWN_LIMITS)
    if job.due and BEYOND_LIMIT in job.flags and not run.waited:
        run.waited = max(1, world.log_time)
    judge_attempts(job, run, is_open)
    if trim(run, job.evidence, OWN_LIMITS in job.flags):
        judge_attempts(job, run, is_open)
    if not is_open and run.ruling.last_number is not None:
        run.requests.pop(run.ruling.last_number, None)
    has_restarted = run.ruling.last_restart != before.last_restart
    if has_restarted:
        if job.is_v7 and not is_open and EXPIRED in job.flags and _hangs_in_both(before, run.ruling):
            run.waited = max(run.waited, world.log_time)
        job.flags.discard(EXPIRED)
        judge_attempts(job, run, is_open)
    if is_open and run.ruling.is_decided:
        job.timers["deadline"] = 0
    elif is_open and (has_restarted or before.is_decided):
        _restart_deadline(world, job)
    elif has_restarted:
        job.timers["deadline"] = 0
    _watch(world, job, run)
    return shown != _shown_claims(job)


def store_request(job: Job, outcome: str, expiry: int) -> None:
    """Store a compensation's request under the number of the job's last attempt."""
    run = keep_reports(job)
    judge_attempts(job, run, is_open=True)
    if run.ruling.last_number is not None:
        run.requests[run.ruling.last_number] = Request(outcome, expiry)


def _hangs_in_both(before: Ruling, after: Ruling) -> bool:
    """Whether two judgements list the same attempt last, and it has ended in neither."""
    times = [one.since for ruling in (before, after) for one in ruling.listed[-1:] if not one.ended]
    return len(times) == 2 and times[0] is not None and times[0] == times[1]


def _shown_claims(job: Job) -> tuple[object, ...]:
    seen = job.evidence
    return seen.order, seen.rivals, seen.phase


def _restart_deadline(world: World, job: Job) -> None:
    deadline = job.contract.deadline
    due = job.begun + deadline if deadline and job.begun is not None else job.scheduled_end
    if due is not None:
        job.timers["deadline"] = _timer_until(world, job, "deadline", due)
    else:
        job.timers["deadline"] = world.start(job.key, "deadline", deadline) if deadline else 0


def _watch(world: World, job: Job, run: AttemptedRun) -> None:
    limit = run.ruling.watched
    if limit is None:
        world.watches.pop(job.key, None)
        return
    due = max(1, limit.exceeded_at)
    if job.key in world.watches and world.watches[job.key][0] == due:
        return
    if limit.name == "settle":
        world.watches[job.key] = (due, world.start(job.key, "attempt", job.contract.settle))
    else:
        world.watches[job.key] = (due, _timer_until(world, job, "attempt", due))


def _timer_until(world: World, job: Job, what: str, due: int) -> int:
    return world.alarm(job.key, what, due) if due > world.log_time else world.start(job.key, what, MINUTE)
