"""Applies `successions_of` to the indexed jobs that a transaction changes, and to the linked jobs that depend on them.

The result is that for all linked jobs together, in any order of arrival. Only the jobs between a checkpoint before the
change and the first unaffected run after it are read.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from finality.index.counting_rules import counts_as_release
from finality.index.database import Database
from finality.index.job_batch import Job, JobBatch
from finality.index.linked_jobs import add_links, delete_links, linked_jobs, named_jobs
from finality.index.packed_entries import unpack
from finality.index.run_merging import decode_run, encode_inherited
from finality.index.runs import StoredRun
from finality.index.successors import links_of_run, order_of, successions_of
from finality.index.timeline.adapter.executions import ContractOf
from finality.index.timeline.adapter.succession import Succession

_FIRST_REACH = 16  # This many jobs on each side of a change are read first.


class _Before(NamedTuple):
    """What placed a job among its linked jobs before the transaction."""

    links: tuple[str, ...]
    began_ns: int


class SuccessorLinks:
    """The links that one transaction changes. Call `note` for each stored entry, and `join` before the flush.

    `withdrawn` and `restored` then have the keys of the jobs whose outcomes have stopped or resumed counting.
    """

    def __init__(self, base: Database, batch: JobBatch, contract_of: ContractOf) -> None:
        self._base = base
        self._batch = batch
        self._contract_of = contract_of
        self._noted: dict[str, _Before | None] = {}  # None for a new job
        self._was_withdrawn: dict[str, bool] = {}
        self._judged: set[str] = set()
        self.withdrawn: list[str] = []
        self.restored: list[str] = []

    def note(self, key: str, before: StoredRun | None) -> None:
        """Record that a job changes, with its state before that."""
        if key not in self._noted:
            self._noted[key] = None if before is None else _Before(links_of_run(before), before.began)
            if before is not None and _is_withdrawn(before):
                self._was_withdrawn[key] = True

    def join(self) -> None:
        """Store the links of the changed jobs, and judge their runs again."""
        jobs = [job for key in self._noted if (job := self._batch.get(key))]
        linked = self._store_links(jobs)
        new = [job.run.job for job in jobs if self._noted[job.run.job] is None and job.run.job not in linked]
        linked.update(named_jobs(self._base, new))
        pending = [job.run for job in jobs if job.run.succession or job.run.job in linked]
        if not pending:
            return
        self._batch.flush()
        for run in sorted(pending, key=order_of):
            before = self._noted[run.job]
            times_ns = {run.began, before.began_ns if before else run.began}
            if run.job not in self._judged or len(times_ns) > 1:  # A job that has moved also changes its old place.
                reach = _FIRST_REACH
                while not self._judge_within(run, min(times_ns), max(times_ns), reach):
                    reach *= 4
        for key in self._judged:
            judged = self._find(key)
            if judged is not None and _is_withdrawn(judged) != self._was_withdrawn.get(key, False):
                (self.withdrawn if _is_withdrawn(judged) else self.restored).append(key)

    def _store_links(self, jobs: list[Job]) -> set[str]:
        """Write the links that have changed, and return the keys of the jobs that have any."""
        linked = set()
        for job in jobs:
            links = links_of_run(job.run)
            before = self._noted[job.run.job]
            if before and before.links and links != before.links:
                delete_links(self._base, job.id)
            if links:
                linked.add(job.run.job)
                add_links(self._base, job.id, links)
        return linked

    def _judge_within(self, changed: StoredRun, first_ns: int, last_ns: int, reach: int) -> bool:
        """Judge the jobs around a change that spans these times. Return False if `reach` is too short for that."""
        near = linked_jobs(self._base, changed, reach, self._find)
        jobs = [job for run in sorted(near.runs, key=order_of) if (job := self._batch.get(run.job))]
        if near.since_ns is not None:
            checkpoints = (at for at, job in enumerate(jobs) if job.run.began < first_ns and self._is_checkpoint(job))
            if (first := next(checkpoints, None)) is None:
                return False
            jobs = jobs[first:]
        known = {job.run.job: job.run.succession for job in jobs if job.run.succession}
        parts = self._successions(jobs, known) if len(jobs) > 1 or known else {}
        if near.until_ns is not None:
            unaffected = (at for at, job in enumerate(jobs) if job.run.began > last_ns and _is_unaffected(job, parts))
            if (end := next(unaffected, None)) is None:
                return False
            jobs = jobs[:end]
        for job in jobs:
            self._store(job, parts.get(job.run.job))
        return True

    def _is_checkpoint(self, job: Job) -> bool:
        is_current = job.run.job in self._judged or job.run.job not in self._noted
        return is_current and job.run.succession is not None and job.run.succession.is_checkpoint

    def _successions(self, jobs: Sequence[Job], known: Mapping[str, Succession]) -> dict[str, Succession]:
        own = [self._decoded(job, None) for job in jobs]
        is_release_1_3 = bool(counts_as_release(self._base))
        return successions_of(own, lambda run: self._contract_of(run.contract[1]), known, is_release_1_3)

    def _store(self, job: Job, part: Succession | None) -> None:
        key = job.run.job
        if key not in self._noted:
            self._was_withdrawn.setdefault(key, _is_withdrawn(job.run))
        if part != job.run.succession or (part and key in self._noted and key not in self._judged):
            self._batch.put(self._decoded(job, part), job.place, job.entry)
        self._judged.add(key)

    def _find(self, key: str) -> StoredRun | None:
        return job.run if (job := self._batch.get(key)) else None

    def _decoded(self, job: Job, part: Succession | None) -> StoredRun:
        return decode_run(unpack(self._base, job.entry.entry), encode_inherited(replace(job.run, succession=part)))


def _is_withdrawn(run: StoredRun) -> bool:
    return bool(run.counted_as and run.outcome)


def _is_unaffected(job: Job, parts: Mapping[str, Succession]) -> bool:
    """Whether a job starts a run just as it did before, so that neither it nor a later job can have changed."""
    before = job.run.succession
    after = parts.get(job.run.job)
    if before is None or after is None or not after.is_checkpoint:
        return False
    is_first = before.first_job == after.first_job == job.run.job
    return is_first and (before.previous_run, before.pause_ns) == (after.previous_run, after.pause_ns)
