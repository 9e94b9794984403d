"""The refold's evaluation of a job's evidence against its contract, and the outcome that follows."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from finality.core.cel import Facts
from finality.verify.refold.attempts.times import earliest
from finality.verify.refold.job_state import CASCADED, EXPIRED, LEASE_LOST, OWN_LIMITS, Job
from finality.verify.refold.merge_events import Evidence
from finality.verify.refold.requirements.contracts import Contract
from finality.verify.refold.requirements.doubted_endings import doubt_of
from finality.verify.refold.requirements.quantities import Bound, short_number, short_time
from finality.verify.refold.requirements.schedules import FINISH, finish_at, finish_found

_PREDICATE = {
    "true": ("true", ""),
    "false": ("false", "UNMET"),
    "MISSING": ("MISSING", "UNKNOWN"),
    "CONFLICT": ("CONFLICT", "UNKNOWN"),
    "ERROR": ("ERROR", "ERROR"),
}


@dataclass(slots=True)
class Judgement:
    """The result of an evaluation: each item's `actual` value, the verdicts of unmet items, and the reached stages."""

    actual: dict[str, str]
    delta: dict[str, str]
    stages: list[str]


def judge(
    contract: Contract,
    seen: Evidence,
    labels: dict[str, str],
    name: str,
    fenced: bool,
    findings: dict[str, dict[str, str]] | None = None,
    is_v4: bool = False,
) -> Judgement:
    """Evaluate every requirement of the contract against a job's evidence.

    `findings` has the validator's results for cross-run requirements.
    """
    stages = seen.reached(contract.stages) if contract.stages else []
    created = seen.created
    if is_v4 and (
        created is not None or (contract.latency and _length(contract.latency, seen.earliest, seen.end)[1] == "UNMET")
    ):
        created = seen.earliest
    if seen.repeat_time not in (None, seen.earliest):
        created = seen.repeat_time
    pairs: dict[str, tuple[str, str]] = {"phase": _phase(contract, seen)}
    if contract.run_time is not None:
        pairs["runTime"] = _length(contract.run_time, seen.start, seen.end)
    if contract.latency is not None:
        pairs["latency"] = _length(contract.latency, created, seen.end)
    if contract.retries is not None:
        retries = seen.judged_attempts - 1
        met = retries <= contract.retries
        pairs["retries"] = (str(retries), "" if met else "UNMET") if retries >= 0 else ("MISSING", "UNKNOWN")
    if "finishBy" in contract.expected:
        pairs["finishBy"] = finish_found(finish_of(seen), seen.end)
    if contract.stages:
        pairs["stage"] = (stages[-1] if stages else "NONE", "" if len(stages) == len(contract.stages) else "UNMET")
    for metric, bounds in contract.bounds.items():
        pairs["metrics." + metric] = _metric(bounds, seen.metrics.get(metric))
    if contract.predicates:
        facts = _facts(seen, created, labels, name, fenced)
        for title, predicate in contract.predicates.items():
            pairs["predicates." + title] = _PREDICATE[predicate.judge(facts)]
    for item in contract.terms:
        found = (findings or {}).get(item, {"actual": "MISSING", "verdict": "UNKNOWN"})
        pairs[item] = (found["actual"], found["verdict"] if found["verdict"] in ("UNMET", "UNKNOWN") else "")
    actual = {}
    delta = {}
    for item in sorted(pairs):
        actual[item], verdict = pairs[item]
        if verdict:
            delta[item] = verdict
    return Judgement(actual, delta, stages)


def judge_job(job: Job) -> Judgement:
    """Evaluate a job against its own contract."""
    labels = job.labels
    name = job.name
    if job.is_v4 and job.contract.needs_labels:
        shown = job.description.fields()
        values = shown.get("labels", {}) | job.label_values
        labels = {key: text for key, text in values.items() if text is not None}
        name = shown.get("name", "")
    found = judge(job.contract, job.evidence, labels, name, LEASE_LOST in job.flags, job.findings, job.is_v4)
    if _owes_nothing(job):
        found.delta.clear()
    return found


def _owes_nothing(job: Job) -> bool:
    """Whether the job is an accepted skip, to which no other requirement applies."""
    return job.is_v7 and _phase(job.contract, job.evidence) == ("SKIPPED", "")


def finish_of(seen: Evidence) -> int | None:
    """Return the job's `finishBy` deadline in ns UTC, 0 if none applies, or None if it is unknown."""
    row = seen.metrics.get(FINISH)
    return None if row is None or row[2] else finish_at(row[1])


