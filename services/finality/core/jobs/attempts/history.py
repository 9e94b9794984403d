"""Lists a job's attempts in its entries."""

from __future__ import annotations

from finality.core.contracts.contract import Contract
from finality.core.contracts.quantity import format_duration
from finality.core.jobs.attempts.judging import unmet_of
from finality.core.jobs.attempts.records import NO_TIME, Attempt, Attempts
from finality.core.jobs.entries import AttemptEntry, OutcomeEntry
from finality.core.jobs.job import BEYOND_LIMIT, Job
from finality.core.jobs.serialize_job import text
from finality.core.jobs.state import State


def history_of(state: State, job: Job, outcome: OutcomeEntry | None = None) -> tuple[AttemptEntry, ...]:
    """Return the attempts that a delta or this outcome lists. A run with one attempt lists none."""
    attempts = job.attempt_records
    if attempts is None or not _is_listed(job, attempts, outcome is not None):
        return ()
    reruns = {request.attempt: request.rerun for request in state.requests.by_job.get(job.key, ()) if request.attempt}
    deciding = attempts.shown if outcome or job.is_over else attempts.held if _has_missed(job, attempts) else None
    entries = []
    for attempt in attempts.listed:
        entry = _entry_of(attempt, reruns.get(attempt.number, ""))
        entry.decides = attempt is deciding
        if outcome is not None and entry.decides:
            entry.result = outcome.outcome
            is_dropped = attempt.result == "CANCELLED" and not attempt.unmet
            entry.unmet = unmet_of(outcome.actual, outcome.delta) if outcome.delta and not is_dropped else None
        elif entry.result == "SATISFIED" and job.contract.terms is not None:
            entry.result = "UNPROVEN"
        is_still_open = attempt is attempts.listed[-1] and not attempt.has_ended
        if job.is_v7 and is_still_open and entry.result == "EXPIRED" and entry.unmet:
            entry.unmet = entry.unmet | _exceeded_limits(job.contract, entry.unmet)
        entries.append(entry)
    return tuple(entries)


def stamp_of(history: tuple[AttemptEntry, ...]) -> str:
    """Return the suffix of a delta's signature that changes with the phases and results of its attempts."""
    return "".join(f" #{one.number}:{one.phase}:{one.result}" for one in history)


def _exceeded_limits(contract: Contract, unmet: dict[str, str]) -> dict[str, str]:
    """Describe the time that an open attempt has used by its limits, because the time itself depends on when the
    reports have arrived.
    """
    limits = {"deadline": contract.deadline, "latency": contract.latency, "runTime": contract.run_time}
    return {item: f"> {format_duration(limit)}" for item, limit in limits.items() if limit and item in unmet}


def _has_missed(job: Job, attempts: Attempts) -> bool:
    """Whether an open run is overdue because of an earlier attempt."""
    overrun = attempts.overrun
    if overrun is None or not job.flags & BEYOND_LIMIT or max(overrun.due, 1) != job.due:
        return False
    return overrun.item == "phase" or overrun.since != attempts.listed[-1].running


def _is_listed(job: Job, attempts: Attempts, is_outcome: bool) -> bool:
    if len(attempts.listed) > 1 or (attempts.listed and job.attempts > 1):
        return True
    # The list tells readers that a run which was overdue no longer is.
    return bool(attempts.listed and attempts.waited) and not (is_outcome or job.due or attempts.listed[0].has_ended)


def _entry_of(attempt: Attempt, rerun: str) -> AttemptEntry:
    entry = AttemptEntry(attempt.number, attempt.phase, result=attempt.result, rerun=rerun, unmet=attempt.unmet or None)
    entry.start = text(attempt.start)
    entry.end = text(attempt.claim.end)
    entry.missed = text(attempt.missed)
    if attempt.result != "SATISFIED":
        entry.message = attempt.message
    if (limit := attempt.exceeded) is not None and limit.item != "finishBy" and limit.until != NO_TIME:
        entry.unmet = {limit.item: format_duration(limit.until - limit.since)}
    return entry
