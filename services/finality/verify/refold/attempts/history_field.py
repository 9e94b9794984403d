"""Writes the field `attempt_history` of deltas, outcomes and amendments (section 34 of the specification)."""

from __future__ import annotations

from typing import Any

from finality.verify.refold.attempts.run import Attempt, Ruling
from finality.verify.refold.attempts.times import text_of
from finality.verify.refold.job_state import BEYOND_LIMIT, Job
from finality.verify.refold.parse_events import ENDED
from finality.verify.refold.requirements.quantities import short_time

_UNMET_ITEMS = 3


def unmet_texts(actual: dict[str, str], delta: dict[str, str]) -> dict[str, str]:
    """Return the actual texts of the few items that best explain a miss."""
    items = [item for item, verdict in delta.items() if verdict == "UNMET"] or list(delta)
    items.sort(key=lambda item: (item != "phase", item))
    return {item: actual[item] for item in items[:_UNMET_ITEMS]}


def history_of_delta(job: Job) -> list[dict[str, Any]]:
    """Return the list for a delta, or [] if the delta has none."""
    if job.run is None:
        return []
    ruling = job.run.ruling
    has_waited = job.run.waited and not job.due and not job.evidence.ended
    if not (has_waited or _has_several(job, ruling)):
        return []
    deciding = ruling.shown if job.is_over else _overrun_attempt(job, ruling)
    return _without_clock(job, [_known(_members(job, attempt, attempt is deciding)) for attempt in ruling.listed])


def history_of_outcome(job: Job, entry: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the list for an outcome or amendment with these other fields, or [] if it has none."""
    if job.run is None or not _has_several(job, job.run.ruling):
        return []
    rows = []
    for attempt in job.run.ruling.listed:
        members = _members(job, attempt, attempt is job.run.ruling.shown)
        if members["decides"]:
            members["result"] = entry["outcome"]
            is_explained = attempt.result != "CANCELLED" or attempt.unmet
            members["unmet"] = unmet_texts(entry["actual"], entry["delta"]) if is_explained else {}
        rows.append(_known(members))
    return _without_clock(job, rows)


def _without_clock(job: Job, rows: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """From version 7, a last attempt that has expired without an ending shows its limits instead of the time used."""
    if not job.is_v7 or not rows or rows[-1]["phase"] in ENDED or rows[-1].get("result") != "EXPIRED":
        return rows
    contract = job.contract
    for name, limit in (("deadline", contract.deadline), ("latency", contract.latency), ("runTime", contract.run_time)):
        if limit and name in rows[-1].get("unmet", ()):
            rows[-1]["unmet"] = {**rows[-1]["unmet"], name: "> " + short_time(limit)}
    return rows


def _has_several(job: Job, ruling: Ruling) -> bool:
    return len(ruling.listed) > 1 or job.evidence.attempts > 1


def _overrun_attempt(job: Job, ruling: Ruling) -> Attempt | None:
    overrun = ruling.overrun
    if overrun is None or BEYOND_LIMIT not in job.flags or job.due != max(1, overrun.exceeded_at):
        return None
    return ruling.held if overrun.name == "phase" or overrun.since != ruling.listed[-1].running else None


def _members(job: Job, attempt: Attempt, decides: bool) -> dict[str, Any]:
    is_satisfied = attempt.result == "SATISFIED"
    unmet = attempt.unmet
    limit = attempt.exceeded
    if limit is not None and limit.name != "finishBy" and limit.used_until is not None:
        unmet = {limit.name: short_time(limit.used_until - limit.since)}
    return {
        "number": attempt.number,
        "phase": attempt.phase,
        "start": text_of(attempt.start),
        "end": text_of(attempt.end),
        "missed": text_of(attempt.missed),
        "decides": decides,
        "result": "UNPROVEN" if is_satisfied and job.contract.terms else attempt.result,
        "unmet": unmet,
        "message": "" if is_satisfied else attempt.message,
        "rerun": next((row[3] for row in reversed(job.requests) if 0 < row[5] == attempt.number), ""),
    }


def _known(members: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in members.items() if value or name == "number"}
