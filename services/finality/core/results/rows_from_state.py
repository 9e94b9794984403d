"""Derives the summaries of jobs from a fold's state. It does no I/O.

Even after retention has deleted the start of the log, the state gives the status of every open job and of every
finished job that is not yet evicted. A job's latest entry is a function of its evidence, which the state keeps. Only
the entry's location in the log is lost.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from finality.core.error_excerpt import start_with_error
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.jobs.attempts.history import history_of
from finality.core.jobs.describing.entry_fields import names_of
from finality.core.jobs.describing.outcome_entry import outcome_entry
from finality.core.jobs.entries import AttemptEntry
from finality.core.jobs.job import Job
from finality.core.jobs.state import State
from finality.core.jobs.unmet_requirements import lack_of
from finality.core.results.latest_entry import MAX_ROW_MESSAGE, LatestEntry, brief_attempts


def entries_of_state(state: State, index: int) -> Iterator[tuple[str, LatestEntry]]:
    """Yield (job key, latest entry) for every job in a state.

    `index` is that of the digest that certified the state. It is used as the entry index of jobs without an outcome.
    """
    for key in chain(state.tombstones, state.jobs):
        if key.startswith(PROBE_PREFIX):
            continue
        job = state.jobs.get(key) or state.revive(key)
        assert job is not None
        if not job.final and not job.signature:
            continue  # The job has no entry yet.
        word = _finished_job(state, job) if job.final else _open_job(state, job, index)
        word.name, word.series, message, url = names_of(job).values()
        word.message = start_with_error(message, MAX_ROW_MESSAGE)
        word.url = url if job.final else ""
        yield key, word


def _finished_job(state: State, job: Job) -> LatestEntry:
    entry = outcome_entry(state, job, job.contract, "outcome", 0)
    word = LatestEntry(job.final, job.phase, entry.outcome, job.contract.name, entry.delta, entry.marks, entry.end)
    word.attempt_history = brief_attempts(entry.attempt_history)
    return word


def _open_job(state: State, job: Job, index: int) -> LatestEntry:
    is_overdue = "deadline=UNMET" in job.signature.split()
    lack = lack_of(job, job.contract, due=False, late=int(is_overdue), now=state.log_time)
    word = LatestEntry(index, job.phase, "", job.contract.name, lack.delta, lack.marks, "")
    word.attempt_history = brief_attempts(attempts_in_state(state, job))
    return word


def attempts_in_state(state: State, job: Job) -> tuple[AttemptEntry, ...]:
    """Return the attempts that an entry about the job would list now."""
    if job.attempt_records is None:
        return ()
    if job.final:
        return outcome_entry(state, job, job.contract, "outcome", 0).attempt_history
    return history_of(state, job)
