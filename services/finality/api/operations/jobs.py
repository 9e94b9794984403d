"""Lists, shows, quarantines and reruns jobs."""

from __future__ import annotations

import time
from collections import Counter
from typing import Annotated, Any

import msgspec

from finality.api.operations.definition import Wait, operation
from finality.api.operations.scope import Scope
from finality.core.errors import FinalityError, NotFound, NotProcessed, UsageError
from finality.core.job_key import partition_of
from finality.core.jobs.describing.in_entries import NAMING
from finality.core.log.commands import CommandRecord
from finality.core.log.read_entries import CertifiedEntry
from finality.core.plurals import counted
from finality.core.results.job_filter import FoundJob, JobFilter, find_jobs
from finality.core.results.read_model import latest_entry_of
from finality.features.actions.known_actions import actions_at
from finality.features.actions.orders import order_row, orders_in
from finality.features.actions.reruns import rerun_command, rerun_job
from finality.features.series.documents import excuse_document
from finality.features.series.records import Excuse
from finality.features.series.registry import Registry
from finality.index.jobs_by_key import count_by_origin, first_by_key
from finality.index.redaction import hide_fields, hide_history, proof_text
from finality.index.running_index import indexed_tips
from finality.kafka.notes_topic import read_notes
from finality.site.await_command import Answers, await_command
from finality.site.jobs import Coverage, description_of, history_of, latest_entries, saved_job
from finality.site.leading import give_command

__all__ = [
    "JobDetails",
    "JobListing",
    "JobSelection",
    "LastEntry",
    "job_document",
    "list_jobs_by_key",
    "list_new_outcomes",
    "proof_of",
    "quarantine_job",
    "release_job",
    "request_rerun",
    "show_job",
]

_NO_PROOF = {
    **dict.fromkeys(("partition", "index", "position", "ordinal", "block_offset", "term", "epoch"), 0),
    **dict.fromkeys(("entry", "entry_hash", "previous_chain", "chain"), ""),
    "voters": [],
}
_SAYS = ("delta", "outcome", "amendment")
_WHY = {
    "JOB_IS_FINAL": "its outcome is final and already published; only contradicting events can amend it",
    "NO_SUCH_JOB": "no open job has this key; 'finality jobs list --outcome OPEN' shows them",
}
_CHANGES = 5_000
_RERUN_S = 30.0
_INDEX_WAIT_S = 1.0
_LISTING_S = 300.0
_Number = Annotated[int, msgspec.Meta(ge=0, le=2**62)]


class LastEntry(msgspec.Struct):
    """The last entry of a partition that the caller has seen."""

    epoch: _Number
    index: _Number


_Position = Annotated[list[LastEntry], msgspec.Meta(max_length=1_000)]  # in the order of the partitions


