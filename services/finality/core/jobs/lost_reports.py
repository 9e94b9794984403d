"""Keeps a run from becoming SATISFIED if retention has deleted reports that it may have had.

Entries do not hold all evidence, and an unread report leaves none. What is missing is therefore unknown, so these rules
do not guess it. They only decide which runs a loss can have touched, and which successes need no earlier report.
This applies from fold version 7. docs/internals/FOLD-ABSENCE.md has the rules.
"""

from __future__ import annotations

from collections.abc import Iterable

from finality.core.event import ENDED, Event
from finality.core.jobs.ageing.entry_index_times import LEAP
from finality.core.jobs.job import INCOMPLETE, NO_TIME, Job
from finality.core.jobs.serialize_state_items import Loss
from finality.core.jobs.state import State
from finality.core.log.ticks import covers

_READ_EARLIER_ATTEMPTS = frozenset(("finishBy", "latency", "predicates", "retries"))


def note_source_loss(state: State, scope: str) -> None:
    """Flag the open jobs of a scope that had begun by the log time.

    Ingest may already have resumed. Log time has waited for it, so the runs that it has read since then begin later.
    """
    begun = (job.key for job in state.jobs.values() if job.earliest <= state.log_time + LEAP)
    note_loss(state, [key for key in begun if covers(scope, *key.split("/")[:2])])


def note_loss(state: State, keys: Iterable[str], last_index: int = 0) -> None:
    """Flag these open jobs. The finished jobs up to the outcome `last_index` may have lost reports too."""
    if state.fold_version < 7:
        return
    state.touch_item("x")
    state.loss = Loss(max(last_index, state.loss.last_index if state.loss else 0), until=0)
    for key in keys:
        job = state.jobs[key]
        state.touch(job)
        job.flags |= INCOMPLETE


def date_loss(state: State, tick_at: int) -> None:
    """Record the first tick after a loss, because every lost report was made before it."""
    if state.loss is not None and not state.loss.until:
        state.touch_item("x")
        state.loss = state.loss._replace(until=max(tick_at, 1))


def precedes_loss(state: State, job: Job) -> bool:
    """Return whether a finished job got its outcome before input was lost."""
    return state.loss is not None and 0 < job.final <= state.loss.last_index


def endings_of(job: Job) -> list[tuple[str, int]]:
    """Return the phase and the end of the job and of each of its ended attempts."""
    listed = job.attempt_records.listed if job.attempt_records else ()
    return [(job.phase, job.end), *((one.phase, one.claim.end) for one in listed if one.has_ended)]


def questions_outcome(job: Job, event: Event, at: int, endings: list[tuple[str, int]]) -> bool:
    """Return whether a merged event shows that the job went on after its ending. `endings` is from before the merge.

    An attempt that the job lists as open does not count until it ends, because it changes no outcome yet.
    """
    if event.phase in ENDED:
        end = int(event.end) if event.end else at
        return (event.phase, end) not in endings and not NO_TIME != end < endings[0][1]
    attempts = job.attempt_records
    is_listed_as_open = attempts is not None and bool(attempts.listed) and not attempts.listed[-1].has_ended
    return bool(event.phase) and not is_listed_as_open and at > max(end for _, end in endings)


def is_incomplete(state: State, job: Job) -> bool:
    """Return whether a lost report can have changed the job's outcome."""
    if not job.flags & INCOMPLETE:
        return False
    until = state.loss.until if state.loss else 0
    return not (until and job.phase in ENDED and _needs_only_reports_after(job, until))


def _needs_only_reports_after(job: Job, until: int) -> bool:
    contract = job.contract
    if len(contract.expected) == 1 and not contract.deadline:
        return job.end > until
    if job.start <= until or any(group in _READ_EARLIER_ATTEMPTS for _, group, _ in contract.items):
        return False
    shown = job.attempt_records.shown if job.attempt_records else None
    if not contract.deadline or (shown is not None and shown.claim.is_of_rerun):
        return True
    # Any earlier attempt had then settled or expired, so the deadline counts again whatever was lost.
    return job.begun > until + contract.deadline + contract.settle
