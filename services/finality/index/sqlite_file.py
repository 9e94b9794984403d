"""The index as a SQLite file. `tables.py` opens it."""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from finality.core.errors import Retry
from finality.index import sqlite_search
from finality.index.database import Candidates, Rows, Texts
from finality.index.sqlite_inserts import combine_inserts
from finality.runtime.telemetry.health import made_progress

__all__ = ["SqliteFile"]

_STEPS = 100_000  # SQLite's virtual machine takes this many steps between two checks of the time.


class SqliteFile(sqlite3.Connection):
    """The SQLite implementation of `Database`."""

    hidden: Collection[str] = ()

    def executemany(self, sql: str, rows: Iterable[Any], /) -> sqlite3.Cursor:
        """Run a statement without a result for each row of values."""
        made_progress()
        cursor = self.cursor()
        for statement, values in combine_inserts(sql, list(rows)):
            cursor.executemany(statement, values)
        return cursor

    def execute_each(self, sql: str, rows: Iterable[Sequence[Any]]) -> Iterator[Rows]:
        """Run a query once for each row of values."""
        made_progress()
        return (self.execute(sql, values) for values in rows)

    @contextmanager
    def reading(self, limit_s: float) -> Iterator[None]:
        """Open a transaction that reads one snapshot of the index. Raises `Retry` after `limit_s`."""
        deadline = time.monotonic() + limit_s
        try:
            self.set_progress_handler(lambda: time.monotonic() > deadline, _STEPS)
            self.execute("begin")
            yield
        except sqlite3.OperationalError as error:
            raise Retry(
                f"the job index did not respond within {limit_s:g} s ({error}); narrow the query, or retry"
            ) from None
        finally:
            self.set_progress_handler(None, 0)
            self.rollback()

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Open a transaction that excludes all other writers."""
        self.execute("begin immediate")
        with self:
            yield

    def index_texts(self, jobs: Sequence[tuple[int, Texts | None, Texts | None]]) -> None:
        """Update the full-text tables for jobs whose searchable texts have changed."""
        sqlite_search.index_texts(self, jobs)

    def with_tags(self, tags: Sequence[str]) -> Candidates:
        """Return the SQL that selects the jobs with all of these label or parent tags."""
        return sqlite_search.with_tags(tags)

    def with_text(self, texts: Sequence[str]) -> Candidates:
        """Return the SQL that selects a superset of the jobs that contain one of these lowercase texts."""
        return sqlite_search.with_text(self, texts)
