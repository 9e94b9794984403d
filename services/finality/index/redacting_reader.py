"""Reads the job index with redactions applied, for display. Services that judge jobs use the plain reader."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from finality.index.database import Database
from finality.index.job_query import Cursor, JobQuery
from finality.index.read_index import IndexReader, Row
from finality.index.rows import rows_by_key
from finality.index.search_text import searchable


class RedactingReader(IndexReader):
    """An index reader that hides the free text of redacted jobs. It shares another reader's connections and state.

    `redacted` returns the keys of the jobs to hide.
    """

    def __init__(self, reader: IndexReader, redacted: Callable[[], frozenset[str]]) -> None:
        self._reader = reader
        self.redacted = redacted

    def __getattr__(self, name: str) -> Any:
        return getattr(self._reader, name)

    def page(self, query: JobQuery, limit: int, after: Cursor | None = None) -> tuple[list[Row], Cursor | None]:
        """Return a full page of visible jobs.

        A short or empty page with a cursor would confirm a guess at hidden text.
        """
        rows, after = super().page(query, limit, after)
        rows = self._visible(rows, query)
        while after is not None and len(rows) < limit:
            more, after = super().page(query, limit - len(rows), after)
            rows += self._visible(more, query)
        return rows, after

    def every(self, query: JobQuery, most_s: float, each: int = 500) -> Iterator[list[Row]]:
        """Yield all jobs of a query in batches, except those that match only through redacted text."""
        for rows in super().every(query, most_s, each):
            if visible := self._visible(rows, query):
                yield visible

    def _countable(self, base: Database, query: JobQuery, ids: list[int]) -> list[int]:
        """Leave out the jobs that match only through their hidden text, because a total would confirm a guess too."""
        redacted = list(filter(None, rows_by_key(base, self.redacted()))) if query.phrase or query.labels else []
        hidden = {row.id for row in redacted} - {row.id for row in self._visible(redacted, query)}
        return [job for job in ids if job not in hidden]

    def _visible(self, rows: list[Row], query: JobQuery) -> list[Row]:
        """Remove the jobs that match only through their hidden text."""
        hidden = self.redacted() if query.phrase or query.labels else ()
        queries = query.alternatives()
        return [
            row for row in rows if not hidden or row.run.job not in hidden or any(_matches(row, one) for one in queries)
        ]


def _matches(row: Row, query: JobQuery) -> bool:
    run = row.run
    in_key = bool(query.text) and searchable(query.text) in searchable(run.job)
    labels = {f"{name}={value}" for name, value in run.all_labels.items()}
    is_chosen = query.ids is None or row.id in query.ids
    return is_chosen and (in_key or query.phrase in run.search_text) and labels.issuperset(query.labels)
