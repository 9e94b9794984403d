"""Checks that Python's SQLite library can hold the job index."""

from __future__ import annotations

import sqlite3
from contextlib import closing

from finality.core.errors import UsageError


def require_supported_sqlite() -> None:
    """Raise `UsageError` unless SQLite has FTS5 with the trigram tokenizer, which came with version 3.34."""
    try:
        with closing(sqlite3.connect(":memory:")) as probe:
            probe.execute("create virtual table words using fts5 (key, tokenize = 'trigram')")
    except sqlite3.OperationalError as error:
        raise UsageError(
            f"the job index needs SQLite 3.34 or newer with FTS5, but this Python has {sqlite3.sqlite_version} "
            f"({error}); install Finality with a Python from uv or conda, or set index.url to a PostgreSQL database"
        ) from None
