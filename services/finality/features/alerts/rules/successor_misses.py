"""Keeps one miss for a run that its system has retried or continued under a new ID."""

from __future__ import annotations

from finality.features.alerts.outbox.miss_records import RETENTION_MS
from finality.features.alerts.outbox.state_machine import Outbox
from finality.index.read_index import IndexReader, Row
from finality.index.runs import StoredRun
from finality.index.successors import is_plain_continuation


def awaits_successor(run: StoredRun) -> bool:
    """Whether a miss has announced a successor that the index does not have yet."""
    return run.phase == "CONTINUED" and bool(run.miss) and not (run.succession and run.succession.has_successor)


def counted_row(jobs: IndexReader, run: StoredRun, now_ms: int) -> Row | None:
    """Return the job that stands for the run of this one, because its result can change without an entry of its own."""
    return _recent_row(jobs, run.counted_as, now_ms)


def released_miss(jobs: IndexReader, run: StoredRun, outbox: Outbox, now_ms: int) -> Row | None:
    """Return the unrecorded miss of the linked run before this job, which seemed to be its successor at first."""
    row = _recent_row(jobs, run.succession.previous_run if run.succession else "", now_ms)
    return row if row is not None and row.run.miss and not outbox.misses.find("subject", row.run.job) else None


def end_replaced_misses(jobs: IndexReader, run: StoredRun, outbox: Outbox, now_ms: int) -> None:
    """End the misses of the other jobs of a run. A failure stays until the job that replaces it has a result."""
    for job in run.succession.others if run.succession else ():
        miss = outbox.misses.latest("subject", job)
        row = jobs.job(job) if miss is not None and not miss.end_reason else None
        if row is not None and (run.outcome or run.miss or is_plain_continuation(row.run)):
            outbox.repaired(job, 0, now_ms, recovered_at=0 if run.miss else (run.ended or 0) // 10**6)


def _recent_row(jobs: IndexReader, key: str, now_ms: int) -> Row | None:
    """Return a job that stands for a run, unless the outbox no longer knows whether it has handled the result."""
    row = jobs.job(key) if key else None
    if row is None or row.run.is_rerun or (row.run.outcome and row.run.time_ns // 10**6 < now_ms - RETENTION_MS):
        return None
    return row
