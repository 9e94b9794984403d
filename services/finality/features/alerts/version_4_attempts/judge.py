"""Evaluates the earlier attempts of a run against its contract, as if their reports had arrived in order."""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.event import ENDED, Event
from finality.core.jobs.across_runs.await_evidence import basis_of
from finality.core.jobs.describing.entry_fields import described_fields, message_of
from finality.core.jobs.entry_flags import CUT_SHORT
from finality.core.jobs.job import NO_TIME, Job
from finality.core.jobs.outcome import judge, outcome_of
from finality.core.jobs.serialize_job import text
from finality.core.jobs.unmet_requirements import missed_deadline
from finality.core.log.cross_run_evidence import Finding, Findings
from finality.features.alerts.version_4_attempts.reports import Reports, time_of
from finality.index.miss_definition import miss_cause
from finality.index.runs import StoredRun
from finality.index.timeline.adapter.time_limits import missed_limit
from finality.index.timeline.adapter.version_4.attempt_metrics import AttemptResult

FindingsAt = Callable[
    [StoredRun, Contract, int], dict[str, Finding]
]  # the terms across runs that are decided by a time


def last_result(
    run: StoredRun, reports: Reports, contract: Contract, findings_at: FindingsAt
) -> tuple[AttemptResult | None, str]:
    """Return the last success or miss before a run's latest attempt, and its error message."""
    attempts = run.attempts or 1
    starts = reports.starts(attempts)
    job = Job(run.job, contract)
    if FINISH_METRIC in run.metrics:
        _merge(job, [Event(metrics={FINISH_METRIC: run.metrics[FINISH_METRIC]})], run)
    is_complete = reports.is_complete and _has_first_report(run, reports)
    result = None
    message = ""
    for number, events in sorted(reports.by_attempt(attempts).items()):
        if number >= attempts:
            break
        if _was_final(job, starts.get(number, NO_TIME)):
            job.more().restart = NO_TIME  # The deadline counts from the start of this attempt.
        _merge(job, events, run)
        if job.phase not in ENDED or not any(event.phase in ENDED for event in events):
            continue
        if run.miss == "EXPIRED" and run.judged_attempts == number and NO_TIME in (job.begun, job.end):
            continue  # Only its times can show that an overdue attempt had ended in time.
        retried = min((start for later, start in starts.items() if later > number), default=run.ended or 0)
        if contract.terms is not None:
            job.more().findings = Findings(items=findings_at(_as_run(job, run), contract, retried))
        if found := _result(number, _as_run(job, run), job, retried, is_complete):
            message = message_of(job) if found.cause else ""
            result = found
    return result, message


def _merge(job: Job, events: list[Event], run: StoredRun) -> None:
    for event in events:
        may_be_fenced = bool(event.holder) and "LEASE_LOST" in run.marks
        job.merge(event, time_of(event), not may_be_fenced, is_single=True)


def _has_first_report(run: StoredRun, reports: Reports) -> bool:
    """Whether the input log still has the event that gave the run its creation time."""
    return not run.created or any(run.created in (event.created, event.at) for event in reports.events)


def _was_final(job: Job, time: int) -> bool:
    """Whether the job would have had its outcome by this time."""
    settle = job.contract.settle
    return job.phase in ENDED and (not settle or NO_TIME != job.end <= time - settle)


def _as_run(job: Job, run: StoredRun) -> StoredRun:
    """Return the run as the index would show it if the job became final now."""
    contract = job.contract
    expected = contract.expected
    actual, delta = judge(job, contract)
    outcome = outcome_of(job, contract, delta, 0)
    if outcome == "EXPIRED" and (missed := missed_deadline(job, contract, 1)):
        expected, actual, delta = missed.beside(expected, actual, delta)
    described = {"name": run.name, "series": run.series, "labels": run.labels} | described_fields(job)
    return msgspec.structs.replace(
        msgspec.convert(described, StoredRun),
        kind="outcome",
        job=run.job,
        contract=run.contract,
        split=run.split,
        outcome=outcome,
        phase=job.phase,
        reason=job.reason,
        word=job.word,
        expected=expected,
        actual=actual,
        delta=delta,
        marks=(CUT_SHORT,) if delta.get("runTime") == "UNMET" else (),
        attempts=job.attempts,
        created=text(job.created),
        start=text(job.start),
        end=text(job.end),
        time=text(job.end),
        basis=basis_of(job),
    )


def _result(number: int, ended: StoredRun, job: Job, retried: int, is_complete: bool) -> AttemptResult | None:
    """Return the result of an attempt, or None if it is neither a success nor a miss.

    Missing evidence counts only if the wait for it was over when the retry started. If some reports could not be read,
    only the phase can show a miss.
    """
    cause = miss_cause(ended.outcome, ended.phase, ended.contract[0], ended.marks)
    unmet = {item for item, verdict in ended.delta.items() if verdict == "UNMET"}
    if cause == "UNPROVEN":
        terms = job.contract.terms
        if not _was_final(job, retried) or (terms is not None and job.end + terms.wait > retried):
            return None
        unmet = set(ended.delta)
    if not is_complete:
        unmet &= {"phase"}
        if not unmet:
            return None
    if not cause and ended.outcome != "SATISFIED":
        return None
    time = min(filter(None, (missed_limit(ended), ended.ended, retried)), default=0)
    return AttemptResult(number, ended.phase, cause, time, {item: ended.actual[item] for item in sorted(unmet)})
