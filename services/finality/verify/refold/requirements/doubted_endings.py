"""Rewrites the events of a success that proves nothing, for jobs that were first seen under fold version 7."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from finality.verify.refold.job_state import Job

_PROOF = "finality.has_proof"


def doubt_of(job: Job) -> str:
    """Return the reason of a job that is INCONCLUSIVE under version 7, or ""."""
    return job.evidence.reason if job.is_v7 and job.evidence.phase == "INCONCLUSIVE" else ""


def as_merged(job: Job, event: dict[str, Any]) -> dict[str, Any]:
    """Return the event that takes the place of a reported one."""
    seen = job.evidence
    stated = event["conditions"]
    doubted = {"phase": "INCONCLUSIVE", "metrics": event["metrics"] | {"finality.no_action": "1"}}
    if (event["phase"], event["reason"]) == ("SUCCEEDED", "DETACHED"):
        return event | doubted
    if event["repairs"]:
        return event
    if stated.get(_PROOF):
        if doubt_of(job) != "NO_QUERY" or seen.order[0] != 1:
            return event
        ending = {"phase": "SUCCEEDED", "reason": "", "word": seen.word}
        place = {"revision_epoch": str(seen.order[1]), "revision": str(seen.order[2] + 1)}
        return event | ending | place | {"end": "" if seen.end is None or seen.end < 0 else str(seen.end)}
    revision = int(event["revision"] or 0)
    if event["phase"] != "SUCCEEDED" or not stated.get("finality.needs_proof") or revision < 1:
        return event
    if _PROOF in seen.conditions:
        return event
    return event | doubted | {"reason": "NO_QUERY", "revision": str(revision - 1)}
