"""Reads what the reports need from the job index. Every query is limited in rows and in time."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager
from typing import cast

from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader, Row
from finality.index.runs import StoredRun

_AT_ONCE = 2_000


@contextmanager
def entries_of(jobs: IndexReader, query: JobQuery, most_s: float) -> Iterator[Iterator[StoredRun]]:
    """The latest entries of a query's jobs, newest first. Reading them for longer than `most_s` raises `Retry`."""
    parts = cast("Generator[list[Row]]", jobs.every(query._replace(order="time"), most_s, _AT_ONCE))
    with closing(parts):  # This returns the connection to its pool, also if the reading ends early.
        yield (row.run for part in parts for row in part)
