"""The timers of a job under fold version 4, following docs/internals/FOLD-TIMES.md."""

from __future__ import annotations

import re
from typing import Any

from finality.verify.refold.attempts.run import Limit
from finality.verify.refold.job_state import BEYOND_LIMIT, BY_START, DISPUTED, EXPIRED, IMPORTED, OWN_DEADLINE, Job
from finality.verify.refold.parse_events import ENDED, time_of
from finality.verify.refold.partition_interface import World

MINUTE = 60 * 10**9


def start_deadline(world: World, job: Job, event: dict[str, Any]) -> None:
    """Start the deadline timer, less the time that had passed when the job was first stored."""
    length = job.contract.deadline or 0
    begun = time_of(event["created"] or event["start"] or event["at"])
    if job.stored and begun is not None:
        used = job.stored - begun
        length = MINUTE if used >= length else min(length, max(MINUTE, length - used))
    job.timers["deadline"] = world.start(job.key, "deadline", length)


def deduct_pause(job: Job, before: int, now: int) -> None:
    """Shorten a job's time-limit timers that start at this tick by the time since its last event, if that event was
    read late.
    """
    seen = job.evidence
    passed = now - max(seen.latest or 0, job.stored)
    is_unread = seen.earliest == seen.latest and MINUTE + MINUTE // 6 < passed < now
    if job.is_v4 and before and (is_unread or MINUTE // 6 < passed < now - before):
        for timer in ("deadline", "settle") if job.due else ("deadline",):
            if job.timers[timer] < -MINUTE // 2:
                job.timers[timer] = min(job.timers[timer] + passed, -MINUTE // 2)


def reschedule(world: World, job: Job, before: int | None) -> None:
    """Reset the job's deadline timer if its scheduled end time has changed from `before`."""
    due = job.scheduled_end
    if due is None or due == before:
        return
    if world.log_time < due and job.stored < due:
        job.timers["deadline"] = world.alarm(job.key, "deadline", due)
    elif not 0 < job.timers["deadline"] <= world.log_time + MINUTE // 12:
        job.timers["deadline"] = world.start(job.key, "deadline", MINUTE)


def shorten(world: World, job: Job, before: int | None) -> None:
    """Shorten the deadline timer of a job whose origin, its earliest time, is now over a minute before `before`."""
    seen = job.evidence
    limit = job.contract.deadline
    if not (job.is_v5 and limit) or seen.ended or job.scheduled_end is not None:
        return
    if before is None or job.begun is None or job.begun != seen.earliest or before - job.begun <= MINUTE:
        return
    timer = job.timers["deadline"]
    fires = timer if timer > 0 else world.log_time - timer
    due = job.begun + limit
    if world.log_time + MINUTE < due < fires:
        job.timers["deadline"] = world.alarm(job.key, "deadline", due)
    elif due <= world.log_time + MINUTE < fires:
        job.timers["deadline"] = world.start(job.key, "deadline", MINUTE)


def prepare(world: World, job: Job, event: dict[str, Any]) -> None:
    """Update a job's flags and deadline timer before an event is merged, for an imported run, a new attempt or a late
    terminal event.
    """
    is_open = job.key in world.open_jobs
    if job.stored and event["history"]:
        job.flags.add(IMPORTED)
    if world.fold_version >= 7 and event["conditions"].get("finality.by_start"):
        job.flags.add(BY_START)
        job.evidence.count_each_start()
    if world.fold_version >= 7 and event["conditions"].get("finality.own_deadline"):
        _ignore_slots(world, job)
    if not job.is_v5 and job.contract.deadline and _is_new_attempt(job, event) and _restarts(job, event, is_open):
        job.restart = event["start"]
        job.rare = True
        job.timers["deadline"] = 0
        if is_open:
            job.flags.discard(EXPIRED)
            start_deadline(world, job, event)
    is_ending = event["phase"] in ENDED and not job.evidence.ended
    if is_open and is_ending and 0 < job.timers["deadline"] <= world.log_time:
        job.flags.add(EXPIRED)


def _ignore_slots(world: World, job: Job) -> None:
    has_timer_of_slot = job.scheduled_end is not None and job.key in world.open_jobs and job.timers["deadline"] != 0
    job.flags.add(OWN_DEADLINE)
    job.evidence.slot = job.slot = None
    if has_timer_of_slot and job.contract.deadline:
        due = 0 if job.begun is None else job.begun + job.contract.deadline
        is_ahead = due > world.log_time
        timer = world.alarm(job.key, "deadline", due) if is_ahead else world.start(job.key, "deadline", MINUTE)
        job.timers["deadline"] = timer


def _is_new_attempt(job: Job, event: dict[str, Any]) -> bool:
    seen = job.evidence
    if event["attempt"]:
        return bool(event["attempt"] > seen.attempts and (event["repairs"] or event["attempt"] > 1))
    start = time_of(event["start"])
    return not seen.numbered and start is not None and seen.start is not None and start > seen.start


def _restarts(job: Job, event: dict[str, Any], is_open: bool) -> bool:
    seen = job.evidence
    contract = job.contract
    if is_open and job.budgets:
        return "EXPIRED" in [rule["on"] for rule in contract.compensations if rule["action"] in job.budgets]
    if event["repairs"] and not is_open:
        return True
    start = time_of(event["start"] or ("" if event["phase"] in ENDED else event["at"]))
    if seen.ended:
        return not is_open if start is None or seen.end is None else start - seen.end >= contract.settle
    return not is_open and start is not None and job.begun is not None and start - job.begun >= (contract.deadline or 0)


def _given_limit(job: Job) -> int:
    """Return the time limit in the job's metric, if its contract has a schedule and says nothing about limits, or 0."""
    spec = job.contract.spec
    row = job.evidence.metrics.get("finality.time_limit")
    if not job.is_v7 or row is None or "expect" not in spec or not re.fullmatch("[0-9]{1,9}", row[1]):
        return 0
    stated = spec.keys() | spec["limits"].keys() | spec["expect"].keys()
    return 0 if stated & {"deadline", "runTime", "latency", "finishBy", "successEvery"} else int(row[1]) * 10**9


def limits_of(job: Job) -> list[Limit]:
    """Return the `runTime` and `latency` limits that the job can still exceed and its overrun, the earliest first."""
    if job.is_over:
        return []
    seen = job.evidence
    contract = job.contract
    rows = []
    if latency := contract.latency or _given_limit(job):
        since = (job.stored or None) if seen.earliest is None else seen.earliest
        if since is not None:
            rows.append(Limit(max(1, since + latency + 1), "latency", since))
    if contract.run_time and seen.phase == "RUNNING" and (since := job.running or seen.start) is not None:
        rows.append(Limit(max(1, since + contract.run_time + 1), "runTime", since))
    if job.run is not None and (overrun := job.run.ruling.overrun):
        rows.append(overrun._replace(exceeded_at=max(1, overrun.exceeded_at)))
    return sorted(rows, key=lambda limit: (limit.exceeded_at, limit.name))


def watch(world: World, job: Job) -> None:
    """Set an open job's settle timer to expire at its next `runTime` or `latency` limit."""
    seen = job.evidence
    now = max(world.log_time, job.stored)
    before = job.due
    is_timed = seen.phase == "RUNNING" and job.contract.run_time and not job.is_decided
    if is_timed and seen.start is None and DISPUTED not in job.flags:
        job.running = job.running or max(1, now if seen.latest is None else seen.latest)
    else:
        job.running = 0
    limits = [] if DISPUTED in job.flags else limits_of(job)
    job.due = limits[0].exceeded_at if limits else 0
    if not job.is_over and (job.due == 0 or before != job.due > now):
        job.flags.discard(BEYOND_LIMIT)
    if job.due != before:
        job.timers["settle"] = 0
    if job.due and not job.timers["settle"] and BEYOND_LIMIT not in job.flags:
        is_ahead = job.due > now
        timer = world.alarm(job.key, "settle", job.due) if is_ahead else world.start(job.key, "settle", MINUTE)
        job.timers["settle"] = timer
