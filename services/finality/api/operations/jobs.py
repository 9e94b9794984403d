"""Lists, shows, quarantines and reruns jobs."""

from __future__ import annotations

from collections import Counter
from typing import Any, cast

import msgspec

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.backend.runs import FoundRun, RunQuery
from finality.api.declarations import jobs as declared
from finality.api.declarations.actions import ActionRequest
from finality.api.declarations.jobs import (
    JobCommand,
    JobDetails,
    JobListing,
    JobOrder,
    JobSelection,
    LastEntry,
    ListedJob,
    Position,
    ShownJob,
    unknown_job_text,
)
from finality.api.operations.actions import action_request_document, find_action_requests
from finality.api.operations.caller import Caller, implements
from finality.core.errors import FinalityError, NotFound, NotProcessed, UsageError
from finality.core.job_key import parse_job_key
from finality.core.log.commands import CommandRecord
from finality.core.log.read_entries import CertifiedEntry
from finality.core.plurals import counted
from finality.core.results.job_filter import FoundJob, IndexedJob
from finality.core.results.latest_entry import latest_entry_of
from finality.features.actions.known_actions import actions_in
from finality.features.actions.manual_rerun import rerun_command
from finality.features.series.documents import excuse_document
from finality.features.series.records import Excuse
from finality.features.series.settings_lookup import Registry
from finality.index.redaction import hide_fields, proof_text
from finality.index.runs import StoredRun
from finality.index.waiting_reasons import standing_miss, standing_miss_of, waits_for, with_pending_miss
from finality.site.await_command import Answers

_NO_PROOF = {
    **dict.fromkeys(("partition", "index", "position", "ordinal", "block_offset", "term", "epoch"), 0),
    **dict.fromkeys(("entry", "entry_hash", "previous_chain", "chain"), ""),
    "voters": [],
}
_REJECTIONS = {
    "JOB_IS_FINAL": "its outcome is final and already published; only contradicting events can amend it",
    "NO_SUCH_JOB": "no open job has this key; 'finality jobs list --outcome OPEN' shows them",
}
_NO_HISTORY = "the history is unavailable, because Kafka cannot be reached; this is the result in the job index"
_MAX_NEW_OUTCOMES = 5_000  # in one response
_RERUN_WAIT_S = 30.0
_SHOWN_ORIGINS = 5


def find_run(caller: Caller, backend: Backend, key: str, freshness: Freshness) -> FoundRun | None:
    """Return one of the caller's runs, or None if the site does not know it. Raises as `Caller.require_job`."""
    caller.require_job(key)
    return backend.runs.find(key, freshness)


@implements(declared.list_jobs_by_key)
def list_jobs_by_key(
    caller: Caller,
    backend: Backend,
    selection: JobSelection,
    limit: int = 50,
    ended_only: bool = False,
    order: JobOrder = "key",
) -> JobListing:
    """Return the first matching jobs, and the position from which `list_new_outcomes` continues."""
    found = backend.runs.select(RunQuery(selection.compiled(), limit, ended_only, order == "newest"), caller.principal)
    jobs = list(map(job_document, found.jobs))
    hidden = backend.notes.redacted() if any(job["message"] or job["url"] for job in jobs) else ()
    return JobListing(
        jobs=[cast(ListedJob, hide_fields(dict(job))) if job["key"] in hidden else job for job in jobs],
        total=found.total,
        position=[LastEntry(tip.epoch, tip.index) for tip in found.tips],
        read_model={"partitions": [row._asdict() for row in found.coverage], "trouble": found.trouble},
        notes=[*_no_match_hint(found.origins), *found.notes],
    )


