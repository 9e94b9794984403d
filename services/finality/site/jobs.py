"""Reads the latest state of jobs from the certified log, for callers that have no job index.

If retention has deleted the log's first records, the reconciler's saved state stands in for them. It has all open jobs,
and the finished ones within its memory period.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import msgspec

from finality.core.jobs.describing.entry_fields import described_fields
from finality.core.jobs.outcome import judge
from finality.core.jobs.serialize_job import text as time_text
from finality.core.jobs.state import State
from finality.core.log.read_entries import CertifiedEntry, LogStart
from finality.core.results.checkpoint import Checkpoint
from finality.core.results.job_filter import FoundJob
from finality.core.results.latest_entry import LatestEntry, latest_entry_of
from finality.core.results.rows_from_state import attempts_in_state, entries_of_state
from finality.kafka.read_backwards import blocks_before
from finality.site.log_reader import LogReader, PartitionScan, open_log, saved_state, start_at
from finality.site.open_site import OpenSite


class Coverage(NamedTuple):
    """How one partition was read.

    `true_to` is the index up to which the job index was used, or 0. `end` is the last index of the certified log. Jobs
    that had finished and left the state before the index `since` are missing; 0 means that none are.
    """

    partition: int
    true_to: int
    end: int
    since: int = 0


class LatestEntries(NamedTuple):
    """The latest entry of every job, with its partition. `resume` says where to continue each partition's log."""

    jobs: dict[str, tuple[int, LatestEntry]]
    coverage: list[Coverage]
    resume: dict[int, LogStart]

    @property
    def notes(self) -> list[str]:
        """A message for the user if the listing is incomplete."""
        cut = [row for row in self.coverage if row.since]
        return [
            f"the certified log has lost its first records, so jobs that finished long before index {row.since} of "
            f"partition {row.partition} are not listed"
            for row in cut[:1]
        ]


def certified_entries(site: OpenSite, partition: int, mark: Checkpoint | None = None) -> Iterator[CertifiedEntry]:
    """Yield a partition's certified entries in index order, starting at the checkpoint `mark` if one is given."""
    yield from PartitionScan(site, partition, start_at(mark)).entries()


def entries_left(site: OpenSite, partition: int) -> Iterator[CertifiedEntry]:
    """Yield every certified entry that a partition retains. They are in index order only if none has been deleted."""
    saved = saved_state(site, partition)
    if saved is None:
        yield from certified_entries(site, partition)
        return
    block = saved.block
    yield from certified_entries(site, partition, Checkpoint("", block.offset, block.before))
    for entries in blocks_before(site.kafka, site.names.topic("log"), partition, block.offset, block.before):
        yield from entries


def latest_entries(site: OpenSite, is_wanted: Callable[[str], bool] = lambda key: True) -> LatestEntries:
    """The latest certified entry of every job whose key is wanted."""
    found = LatestEntries({}, [], {})
    for partition in range(site.genesis.partitions):
        start = None
        if (saved := saved_state(site, partition)) is not None:
            start = LogStart(saved.block.before, saved.block.offset)
            remembered = entries_of_state(saved.state, saved.marker.index)
            found.jobs.update((job, (partition, entry)) for job, entry in remembered if is_wanted(job))
        scan = PartitionScan(site, partition, start)
        for job, entry in map(latest_entry_of, scan.entries()):
            if entry is not None and is_wanted(job):
                found.jobs[job] = (partition, entry)
        found.resume[partition] = scan.position
        found.coverage.append(Coverage(partition, 0, scan.position.tip.index, start.tip.index + 1 if start else 0))
    return found


def details_of(state: State, key: str) -> dict[str, Any]:
    """Return the fields that a saved state has for a job beyond its `LatestEntry`, named as in a certified entry."""
    job = state.jobs.get(key) or state.revive(key)
    assert job is not None
    contract = job.contract
    details = {
        **described_fields(job),
        "contract": [contract.name, contract.version],
        "expected": contract.expected,
        "actual": judge(job, contract)[0],
        "attempts": job.attempts or None,
        "created": time_text(job.created),
        "start": time_text(job.start),
        "reason": job.reason,
    }
    if attempts := attempts_in_state(state, job):
        details["attempt_history"] = list(map(msgspec.to_builtins, attempts))
    return details


def saved_job(site: OpenSite, key: str, order: list[int]) -> dict[str, Any] | None:
    """The state of a job whose entries have expired, in the form of an entry. None if no saved state has the job."""
    for partition in order:
        saved = saved_state(site, partition)
        if saved is None or (key not in saved.state.jobs and key not in saved.state.tombstones):
            continue
        for job, word in entries_of_state(saved.state, saved.marker.index):
            if job == key:
                said = {"phase": word.phase, "outcome": word.outcome, "delta": word.delta, "marks": list(word.marks)}
                return {"job": key, **said, **details_of(saved.state, key)}
    return None


class JobFeed:
    """Follows the certified log from the end of a listing, and returns the changes of jobs."""

    def __init__(self, site: OpenSite, listed: LatestEntries) -> None:
        views, self.reader = open_log(site, listed.resume)
        self._log = LogReader(views, self.reader)

    def poll(self, timeout_s: float) -> list[FoundJob]:
        """Return the new job entries, in order within each partition.

        Raises `DependencyError` while the brokers are unreachable. The next call resumes at the same position.
        """
        found = []
        for record, entries, _ in self._log.poll(1_000, timeout_s):
            for attested in entries:
                job, word = latest_entry_of(attested)
                if word is not None:
                    found.append(FoundJob(job, record.partition, word))
        return found

    def close(self) -> None:
        """Close the connection."""
        self._log.close()
