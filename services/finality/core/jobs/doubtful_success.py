"""Makes a reported success INCONCLUSIVE if its source says that it proves nothing. This applies from fold version 7.

Ingest keeps no state, so it cannot know whether a Spark application ran a query. It reports the two conditions below,
and the fold combines them. docs/internals/FOLD-VERSIONS.md has the rules.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from finality.core.contracts.schedule_fields import NO_ACTION_METRIC
from finality.core.event import DETACHED, HAS_PROOF, NEEDS_PROOF, NO_QUERY, Event

if TYPE_CHECKING:
    from finality.core.jobs.job import Job


def with_doubt(job: Job, event: Event, is_of_rerun: bool) -> Event:
    """Return the event that the job merges in place of `event`.

    A success in doubt gets the revision below its own, so that the proof can restore the reported ending.
    """
    is_success = event.phase == "SUCCEEDED"
    if is_success and event.reason == DETACHED:
        return _inconclusive(event)
    if is_of_rerun:  # The proof of a rerun reaches only the rerun's own job.
        return event
    if event.conditions.get(HAS_PROOF):
        return _restored(job, event) if is_inconclusive(job, NO_QUERY) and job.order[0] == 1 else event
    has_proof = job.extra is not None and HAS_PROOF in job.extra.conditions
    if is_success and event.conditions.get(NEEDS_PROOF) and not has_proof and int(event.revision or 0) > 0:
        return replace(_inconclusive(event), reason=NO_QUERY, revision=str(int(event.revision) - 1))
    return event


def is_inconclusive(job: Job, reason: str) -> bool:
    """Return whether these rules apply to the job, and it is INCONCLUSIVE for this reason."""
    return job.reason == reason and job.phase == "INCONCLUSIVE" and job.is_v7


def _inconclusive(event: Event) -> Event:
    return replace(event, phase="INCONCLUSIVE", metrics={**event.metrics, NO_ACTION_METRIC: "1"})


def _restored(job: Job, proof: Event) -> Event:
    _, epoch, revision = job.order
    return replace(
        proof,
        end=str(job.end) if job.end >= 0 else "",
        phase="SUCCEEDED",
        reason="",
        revision=str(revision + 1),
        revision_epoch=str(epoch),
        word=job.word,
    )
