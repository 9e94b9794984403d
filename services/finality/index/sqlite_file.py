"""The index as a SQLite file. `tables.py` opens it.

The rows of an insert are combined into a few large statements. The driver releases the interpreter lock several times
for each statement. While other threads are busy, getting it back takes much longer than storing a row.
"""

from __future__ import annotations

import re
import sqlite3
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import chain
from typing import Any

from finality.core.errors import Retry
from finality.index import sqlite_search
from finality.index.database import Candidates, Rows, Texts
from finality.runtime.telemetry.health import made_progress

__all__ = ["SqliteFile", "combine_inserts"]

_STEPS = 100_000  # SQLite's virtual machine takes this many steps between two checks of the time.
_Rows = Sequence[Sequence[Any]]
_INSERT = re.compile(r"insert (into .+ values )(\([?, ]+\))(| on conflict [^?]+)")
_SIZES = (256, 16)  # Only these numbers of rows are used, because the driver caches each distinct statement.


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


def combine_inserts(sql: str, rows: _Rows) -> Iterator[tuple[str, _Rows]]:
    """Yield the arguments of `executemany` calls that store the same rows in the same order.

    A statement that is not a plain insert stays as it is.
    """
    if len(rows) >= _SIZES[-1] and (insert := _INSERT.fullmatch(sql)):
        head, row, tail = insert.groups()
        for size in _SIZES:
            end = len(rows) // size * size
            if end:
                # With "or fail", an error keeps the rows before it, as separate statements do. It needs no journal.
                combined = f"insert or fail {head}{', '.join([row] * size)}{tail}"
                yield combined, [tuple(chain.from_iterable(rows[at : at + size])) for at in range(0, end, size)]
                rows = rows[end:]
    if rows:
        yield sql, rows
