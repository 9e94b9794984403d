"""Quarantine of a job: its evidence is in dispute, so nothing is concluded from it until a command releases it.

While it lasts events are folded and merged as ever, and the job's delta says so by a mark; but no window runs out to an
outcome, no deadline and no ended root ends the job, nothing of it is compensated. What was ordered before is waited for
no longer. After the release the job is looked at as if its last event came now: what is due happens then.

A job that is final stays final: its outcome was published, and late evidence amends it as ever.
"""

from __future__ import annotations

from finality.core.jobs.job import QUARANTINED
from finality.core.jobs.job_rules import JobRules

__all__ = ["dispute"]


def dispute(reconciler: JobRules, key: str, begins: bool) -> str:
    """Quarantine an open job, or release it; a repeat does nothing. JOB_IS_FINAL or NO_SUCH_JOB when there is none."""
    state = reconciler.state
    job = state.jobs.get(key)
    if job is None:
        return "JOB_IS_FINAL" if key in state.tombstones else "NO_SUCH_JOB"
    if begins == bool(job.flags & QUARANTINED):
        return ""
    state.touch(job)
    job.flags ^= QUARANTINED
    extra = job.extra
    if begins:
        job.settle = 0
        if extra is not None:
            extra.command = ""
            extra.command_timer = 0
    elif extra is not None and state.has_ended(extra.root):
        reconciler.cascade(extra.root)
        return ""
    reconciler.settle(job, job.contract, moved=False)
    return ""
