"""Holds a miss back until the log shows that no other job has retried or continued it under a new ID."""

from __future__ import annotations

from collections import OrderedDict
from typing import NamedTuple

from finality.core.event import CONTINUES
from finality.core.log.read_entries import CertifiedEntry
from finality.index.linked_jobs import named_jobs
from finality.index.read_index import IndexReader
from finality.index.run_merging import decode_run
from finality.index.runs import StoredRun
from finality.index.successors import links_of_run

_MAX_LINKS = 200_000  # A link is needed only until the miss that it names has settled.
_LABEL = f'"{CONTINUES}"'.encode()


class FoundMiss(NamedTuple):
    """A certified miss. A successor that prevents its alert was certified after `settling_since_ns`."""

    partition: int
    certified: CertifiedEntry
    run: StoredRun
    settling_since_ns: int


def is_linked_in(jobs: IndexReader, job: str) -> bool:
    """Whether the entries that the job index has so far link a job to another."""
    row = jobs.job(job)
    return bool((row is not None and links_of_run(row.run)) or jobs.ask(named_jobs, [job]))


class LinkedRuns:
    """Releases the misses of unlinked jobs. Only the job index can say which of several linked jobs form a run."""

    def __init__(self) -> None:
        self._linked = OrderedDict[str, None]()
        self._held: dict[str, FoundMiss] = {}  # the latest miss of each job

    def note(self, certified: CertifiedEntry) -> None:
        """Remember the job of an entry and those that it names, because their other entries do not show the link."""
        if _LABEL not in certified.entry:
            return
        run = decode_run(certified.entry)
        links = links_of_run(run)
        self._linked.update(dict.fromkeys((run.job, *links) if links else ()))
        while len(self._linked) > _MAX_LINKS:
            self._linked.popitem(last=False)

    def hold(self, miss: FoundMiss) -> None:
        """Keep a miss until `release` can decide about it."""
        known = self._held.get(miss.run.job)
        if not links_of_run(miss.run) and (known is None or known.certified.number < miss.certified.number):
            self._held[miss.run.job] = miss

    def release(self, read_since_ns: int) -> list[FoundMiss]:
        """Return the unlinked misses, oldest first, once `note` has had every entry after this time."""
        unlinked = [miss for job, miss in self._held.items() if job not in self._linked]
        self._held = {miss.run.job: miss for miss in unlinked if miss.settling_since_ns <= read_since_ns}
        ready = [miss for miss in unlinked if miss.settling_since_ns > read_since_ns]
        return sorted(ready, key=lambda miss: miss.run.time_ns)
