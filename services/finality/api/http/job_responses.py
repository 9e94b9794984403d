"""Converts rows of the job index and log entries into the API's job documents."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from finality.api.documents import ApprovalRow, Attempt, ContractState, HistoryEntry, Job, OrderRow, Proof
from finality.api.http.timestamps import time_of, time_of_ms
from finality.core.error_line import error_line, in_original_order
from finality.core.event import ENDED
from finality.core.job_key import parse_job_key
from finality.core.jobs.entries import AttemptEntry
from finality.core.log.read_entries import CertifiedEntry
from finality.features.actions.request_history import Approval, Done
from finality.features.alerts.run_description import unmet_of
from finality.features.alerts.time_format import has_time, written
from finality.features.series.documents import excuse_document
from finality.features.series.settings_lookup import Registry
from finality.index.read_index import Row
from finality.index.redaction import proof_text
from finality.index.run_merging import decode_run
from finality.index.runs import StoredRun
from finality.index.tables import changed_ms, place_of
from finality.index.waiting_reasons import advice_on, with_pending_miss
from finality.index.write_index import Change


def job_of(row: Row) -> Job:
    """Return the list document of an index row."""
    return _job(row.run, row.place, row.partition, row.number)


def with_excuse[Shown: (Job, ContractState)](job: Shown, registry: Registry, run: StoredRun | None = None) -> Shown:
    """Add the excuse to a job's document, if it has one. `run` identifies the attempt, if the key has several."""
    if excuse := registry.excuse_of(run) if run else registry.excuse(job.key, job.attempts):
        job.excuse = excuse_document(job.key, excuse)
    return job


def job_with_excuse(row: Row, registry: Registry) -> Job:
    """Return the list document of an index row, with the job's excuse."""
    run = row.run
    return with_excuse(_job(run, row.place, row.partition, row.number), registry, run)


def job_of_change(change: Change) -> Job:
    """Return the list document of a change that is being written to the index."""
    place = place_of(change.changed, change.number)
    return _job(change.run, place, change.partition, change.number)


def _job(run: StoredRun, place: int, partition: int, number: int) -> Job:
    run = with_pending_miss(run)
    key = parse_job_key(run.job)
    return Job(
        key=run.job,
        tenant=key.tenant,
        source=key.source,
        kind=key.kind,
        name=key.id,
        phase=run.phase,
        outcome=run.outcome,  # type: ignore[arg-type]  # the fold makes no other
        contract=run.contract[0],
        delta=run.delta,
        expected=_of(run.expected, run.delta),
        actual=_of(run.actual, run.delta),
        due=run.due,
        marks=list(run.marks),
        ended=time_of(run.ended),
        changed=time_of_ms(changed_ms(place)),
        partition=partition,
        index=number,
        time=time_of(run.began or None),
        attempts=run.attempts,
        **_described(run),
    )


def _took(run: StoredRun) -> int | None:
    """Return a run's duration in ns. Some entries have the reported end before the run has an outcome."""
    end = run.reported_end_ns
    if run.outcome or end is None or not 0 < run.start_ns <= end:
        return run.took
    return end - run.start_ns


def _max_took(run: StoredRun) -> int | None:
    """Return an upper bound on the duration of a run that has ended, while its entry does not have the end yet."""
    is_waiting = not run.outcome and not run.end and run.phase in ENDED
    return run.time_ns - run.start_ns if is_waiting and 0 < run.start_ns <= run.time_ns else None


def seconds_of(nanoseconds: float | None) -> float | None:
    """A duration in seconds, to the millisecond."""
    return None if nanoseconds is None else round(nanoseconds / 1e9, 3)


def _described(run: StoredRun) -> dict[str, Any]:
    names = ("display_name", "series", "labels", "url", "group", "state", "metrics", "parent")
    advice = advice_on(run)
    texts = {"message": in_original_order(run.message), "error": error_line(run.message), "advice": advice}
    fields = {name: getattr(run, name) for name in names} | texts
    unmet = unmet_of(run)
    fields |= {"unmet": list(map(written, unmet)), "duration_s": seconds_of(_took(run))}
    fields["details"] = details_of(run.state, run.phase, texts["error"], fields["unmet"])
    if unmet and has_time(unmet[0]):
        fields["unmet_wording"] = list(unmet[0])
    fields["max_duration_s"] = seconds_of(_max_took(run))
    if run.attempt_history:
        fields["attempt_history"] = list(map(_attempt, run.attempt_history))
    return fields


def details_of(state: str, phase: str, error: str, unmet: Sequence[str]) -> str:
    """Return why a run needs attention, in one line: its source's error, or else its first unmet requirement."""
    if state == "missed":
        return "The expected run never started."
    if state in ("succeeded", "running"):
        return ""
    if error or state == "cancelled":
        return error
    if (state, phase) == ("failed", "FAILED"):
        return "Reported a failure, without an error message."
    return f"{unmet[0]}, and {len(unmet) - 1} more" if len(unmet) > 1 else "".join(unmet)