class JobSelection(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The filters of `finality jobs list`. `since` is in ns UTC."""

    pattern: str = ""
    tenant: str = ""
    source: str = ""
    outcome: str = ""
    since: int = 0
    name: str = ""

    def compiled(self) -> JobFilter:
        """Raises `UsageError` for a filter that no job can match."""
        return JobFilter(*msgspec.structs.astuple(self))


class JobListing(msgspec.Struct):
    """`total` counts all matches. `position` is where a caller continues to get later outcomes."""

    jobs: list[dict[str, Any]]
    total: int
    position: _Position
    read_model: dict[str, Any] = {}
    notes: list[str] = []


class JobDetails(msgspec.Struct):
    """`job` is the document of `finality jobs show --json`."""

    job: dict[str, Any]
    notes: list[str]


@operation("/operations/jobs/list", "reader", is_heavy=True)
def list_jobs_by_key(
    scope: Scope, selection: JobSelection, limit: _Number = 50, ended_only: bool = False
) -> JobListing:
    """Lists the matching jobs in the order of their keys. A limit of 0 lists all."""
    wanted = selection.compiled()
    listing = _from_index(scope, wanted, limit, ended_only) or _from_job_table(scope, wanted, limit, ended_only)
    hidden = scope.redacted() if any(job["message"] or job["url"] for job in listing.jobs) else ()
    listing.jobs = [hide_fields(job) if job["key"] in hidden else job for job in listing.jobs]
    return listing


def _from_index(scope: Scope, wanted: JobFilter, limit: int, ended_only: bool) -> JobListing | None:
    """None if no running service has a current index. The job table then costs less than building one."""
    site, index = scope.site, scope.current_jobs(_INDEX_WAIT_S)
    if index is None:
        return None
    with index.snapshot(_LISTING_S) as base:
        found = first_by_key(base, wanted, scope.caller.tenants, limit, ended_only)
        origins = Counter() if found.total else count_by_origin(base, scope.caller.tenants)
        tips = indexed_tips(site, base)
    coverage = [Coverage(partition, tip.index, tip.index)._asdict() for partition, tip in enumerate(tips)]
    position, read_model = [LastEntry(tip.epoch, tip.index) for tip in tips], {"partitions": coverage, "trouble": ""}
    return JobListing(list(map(job_document, found.jobs)), found.total, position, read_model, _no_match(origins))


def _from_job_table(scope: Scope, wanted: JobFilter, limit: int, ended_only: bool) -> JobListing:
    latest = latest_entries(scope.site, scope.sees_job)
    latest = latest._replace(trouble=_shown_trouble(scope, latest.trouble))
    found = [job for job in find_jobs(latest.jobs, wanted) if job.word.outcome or not ended_only]
    origins = Counter("/".join(key.split("/", 2)[:2]) for key in ([] if found else latest.jobs))
    position = [LastEntry(start.tip.epoch, start.tip.index) for start in latest.resume.values()]
    read_model = {"partitions": [row._asdict() for row in latest.coverage], "trouble": latest.trouble}
    jobs = list(map(job_document, found[: limit or None]))
    return JobListing(jobs, len(found), position, read_model, [*_no_match(origins), *latest.notes])


@operation("/operations/jobs/follow", "reader")
def list_new_outcomes(scope: Scope, selection: JobSelection, position: _Position) -> JobListing:
    """Lists the matching outcomes after the position of an earlier listing."""
    wanted, position, found = selection.compiled(), list(position), []
    for partition, (epoch, index) in enumerate(map(msgspec.structs.astuple, position)):
        for row in scope.jobs.since(scope.jobs.rewind(epoch, {partition: index}), _CHANGES // len(position)):
            position[partition] = LastEntry(max(epoch, row.epoch or 0), row.number)
            key, entry = latest_entry_of(CertifiedEntry(row.number, 0, 0, row.entry, b"", b"", 0, 0, 0, ()))
            if entry is not None and entry.outcome and scope.sees_job(key) and wanted.takes(key, entry):
                found.append(job_document(FoundJob(key, partition, entry)))
    return JobListing(found, len(found), position)


@operation("/operations/jobs/show", "reader")
def show_job(scope: Scope, key: str) -> JobDetails:
    """Returns a job's outcome, requirements, history and proof."""
    scope.require_job(key)
    site = scope.site
    home = partition_of(key.encode(), site.genesis.partitions)  # unless its source keeps families of jobs together
    order = sorted(range(site.genesis.partitions), key=lambda number: number != home)
    partition, history, trouble = history_of(site, key, order)
    is_redacted = key in scope.redacted()
    history = hide_history(history) if is_redacted else history
    said = [row for row in history if row.decoded()["kind"] in _SAYS]
    document = said[-1].decoded() if said else saved_job(site, key, order)
    if document is None:
        raise NotFound(f"job {key} is not in the certified log; run 'finality jobs list' to list the jobs")
    answer = {
        "key": key,
        **description_of([row.decoded() for row in said] or [document]),
        "phase": document.get("phase", ""),
        "outcome": document.get("outcome", ""),
        "contract": document["contract"],
        "expected": document["expected"],
        "actual": document["actual"],
        "delta": document["delta"],
        "marks": document.get("marks", []),
        "history": [{"index": row.number, **row.decoded()} for row in history],
        "proof": proof_of(said[-1], partition) if said else _NO_PROOF,
    }
    if "reruns" in document:
        answer["reruns"] = document["reruns"]
    if isinstance(evidence := document.get("evidence"), dict):
        answer["judged_by"] = {item: row["job"] for item, row in evidence["items"].items() if row["job"]}
    if document.get("outcome") != "SATISFIED" and (excuse := _excuse(scope, key, document.get("attempts"))):
        answer["excuse"] = msgspec.to_builtins(excuse_document(key, excuse))
    if not said:
        answer["proven"] = False
    if any(row.decoded()["kind"] == "command" for row in history):
        answer["orders"] = _orders(scope, key)
    source = f"read directly from the certified log; job table: {_shown_trouble(scope, trouble)}"
    return JobDetails(hide_fields(answer) if is_redacted else answer, [source] if trouble else [])


@operation("/operations/jobs/quarantine", "operator")
def quarantine_job(scope: Scope, key: str, wait: Wait = 30) -> dict[str, Any]:
    """Keeps an open job from getting an outcome until it is released."""
    return _send(scope, "quarantine", key, wait)


@operation("/operations/jobs/release", "operator")
def release_job(scope: Scope, key: str, wait: Wait = 30) -> dict[str, Any]:
    """Releases a job from quarantine."""
    return _send(scope, "release", key, wait)


@operation("/operations/jobs/rerun", "operator")
def request_rerun(scope: Scope, key: str, action: str = "", owner: str = "") -> None:
    """Requests an action for a finished job, by default the tenant's only one."""
    scope.require_job(key)
    rerun_job(scope.site, rerun_command(key, action, scope.responsible(owner), actions_at(scope.site)), _RERUN_S)


def proof_of(attested: CertifiedEntry, partition: int) -> dict[str, Any]:
    """All that a person needs to recompute one link of the chain, and who computed the same."""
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


def job_document(job: FoundJob) -> dict[str, Any]:
    """A job for programs."""
    word = job.word
    return {
        "key": job.key,
        "phase": word.phase,
        "outcome": word.outcome,
        "contract": word.contract,
        "delta": word.delta,
        "ended": word.ended or "",
        "index": word.index,
        "marks": word.marks,
        "partition": job.partition,
        **{field: getattr(word, field) for field in NAMING},
    }


def _no_match(origins: Counter[str]) -> list[str]:
    """A hint at what the site has, from the number of jobs by `tenant/source`."""
    common = sorted(origins.items(), key=lambda row: (-row[1], row[0]))
    kinds = ", ".join(f"{kind}/… ({count})" for kind, count in common[:5]) + (", and others" * (len(common) > 5))
    return [f"no match among {counted(origins.total(), 'job')}; the jobs belong to {kinds}"] if origins else []


def _is_answered(answers: Answers) -> bool:
    """One partition holds the job; the others say that they do not know it."""
    return any(entry.get("error") != "NO_SUCH_JOB" for entry in answers.values())


def _send(scope: Scope, op: str, key: str, wait: float) -> dict[str, Any]:
    scope.require_job(key)
    done = give_command(scope.site, lambda epoch, number: CommandRecord(epoch=epoch, number=number, op=op, job=key))
    answers = await_command(scope.site, done.place, wait, _is_answered)
    partition = next((number for number, entry in answers.items() if "error" not in entry), None)
    codes = {str(entry.get("error", "")) for entry in answers.values()}
    if partition is None and ("JOB_IS_FINAL" in codes or len(answers) == scope.site.genesis.partitions):
        code = "JOB_IS_FINAL" if "JOB_IS_FINAL" in codes else "NO_SUCH_JOB"
        raise UsageError(f"job {key}: {_WHY[code]}")
    if partition is None and wait:
        raise NotProcessed(
            f"command {done.place[1]} was written to the control topic but not processed within {wait:g} s; check "
            "that the reconcilers are running"
        )
    return {"key": key, "number": done.place[1], "op": op, "partition": partition}


def _excuse(scope: Scope, key: str, attempts: Any) -> Excuse | None:
    """A command reads only its own site's notes, so that it does not wait for another site that is down."""
    try:
        notes = scope.notes if scope.is_remote else read_notes({scope.site.name: scope.site.kafka}, scope.site.names)[0]
    except FinalityError:
        return None
    return Registry(notes, time.time_ns).excuse(key, attempts)


def _orders(scope: Scope, key: str) -> list[dict[str, Any]]:
    """The job is shown even if the notes cannot be read."""
    try:
        return [order_row(ident, done) for ident, done in orders_in(scope.notes, time.time_ns(), key).items()]
    except FinalityError:
        return []


def _shown_trouble(scope: Scope, trouble: str) -> str:
    """The reason can name servers and other tenants' jobs."""
    return trouble if scope.caller.tenants is None or not trouble else "it is unavailable"
