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

__all__ = ["SqliteFile"]

_STEPS = 100_000  # SQLite's virtual machine takes this many steps between two checks of the time.


class SqliteFile(sqlite3.Connection):
    """The SQLite implementation of `Database`."""

    hidden: Collection[str] = ()

    def execute_each(self, sql: str, rows: Iterable[Sequence[Any]]) -> Iterator[Rows]:
        """See `Database`."""
        return (self.execute(sql, values) for values in rows)

    @contextmanager
    def reading(self, limit_s: float) -> Iterator[None]:
        """See `Database`."""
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
        """See `Database`."""
        self.execute("begin immediate")
        with self:
            yield

    def index_texts(self, jobs: Sequence[tuple[int, Texts | None, Texts | None]]) -> None:
        """See `Database`."""
        sqlite_search.index_texts(self, jobs)

    def with_tags(self, tags: Sequence[str]) -> Candidates:
        """See `Database`."""
        return sqlite_search.with_tags(tags)

    def with_text(self, texts: Sequence[str]) -> Candidates:
        """See `Database`."""
        return sqlite_search.with_text(self, texts)
