"""The deltas and outcomes of a job, as the second implementation writes them."""

from __future__ import annotations

from typing import Any

from finality.verify.refold.job_state import BEYOND_LIMIT, EXPIRED, LEASE_LOST, Job
from finality.verify.refold.partition_interface import World
from finality.verify.refold.requirements.await_evidence import basis_of, term_fields
from finality.verify.refold.requirements.evaluate import Judgement, judge, late_judgement, outcome_of
from finality.verify.refold.requirements.quantities import short_time
from finality.verify.refold.time_limits import limits_of

__all__ = ["described", "is_overdue", "lateness", "outcome_entry", "say_delta"]


def is_overdue(world: World, job: Job) -> bool:
    """Whether an open job's deadline has passed."""
    return 0 < job.timers["deadline"] <= world.log_time


def lateness(world: World, job: Job) -> int:
    """For how long an open job is overdue, at least 1. It is 0 under fold version 1, and if the job is not overdue."""
    if world.fold_version < 2 or not is_overdue(world, job):
        return 0
    late, limit = max(1, world.log_time - job.timers["deadline"]), job.contract.deadline
    if job.is_v4 and limit and job.begun is not None and (job.scheduled_end is not None or job.stored):
        return max(late, world.log_time - job.begun - limit)
    return late


def described(world: World, job: Job) -> dict[str, Any]:
    """Return the job's descriptive fields and reruns for an entry, or {} before fold version 3."""
    if world.fold_version < 3:
        return {}
    fields = job.description.fields()
    return fields | {"reruns": job.reruns} if job.requests and job.reruns else fields


def _judge(job: Job) -> Judgement:
    labels, name = job.labels, job.name
    if job.is_v4 and job.contract.needs_labels:
        shown = job.description.fields()
        values = shown.get("labels", {}) | job.label_values
        labels, name = {key: text for key, text in values.items() if text is not None}, shown.get("name", "")
    return judge(job.contract, job.evidence, labels, name, LEASE_LOST in job.flags, job.findings, job.is_v4)


def _is_cut_short(job: Job, delta: dict[str, str]) -> bool:
    exceeded = ("UNMET", "UNKNOWN") if BEYOND_LIMIT in job.flags else ("UNMET",)
    return job.slot is not None or any(delta.get(item) in exceeded for item in ("latency", "runTime"))


def outcome_entry(world: World, job: Job, flag: int = 0) -> dict[str, Any]:
    """Build the outcome entry that the job would get if it became final now, without its descriptive fields."""
    seen, contract = job.evidence, job.contract
    judgement = _judge(job)
    took = None if seen.slot is None or seen.end is None else seen.end - seen.slot
    is_first_attempt = world.fold_version >= 3 and seen.attempts < 2 and not job.reruns and not job.is_v4
    is_late = is_first_attempt and took is not None and took > (contract.deadline or took)
    outcome = outcome_of(job, judgement.delta, job.flags | {flag} | ({EXPIRED} if is_late else set()))
    expected = contract.expected
    is_cut_short = job.is_v4 and outcome == "CANCELLED" and _is_cut_short(job, judgement.delta)
    if outcome == "EXPIRED":
        is_late = is_late or (job.is_v4 and seen.end is not None)
        expected, judgement = late_judgement(job, judgement, job.timers["deadline"] or is_late)
    entry = {
        "actual": judgement.actual,
        "attempts": seen.attempts,
        "contract": [contract.name, contract.version],
        "delta": judgement.delta,
        "expected": expected,
        "job": job.key,
        "kind": "outcome",
        "outcome": outcome,
        "phase": seen.phase,
    }
    rest = {
        "created": _text(seen.created),
        "end": _text(seen.end),
        "marks": job.marks + ["CUT_SHORT"] * is_cut_short,
        "stored": str(job.stored) if job.is_v4 else "",
        "parts": len(seen.parts),
        "reason": seen.reason,
        "stages": judgement.stages,
        "start": _text(seen.start),
        "word": seen.word,
    }
    return _with_known(entry, rest | term_fields(job) if contract.terms else rest)


def say_delta(world: World, job: Job) -> None:
    """Emit an open job's unmet requirements, unless they equal its last delta."""
    seen, contract = job.evidence, job.contract
    late = 0 if seen.ended else lateness(world, job)
    expected, judgement = late_judgement(job, _judge(job), late) if late else (contract.expected, _judge(job))
    due = "due" if seen.ended or is_overdue(world, job) else "pending"
    marks = job.marks
    if "OVERDUE" in marks:
        due, (_, limit, since) = "due", limits_of(job)[0]
        judgement.actual[limit], judgement.delta[limit] = short_time(max(world.log_time, job.due) - since), "UNMET"
    missing = [f"{item}={verdict}" for item, verdict in judgement.delta.items()]
    stamp, gains = [f"@{basis_of(job)}:{job.evidence_number}"] if contract.terms else [], job.description.gains
    signature = " ".join([due, seen.phase, *missing, *marks, *judgement.stages, *stamp, *gains])
    if signature == job.signature:
        return
    if seen.ended and judgement.delta and not job.basis and set(judgement.delta) <= set(contract.terms):
        due = "pending"
    is_whole = bool(stamp) or not job.signature or gains != [word for word in job.signature.split() if word[0] == "+"]
    job.signature = signature
    entry = {
        "actual": judgement.actual,
        "class": due,
        "contract": [contract.name, contract.version],
        "delta": judgement.delta,
        "expected": expected,
        "job": job.key,
        "kind": "delta",
        "time": str(world.log_time - world.ahead),
    }
    rest: dict[str, Any] = {"marks": marks, "phase": seen.phase, "stages": judgement.stages}
    if world.fold_version >= 3:
        rest |= {"attempts": seen.attempts, "created": _text(seen.created), "start": _text(seen.start)}
        entry |= described(world, job) if is_whole else job.description.brief_fields()
        rest["reruns"] = job.requests and job.reruns
    if stamp:
        rest |= {"end": _text(seen.end), "reason": seen.reason, "word": seen.word, **term_fields(job)}
    world.say("delta", _with_known(entry, rest), job)


def _with_known(entry: dict[str, Any], rest: dict[str, Any]) -> dict[str, Any]:
    for name, value in rest.items():
        if value:
            entry[name] = value
    return entry


def _text(time: int | None) -> str:
    return "" if time is None else str(time)
