"""Closes open jobs for which no terminal event is expected any more.

Closing never guesses a result. The outcome is UNPROVEN while no terminal phase is known, the flag CLOSED or STALE
records why the job was closed, and a later terminal event amends the outcome.
"""

from __future__ import annotations

from collections.abc import Iterable

from finality.core.event import ENDED
from finality.core.jobs.job import CLOSED, QUARANTINED, STALE, Job
from finality.core.jobs.job_rules import JobRules

# a short retention of finished jobs (`memory`) must not close jobs that are still running
_LEAST_SILENCE = 30 * 86_400_000_000_000


def pass_milestone(rules: JobRules) -> None:
    """Run the periodic check for silent jobs: record a timeline milestone, start the silence period of jobs that have
    none, and close the jobs that have had no events for too long.
    """
    state = rules.state
    now = state.log_time
    state.touch_item("t")
    state.timeline.add(state.index, now)
    old_before = now - max(state.memory, _LEAST_SILENCE)
    stale = []
    for job in state.jobs_at_milestone(old_before):
        if not job.silent_since:
            state.touch(job)
            job.silent_since = now
        elif job.silent_since < old_before and not job.flags & QUARANTINED:
            contract = job.contract
            if job.silent_since + (contract.deadline or 0) + (contract.settle or 0) < old_before:
                stale.append(job.key)
    for key in sorted(stale):
        rules.close(state.jobs[key], STALE)


def obstacle_of(job: Job) -> str:
    """Return the code that explains why an operator cannot close an open job, or "" if the job can be closed.

    A job whose terminal event is known, or may be among its buffered events, is left to get its real outcome.
    """
    if job.flags & QUARANTINED:
        return "QUARANTINED"
    if job.phase in ENDED:
        return "ENDED"
    return "HELD" if job.extra is not None and job.extra.held else ""


def close_jobs(rules: JobRules, keys: Iterable[str]) -> int:
    """Close jobs for an operator, and return how many were closed."""
    closed = 0
    for key in keys:
        job = rules.state.jobs.get(key)
        if job is not None and not obstacle_of(job):
            rules.close(job, CLOSED)
            closed += 1
    return closed
