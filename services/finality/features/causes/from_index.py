"""Reads what the reports need from the job index. Every query is limited in rows and in time."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager
from typing import cast

from finality.features.causes.documents import CauseReport
from finality.features.causes.report import report_of
from finality.features.causes.run_timestamps import THRESHOLD
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader, Row
from finality.index.runs import StoredRun

__all__ = ["entries_of", "indexed_report"]

_AT_ONCE = 2_000


@contextmanager
def entries_of(jobs: IndexReader, query: JobQuery, most_s: float) -> Iterator[Iterator[StoredRun]]:
    """The latest entries of a query's jobs, newest first. Reading them for longer than `most_s` raises `Retry`."""
    parts = cast("Generator[list[Row], None, None]", jobs.every(query._replace(order="time"), most_s, _AT_ONCE))
    with closing(parts):  # This returns the connection to its pool, also if the reading ends early.
        yield (row.run for part in parts for row in part)


def indexed_report(
    jobs: IndexReader, query: JobQuery, most: int, most_s: float, threshold: int = THRESHOLD, by: str | None = None
) -> CauseReport:
    """Build the cause report for the newest `most` runs that match a query."""
    with entries_of(jobs, query, most_s) as entries:
        return report_of(entries, most, threshold, by)
