"""Storage in files that have no name, and disappear when nothing refers to them.

If no such file can be written, the data stays in memory.
"""

from __future__ import annotations

import os
import sqlite3
import sys
import tempfile
import weakref
from functools import partial
from pathlib import Path
from typing import Any

from finality.core.jobs.storage import Blobs, Storage
from finality.state_files.database import CheckedTable, Database, Table


class TemporaryStorage(Storage):
    """Holds a state that no later start needs. Without a `folder`, the files are in the system's temporary folder."""

    def __init__(self, folder: Path | None = None) -> None:
        self._folder = folder
        self.discard()

    def scratch(self) -> Blobs:
        """See `Storage`."""
        return temporary_blobs(self._folder)


def temporary_blobs(folder: Path | None = None) -> Blobs:
    """Return a new, empty mapping from numbers to bytes."""
    return CheckedTable(_database(folder, "(key integer primary key, value)"), "rows")


def temporary_records(folder: Path | None = None) -> Table[bytes, Any]:
    """Return a new, empty mapping from the keys of Kafka records to numbers or bytes."""
    return Table(_database(folder, "(key primary key, value) without rowid"), "rows")


def _database(folder: Path | None, columns: str) -> Database:
    return Database("a temporary file of the state", partial(_connect, folder, columns))


class _Connection(sqlite3.Connection):
    """A connection that, unlike its base class, can have weak references."""


def _connect(folder: Path | None, columns: str) -> sqlite3.Connection:
    descriptor, path = tempfile.mkstemp(prefix="finality-", suffix=".tmp", dir=folder)
    try:
        os.close(descriptor)
        connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False, factory=_Connection)
    except BaseException:
        os.unlink(path)
        raise
    if sys.platform == "darwin":  # Apple's SQLite rejects a database whose file has lost its name.
        weakref.finalize(connection, os.unlink, path)
    else:
        os.unlink(path)
    try:
        connection.executescript(
            "pragma journal_mode = memory; pragma locking_mode = exclusive; pragma synchronous = off;"
            f"pragma secure_delete = off; create table rows {columns}"
        )
    except sqlite3.Error:
        connection.close()
        raise
    return connection
