"""Turns the filters of a job list into a query of the job index, for pages, their totals and exports alike.

Some filters need more than the index stores. For those, this module reads the few jobs that can match, and names the
matches in the query.
"""

from __future__ import annotations

from collections.abc import Generator, Iterator
from contextlib import closing
from itertools import islice
from typing import NamedTuple, cast

from finality.api.backend.server_backend import ServedBackend
from finality.api.documents import Job
from finality.api.http.job_responses import job_of, job_with_excuse
from finality.api.http.limits import CAUSES_RUNS, CAUSES_S, SEARCHED_DETAILS, TOTAL, TOTAL_S
from finality.api.http.series_responses import shown_job
from finality.api.operations.series import recent_overview
from finality.core.errors import Retry
from finality.features.causes.selection import Condition
from finality.index.job_query import JobQuery
from finality.index.read_index import Row
from finality.index.search_text import searchable


class JobFilters(NamedTuple):
    """The filters of a request. With `searches_details`, the text of `query` may also be part of `Job.details`."""

    query: JobQuery
    cause: Condition | None = None
    searches_details: bool = False
    is_provisional: bool = False


class JobSearch:
    """The jobs that match one request's filters. `query` selects them from the index."""

    def __init__(self, backend: ServedBackend, filters: JobFilters) -> None:
        self._index = backend.runs.index
        self._registry = backend.notes.series
        self._overview = recent_overview(backend, True) if filters.is_provisional else None
        self._is_complete = True
        query = filters.query
        if query.counted is None:  # An objective still counts the runs of a deleted series.
            query = without_deleted(backend, query)
        if self._overview is not None and query.state in ("succeeded", "running"):
            query = query._replace(succeeded=frozenset(row.id for row in self._overview.provisional_successes(query)))
        if filters.cause is not None:
            rows_with_cause = (row for row in self._problems(query, CAUSES_RUNS) if filters.cause.counts(row.run))
            query = query._replace(ids=frozenset(row.id for row in rows_with_cause))
        if filters.searches_details and query.phrase:
            problems = self._problems(query, SEARCHED_DETAILS)
            found = (row.id for row in problems if query.phrase in searchable(job_of(row).details))
            query = query._replace(text_ids=frozenset(found))
        self.query = query

    def document(self, row: Row) -> Job:
        """Return a job as lists and exports show it."""
        return job_with_excuse(row, self._registry) if self._overview is None else shown_job(row, self._overview)

    def total(self) -> tuple[int, bool] | None:
        """Return the number of matches and whether it is exact, or None if counting them takes too long."""
        try:
            total, is_exact = self._index.total(self.query, TOTAL, TOTAL_S)
        except Retry:
            return None
        return total, is_exact and self._is_complete

    def _problems(self, query: JobQuery, limit: int) -> Iterator[Row]:
        """Yield the newest missed or overdue jobs that match the filters other than the text."""
        query = query._replace(text="", phrase="", text_labels=(), unmet=True, order="time")
        with closing(cast("Generator[list[Row]]", self._index.every(query, CAUSES_S))) as parts:
            rows = (row for part in parts for row in part)
            yield from islice(rows, limit)
            self._is_complete &= next(rows, None) is None


def without_deleted(backend: ServedBackend, query: JobQuery) -> JobQuery:
    """Return a query that also leaves out the runs of deleted series."""
    return query._replace(hidden=backend.notes.deleted_series(backend.runs.index, query.tenants))
