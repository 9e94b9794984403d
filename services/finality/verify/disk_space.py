"""Lets the refold keep its finished jobs on disk, so that its memory does not grow with their number.

The refold sees only a mapping and a sort function. Both hold bytes that they never interpret.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice

from finality.core.jobs.compressed_merge_sort import MANY, SortedRuns
from finality.core.jobs.finished_jobs import FinishedJobs
from finality.core.jobs.storage import Storage
from finality.verify.refold.finished_jobs import JobRow, Space


def space_in(storage: Storage) -> Space:
    """Return a space that uses only the scratch mappings of a storage."""

    def new_mapping() -> FinishedJobs:
        own = Storage()
        own.pages = storage.scratch()
        own.buckets = storage.scratch()
        return FinishedJobs(own)

    def sort(rows: Iterable[JobRow]) -> Iterator[JobRow]:
        runs = SortedRuns(list[JobRow], storage.scratch())
        rest = iter(rows)
        while part := list(islice(rest, MANY)):
            runs.add(part)
        return runs.drained()

    return Space(new_mapping, sort)
