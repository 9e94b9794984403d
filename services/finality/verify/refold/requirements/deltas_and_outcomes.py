"""The deltas and outcomes of a job, as the second implementation writes them."""

from __future__ import annotations

from typing import Any

from finality.verify.refold.attempts.history_field import history_of_delta, history_of_outcome
from finality.verify.refold.attempts.run import Limit
from finality.verify.refold.job_state import BEYOND_LIMIT, EXPIRED, Job
from finality.verify.refold.partition_interface import World
from finality.verify.refold.requirements.await_evidence import basis_of, term_fields
from finality.verify.refold.requirements.doubted_endings import doubt_of
from finality.verify.refold.requirements.evaluate import Judgement, judge_job, late_judgement, outcome_of
from finality.verify.refold.requirements.quantities import short_time
from finality.verify.refold.time_limits import MINUTE, limits_of


def is_overdue(world: World, job: Job) -> bool:
    """Whether an open job's deadline has passed."""
    return 0 < job.timers["deadline"] <= world.log_time


def lateness(world: World, job: Job) -> int:
    """For how long an open job is overdue, at least 1. It is 0 under fold version 1, and if the job is not overdue."""
    if world.fold_version < 2 or not is_overdue(world, job):
        return 0
    late = max(1, world.log_time - job.timers["deadline"])
    limit = job.contract.deadline
    if not (job.is_v4 and limit) or job.begun is None:
        return late
    waited = job.timers["deadline"] - job.begun - limit
    if job.scheduled_end is not None or job.stored or (job.is_v5 and waited > MINUTE):
        return max(late, world.log_time - job.begun - limit)
    return late


def described(world: World, job: Job) -> dict[str, Any]:
    """Return the job's descriptive fields and reruns for an entry, or {} before fold version 3."""
    if world.fold_version < 3:
        return {}
    fields = job.description.fields()
    if job.is_v7 and "labels" in fields:
        fields = fields | {"fold": 7}
    return fields | {"reruns": job.reruns} if job.requests and job.reruns else fields


def _is_cut_short(job: Job, delta: dict[str, str]) -> bool:
    if job.is_v7 and job.evidence.phase == "CANCELLED" and job.evidence.reason not in ("USER", "REMOVED"):
        trigger = job.description.labels.get("trigger")
        if trigger is not None and trigger[1] == "scheduled":
            return True
    exceeded = ("UNMET", "UNKNOWN") if BEYOND_LIMIT in job.flags else ("UNMET",)
    return job.slot is not None or any(delta.get(item) in exceeded for item in ("latency", "runTime"))


def _exceeded_limit(job: Job) -> Limit | None:
    return job.run.ruling.shown.exceeded if job.run is not None and job.run.ruling.shown is not None else None


def _stays_overdue(job: Job) -> bool:
    """Return whether a job that was overdue keeps that mark although it has ended or is decided."""
    if job.run is None or BEYOND_LIMIT not in job.flags or not job.is_over:
        return False
    ruling = job.run.ruling
    if len(ruling.listed) < 2 or ruling.shown is None or ruling.shown.result == "SATISFIED":
        return False
    return ruling.overrun is not None or bool(job.contract.latency)


def _with_limit(job: Job, expected: dict[str, str], found: Judgement, limit: Limit, now: int) -> dict[str, str]:
    """Make a limit UNMET in a judgement, and return the expected values. A limit in use counts until `now`."""
    if limit.name in ("phase", "finishBy"):
        return expected
    until = now if limit.used_until is None else limit.used_until
    found.actual[limit.name] = short_time(until - limit.since)
    found.delta = dict(sorted({**found.delta, limit.name: "UNMET"}.items()))
    if limit.name == "deadline":
        return {**expected, "deadline": "<= " + short_time(job.contract.deadline or 0)}
    if limit.name == "latency" and job.contract.latency is None:
        return {**expected, "latency": "<= " + short_time(limit.exceeded_at - 1 - limit.since)}
    return expected


def outcome_entry(world: World, job: Job, flag: int = 0) -> dict[str, Any]:
    """Build the outcome entry that the job would get if it became final now, without its descriptive fields."""
    seen = job.evidence
    contract = job.contract
    judgement = judge_job(job)
    took = None if seen.slot is None or seen.end is None else seen.end - seen.slot
    is_first_attempt = world.fold_version >= 3 and seen.attempts < 2 and not job.reruns and not job.is_v4
    is_late = is_first_attempt and took is not None and took > (contract.deadline or took)
    outcome = outcome_of(job, judgement.delta, job.flags | {flag} | ({EXPIRED} if is_late else set()))
    if job.is_decided:
        outcome = outcome_of(job, judgement.delta, set() if seen.ended else {EXPIRED})
    marks = job.marks
    if world.loss.affects(job):
        marks = list(dict.fromkeys([*marks, "GAP_IN_REPORTS"]))
        if outcome == "SATISFIED":
            outcome = "UNPROVEN"
    expected = contract.expected
    is_cut_short = job.is_v4 and outcome == "CANCELLED" and _is_cut_short(job, judgement.delta)
    is_launch_only = outcome == "UNPROVEN" and doubt_of(job) == "DETACHED"
    if exceeded := _exceeded_limit(job):
        expected = _with_limit(job, expected, judgement, exceeded, world.log_time)
    elif outcome == "EXPIRED":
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
        "attempt_history": history_of_outcome(job, entry),
        "created": _text(seen.created),
        "end": _text(seen.end),
        "marks": marks + ["CUT_SHORT"] * is_cut_short + ["LAUNCH_ONLY"] * is_launch_only,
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
    seen = job.evidence
    contract = job.contract
    late = 0 if seen.ended else lateness(world, job)
    judgement = judge_job(job)
    is_waiting = job.is_v5 and seen.ended and bool(job.command)
    if is_waiting and outcome_of(job, judgement.delta, job.flags) == "EXPIRED":
        late = lateness(world, job) or 1
    expected, judgement = late_judgement(job, judgement, late)
    due = "due" if job.is_over or is_overdue(world, job) else "pending"
    marks = job.marks
    limit = _exceeded_limit(job)
    if "OVERDUE" in marks:
        due = "due"
        limit = limits_of(job)[0]
    if limit is not None:
        expected = _with_limit(job, expected, judgement, limit, max(world.log_time, job.due))
    if _stays_overdue(job):
        marks.append("OVERDUE")
    history = history_of_delta(job)
    attempts = [f"#{row['number']}:{row['phase']}:{row.get('result', '')}" for row in history]
    missing = [f"{item}={verdict}" for item, verdict in judgement.delta.items()]
    stamp = [f"@{basis_of(job)}:{job.evidence_number}"] if contract.terms else []
    gains = job.description.gains
    signature = " ".join([due, seen.phase, *missing, *marks, *judgement.stages, *attempts, *stamp, *gains])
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
    if history or is_waiting:
        rest |= {"attempt_history": history, "end": _text(seen.end)}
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
