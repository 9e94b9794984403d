"""Handles reports that retention has deleted in the refold, following section 35 of the specification."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from finality.verify.refold.attempts.reports import is_of_rerun
from finality.verify.refold.attempts.times import is_before, latest
from finality.verify.refold.job_state import INCOMPLETE, Job
from finality.verify.refold.parse_events import ENDED, time_of

Ending = tuple[str, int | None]


class LostReports:
    """The last loss, which is the state item `x`."""

    def __init__(self, row: list[Any] | None = None) -> None:
        self._exists = row is not None
        self._index = row[0] if row else 0
        self._until = int(row[1]) if row else 0

    def row(self) -> list[Any]:
        """Serialize the loss for the state item, or return [] if there has been none."""
        return [self._index, str(self._until)] if self._exists else []

    def begin(self, scope: str, open_jobs: Iterable[Job], log_time: int) -> None:
        """Apply a `gap` command that has a scope."""
        self._exists = True
        self._until = 0
        for job in open_jobs:
            tenant, source = job.key.split("/")[:2]
            is_new = is_before(log_time + 300 * 10**9, job.evidence.earliest)
            if scope in ("*", f"{tenant}/", f"{tenant}/{source}") and not is_new:
                job.flags.add(INCOMPLETE)

    def tick(self, at: int) -> None:
        """Give the loss its time, if this is the first tick after it."""
        if self._exists:
            self._until = self._until or max(1, at)

    def follows(self, job: Job) -> bool:
        """Whether input was lost after a finished job had got its outcome."""
        return 0 < job.final <= self._index

    def affects(self, job: Job) -> bool:
        """Whether the job is incomplete."""
        return INCOMPLETE in job.flags and not (self._until and job.evidence.ended and self._is_independent(job))

    def _is_independent(self, job: Job) -> bool:
        seen = job.evidence
        contract = job.contract
        items = {item.partition(".")[0] for item in contract.expected}
        if items == {"phase"} and not contract.deadline:
            return is_before(self._until, seen.end)
        if items & {"finishBy", "latency", "predicates", "retries"} or not is_before(self._until, seen.start):
            return False
        if contract.deadline and not is_of_rerun(seen.order):
            return is_before(self._until + contract.deadline + contract.settle, job.begun)
        return True


def known_endings(job: Job) -> list[Ending]:
    """Return the job's own phase and end, and then those of its ended attempts."""
    listed = job.run.ruling.listed if job.run is not None else []
    return [(job.evidence.phase, job.evidence.end)] + [(one.phase, one.end) for one in listed if one.ended]


def continues(job: Job, event: dict[str, Any], before: list[Ending]) -> bool:
    """Whether an event, which has been merged, continues a job that had these endings."""
    if event["phase"] in ENDED:
        end = time_of(event["end"] or event["at"])
        return (event["phase"], end) not in before and not is_before(end, before[0][1])
    if not event["phase"] or not event["at"]:
        return False
    if job.run is not None and any(not one.ended for one in job.run.ruling.listed[-1:]):
        return False
    last_end = latest(*[end for _, end in before])
    return last_end is None or last_end < int(event["at"])