@implements(declared.list_new_outcomes)
def list_new_outcomes(caller: Caller, backend: Backend, selection: JobSelection, position: Position) -> JobListing:
    """Return the matching outcomes that the job index has after a position, and the position after them."""
    wanted = selection.compiled()
    index = backend.runs.complete_index()
    reached = list(position)
    jobs = []
    for partition, last in enumerate(position):
        start = index.rewind(last.epoch, {partition: last.index})
        for row in index.since(start, _MAX_NEW_OUTCOMES // len(position)):
            reached[partition] = LastEntry(max(last.epoch, row.epoch or 0), row.number)
            key, entry = latest_entry_of(CertifiedEntry(row.number, 0, 0, row.entry, b"", b"", 0, 0, 0, ()))
            if entry is not None and entry.outcome and caller.principal.sees_job(key) and wanted.takes(key, entry):
                jobs.append(job_document(IndexedJob(key, partition, entry, standing_miss_of(row))))
    return JobListing(jobs, len(jobs), reached)


@implements(declared.show_job)
def show_job(caller: Caller, backend: Backend, key: str) -> JobDetails:
    """Return a run with its history and its proof. During an outage, the history is marked as unavailable."""
    found = find_run(caller, backend, key, Freshness.LATEST)
    if found is None:
        raise NotFound(unknown_job_text(key))
    run = found.run
    job = _shown_job(found)
    if run.outcome != "SATISFIED" and (excuse := _excuse(backend, run)):
        job["excuse"] = msgspec.to_builtins(excuse_document(key, excuse))
    notes = [text for text in (standing_miss(run), waits_for(run), backend.runs.clock_hint(run)) if text]
    if counted_as := backend.runs.counted_as(run):
        job["counted_as"] = counted_as
        notes.append(f"this job's run has several IDs, and counts with the result of {counted_as}")
    if found.history is None:
        job["history_unavailable"] = True
        if requests := _action_requests(caller, backend, key):
            job["orders"] = requests
        return JobDetails(job, [*notes, _NO_HISTORY])
    if any(entry["kind"] == "command" for entry in job["history"]):
        job["orders"] = _action_requests(caller, backend, key)
    return JobDetails(job, notes)


@implements(declared.quarantine_job)
def quarantine_job(caller: Caller, backend: Backend, key: str, wait: float = 30) -> JobCommand:
    """Send the command `quarantine`."""
    return _send_command(caller, backend, "quarantine", key, wait)


@implements(declared.release_job)
def release_job(caller: Caller, backend: Backend, key: str, wait: float = 30) -> JobCommand:
    """Send the command `release`."""
    return _send_command(caller, backend, "release", key, wait)


@implements(declared.request_rerun)
def request_rerun(
    caller: Caller, backend: Backend, key: str, action: str = "", owner: str = "", *, wait_s: float = _RERUN_WAIT_S
) -> None:
    """Send the command `rerun`, and wait until the job's partition has accepted it."""
    caller.require_job(key)
    actions = actions_in(backend.notes.of_this_site(), backend.now_ns())
    backend.commands.rerun(rerun_command(key, action, caller.responsible(owner), actions), wait_s)


def proof_of(attested: CertifiedEntry, partition: int) -> dict[str, Any]:
    """Return the proof of a certified entry: the data needed to recompute its chain hash, and the voters that certified
    it.
    """
    text, digest = proof_text(attested.entry)
    return {
        "partition": partition,
        "index": attested.number,
        "position": attested.position,
        "ordinal": attested.ordinal,
        "entry": text,
        "entry_hash": digest,
        "previous_chain": attested.previous.hex(),
        "chain": attested.chain.hex(),
        "block_offset": attested.offset,
        "term": attested.term,
        "epoch": attested.epoch,
        "voters": list(attested.voters),
    }


def job_document(job: FoundJob) -> ListedJob:
    """Return a job as lists show it."""
    entry = job.word
    document = ListedJob(
        key=job.key,
        phase=entry.phase,
        outcome=entry.outcome,
        contract=entry.contract,
        delta=entry.delta,
        ended=entry.ended,
        index=entry.index,
        marks=list(entry.marks),
        partition=job.partition,
        name=entry.name,
        series=entry.series,
        message=entry.message,
        url=entry.url,
        display_name=entry.name or entry.series or parse_job_key(job.key).id,
    )
    if entry.attempt_history:
        document["attempt_history"] = list(map(msgspec.to_builtins, entry.attempt_history))
    if isinstance(job, IndexedJob) and job.standing_miss:
        document["standing_miss"] = job.standing_miss
    return document


def _shown_job(found: FoundRun) -> ShownJob:
    run = with_pending_miss(found.run)
    entries = found.history.entries if found.history is not None else []
    job = ShownJob(
        key=run.job,
        name=run.name,
        display_name=run.display_name,
        series=run.series,
        message=run.message,
        url=run.url,
        parent=run.parent,
        slot=run.slot,
        labels=run.labels,
        metrics=run.metrics,
        phase=run.phase,
        outcome=run.outcome,
        contract=list(run.contract),
        expected=run.expected,
        actual=run.actual,
        delta=run.delta,
        marks=list(run.marks),
        history=[{"index": entry.number, **entry.decoded()} for entry in entries],
        proof=_NO_PROOF if found.latest is None else proof_of(found.latest, found.partition),
    )
    if run.attempt_history:
        job["attempt_history"] = list(map(msgspec.to_builtins, run.attempt_history))
    if run.reruns:
        job["reruns"] = list(run.reruns)
    if run.evidence is not None:
        job["judged_by"] = {item: finding.job for item, finding in run.evidence.items.items() if finding.job}
    if found.latest is None:
        job["proven"] = False
    return job


def _no_match_hint(origins: Counter[str]) -> list[str]:
    """Return a hint for an empty result that lists which jobs the site has.

    `origins` counts them by `tenant/source`.
    """
    if not origins:
        return []
    largest = sorted(origins.items(), key=lambda row: (-row[1], row[0]))
    shown = ", ".join(f"{origin}/… ({count})" for origin, count in largest[:_SHOWN_ORIGINS])
    more = ", and others" if len(largest) > _SHOWN_ORIGINS else ""
    return [f"no match among {counted(origins.total(), 'job')}; the jobs belong to {shown}{more}"]


def _has_reached_job(answers: Answers) -> bool:
    """Whether the job's partition has answered a command. All other partitions answer `NO_SUCH_JOB`."""
    return any(entry.get("error") != "NO_SUCH_JOB" for entry in answers.values())


def _send_command(caller: Caller, backend: Backend, op: str, key: str, wait_s: float) -> JobCommand:
    caller.require_job(key)
    place = backend.commands.send(CommandRecord(epoch=0, number=0, op=op, job=key))
    answers = backend.commands.wait(place, wait_s, _has_reached_job)
    partition = next((number for number, entry in answers.items() if "error" not in entry), None)
    if partition is None:
        if any(entry.get("error") == "JOB_IS_FINAL" for entry in answers.values()):
            raise UsageError(f"job {key}: {_REJECTIONS['JOB_IS_FINAL']}")
        if len(answers) == backend.commands.partitions:
            raise UsageError(f"job {key}: {_REJECTIONS['NO_SUCH_JOB']}")
        if wait_s:
            raise NotProcessed(
                f"command {place[1]} was written to the control topic but not processed within {wait_s:g} s; check "
                "that the reconcilers are running"
            )
    return JobCommand(key=key, number=place[1], op=op, partition=partition)


def _excuse(backend: Backend, run: StoredRun) -> Excuse | None:
    """Return the run's excuse, or None if it has none or the notes topic cannot be read."""
    try:
        return Registry(backend.notes.of_this_site(), backend.now_ns).excuse_of(run)
    except FinalityError:
        return None


def _action_requests(caller: Caller, backend: Backend, key: str) -> list[ActionRequest]:
    """Return the job's action requests, or [] if the notes topic cannot be read."""
    try:
        return [action_request_document(*row) for row in find_action_requests(caller, backend, key)]
    except FinalityError:
        return []