def _attempt(entry: AttemptEntry) -> Attempt:
    return Attempt(
        number=entry.number,
        phase=entry.phase,
        started=time_of(entry.start),
        ended=time_of(entry.end),
        result=entry.result,  # type: ignore[arg-type]
        decides=entry.decides,
        missed=time_of(entry.missed),
        unmet=entry.unmet or {},
        message=in_original_order(entry.message),
        error=error_line(entry.message),
        rerun=entry.rerun,
    )


def _of(items: Mapping[str, str], delta: Mapping[str, str]) -> dict[str, str]:
    """Return the entries of `items` whose requirement is in `delta`.

    There are none if the job's log entry has expired.
    """
    return {name: items[name] for name in delta if name in items}


def _proof(site: str, partition: int, number: int, entry: bytes, *rest: Any) -> Proof:
    position, ordinal, previous, chain, epoch, term, voters = rest
    text, digest = proof_text(entry)
    return Proof(
        site=site,
        partition=partition,
        index=number,
        position=position,
        ordinal=ordinal,
        entry=text,
        entry_hash=digest,
        previous_chain=previous.hex(),
        chain=chain.hex(),
        epoch=epoch,
        term=term,
        voters=voters,
    )


def proof_of_row(row: Row, site: str) -> Proof:
    """Return the proof of a job's latest entry."""
    rest = (row.position, row.ordinal, row.previous, row.chain, row.epoch, row.term, (row.voters or "").split())
    return _proof(site, row.partition, row.number, row.entry, *rest)


def proof_of(one: CertifiedEntry, partition: int, site: str) -> Proof:
    """Return the proof of an entry that was read from the log."""
    rest = (one.position, one.ordinal, one.previous, one.chain, one.epoch, one.term, list(one.voters))
    return _proof(site, partition, one.number, one.entry, *rest)


def state_of(entry: bytes, proof: Proof, inherited: bytes | None = None) -> ContractState:
    """A job's requirements and results, from its latest entry and the fields of `Row.inherited`."""
    run = with_pending_miss(decode_run(entry, inherited))
    return ContractState(
        key=run.job,
        phase=run.phase,
        outcome=run.outcome,  # type: ignore[arg-type]
        final=bool(run.outcome),
        contract=run.contract,
        expected=run.expected,
        actual=run.actual,
        delta=run.delta,
        due=run.due,
        marks=list(run.marks),
        reason=run.reason,
        created=time_of(run.created),
        started=time_of(run.start),
        ended=time_of(run.ended),
        attempts=run.attempts,
        proof=proof,
        slot=time_of(run.slot),
        reruns=list(run.reruns),
        counted_as=run.counted_as,
        judged_by={item: row.job for item, row in run.evidence.items.items() if row.job} if run.evidence else {},
        **_described(run),
    )


def unproven_state_of(row: Row, site: str) -> ContractState:
    """Build the contract state of a job that is known only from a checkpoint, and therefore has no proof.

    The proof is empty instead of null, to suit typed clients.
    """
    numbers = {"partition": row.partition, "index": 0, "position": 0, "ordinal": 0, "epoch": 0, "term": 0}
    empty = Proof(site=site, entry="", entry_hash="", previous_chain="", chain="", voters=[], **numbers)
    return msgspec.structs.replace(state_of(row.entry, empty, row.inherited), proven=False)


def order_of(ident: str, done: Done) -> OrderRow:
    """Return the document of an action request."""
    return OrderRow(
        id=ident,
        action=done.action,
        attempt=done.attempt,
        state=done.state,
        begun=time_of_ms(done.begun),
        ended=time_of_ms(done.ended) if done.ended else "",
        tries=done.tries,
        request=done.request,
        answer=done.answer,
        job=done.job,
        requested_by=done.requested_by,
        approval=None if done.approval is None else _approval(done.approval),
    )


def _approval(asked: Approval) -> ApprovalRow:
    at = time_of_ms(asked.at) if asked.at else ""
    expires = time_of_ms(asked.expires)
    return ApprovalRow(decision=asked.decision, expires=expires, by=asked.by, at=at, comment=asked.comment)


def history_entry(one: CertifiedEntry) -> HistoryEntry:
    """Return one entry of a job's history. Its `time` is the log time at which it was emitted."""
    document = one.decoded()
    return HistoryEntry(
        index=one.number,
        kind=str(document["kind"]),
        time=time_of(str(document.get("time", ""))),
        entry=document,
        error=error_line(str(document.get("message", ""))),
    )