def late_judgement(job: Job, found: Judgement, late: int) -> tuple[dict[str, str], Judgement]:
    """Return the expected values and the judgement, with the deadline added if the job is `late` (ns of log time)."""
    contract = job.contract
    seen = job.evidence
    limit = job.contract.deadline
    if limit is None or not late:
        return contract.expected, found
    took = limit + late
    if seen.ended and seen.end is not None and job.begun is not None:
        took = seen.end - job.begun
        if job.is_v7 and took <= limit and _lacks_origin(job):
            took = _since_first_sign(job) or 0
    actual = {**found.actual, "deadline": short_time(took)}
    delta = dict(sorted({**found.delta, "deadline": "UNMET"}.items()))
    return {**contract.expected, "deadline": "<= " + short_time(limit)}, Judgement(actual, delta, found.stages)


def outcome_of(job: Job, delta: dict[str, str], flags: set[int]) -> str:
    """The outcome of a job with these verdicts and flags."""
    seen = job.evidence
    contract = job.contract
    contradictory = contract.strict and bool(seen.rivals)
    if not seen.ended:
        if CASCADED in flags:
            return "CANCELLED"
        return "EXPIRED" if EXPIRED in flags and not contradictory else "UNPROVEN"
    if contradictory:
        return "UNPROVEN"
    if _owes_nothing(job):
        return "SATISFIED"
    limit = contract.deadline
    took = None if seen.end is None or job.begun is None else seen.end - job.begun
    finish = finish_of(seen) if "finishBy" in contract.expected else None
    has_finished = bool(finish) and finish_found(finish, seen.end)[1] == ""
    if job.is_v4:
        is_bound = _lacks_origin(job)
        if is_bound and job.is_v7:
            is_bound = False
            took = _since_first_sign(job)
        has_finished |= finish == 0 and OWN_LIMITS in job.flags
        is_excused = has_finished or bool(limit and took is not None and took <= limit and not is_bound)
        has_fired = EXPIRED in flags and job.timers["deadline"] and (limit or "finishBy" in contract.expected)
        if (has_fired and not is_excused) or (job.is_late_at(seen.end) and seen.reason != "NEVER_BEGAN"):
            return "EXPIRED"
    elif EXPIRED in flags and not has_finished and (limit is None or took is None or took > limit):
        return "EXPIRED"
    elif job.was_closed and limit and (took is None or took > limit):
        return "UNPROVEN" if took is None else "EXPIRED"
    if seen.phase == "CANCELLED" and seen.phase not in contract.targets and "phase" in delta:
        return "CANCELLED" if delta["phase"] == "UNMET" else "UNPROVEN"
    if not delta:
        return "SATISFIED"
    is_detached = doubt_of(job) == "DETACHED"
    known = [verdict for item, verdict in delta.items() if item != "phase" or not is_detached]
    return "VIOLATED" if "UNMET" in known else "UNPROVEN"


def _lacks_origin(job: Job) -> bool:
    return job.evidence.created is None and job.evidence.slot is None and job.restart is None


def _since_first_sign(job: Job) -> int | None:
    """Return the time from the earlier of the job's earliest and stored time to its end."""
    first = earliest(job.begun, job.stored or None)
    return None if first is None or job.evidence.end is None else job.evidence.end - first


def _phase(contract: Contract, seen: Evidence) -> tuple[str, str]:
    if seen.conflict:
        return ("CONFLICT", "UNKNOWN")
    if not seen.phase:
        return ("MISSING", "UNKNOWN")
    return (seen.phase, "" if seen.phase in contract.targets else "UNMET")


def _length(limit: int, begin: int | None, end: int | None) -> tuple[str, str]:
    if begin is None or end is None:
        return ("MISSING", "UNKNOWN")
    length = end - begin
    if length < 0:
        return (short_time(length), "UNKNOWN")
    return (short_time(length), "" if length <= limit else "UNMET")


def _metric(bounds: list[Bound], known: tuple[Any, str, bool] | None) -> tuple[str, str]:
    if known is None:
        return ("MISSING", "UNKNOWN")
    _, text, contested = known
    if contested:
        return ("CONFLICT", "UNKNOWN")
    if text == "NaN":
        return ("UNREADABLE", "UNKNOWN")
    shown = f"{short_number(text)} {max(bound.base for bound in bounds)}".rstrip()
    return (shown, "" if all(bound.holds(text) for bound in bounds) else "UNMET")


def _facts(seen: Evidence, created: int | None, labels: dict[str, str], name: str, fenced: bool) -> Facts:
    numbers = {"parts": float(len(seen.parts))}
    if attempts := seen.judged_attempts:
        numbers |= {"attempts": float(attempts), "retries": float(attempts - 1)}
    for title, begin in (("run_time_ms", seen.start), ("latency_ms", created)):
        if begin is not None and seen.end is not None and seen.end >= begin:
            numbers[title] = (seen.end - begin) / 1_000_000
    contested = frozenset([name for name, row in seen.metrics.items() if row[2] or row[1] == "NaN"])
    metrics = {name: float(row[1]) for name, row in seen.metrics.items() if name not in contested}
    texts = {"name": name, "phase": seen.phase, "reason": seen.reason, "word": seen.word}
    return Facts(texts, numbers, fenced, labels, metrics, seen.conflict, contested)
