"""Key-value tables in a SQLite file, whose changes wait in memory until they are written in one transaction.

A failed write therefore loses nothing. The changes keep waiting, reads still find them, and a later write tries again.
The file is opened at the first write, so a small temporary table never touches the disk.
"""

from __future__ import annotations

import sqlite3
import weakref
from collections.abc import Callable, Iterable, Iterator, MutableMapping
from contextlib import suppress
from itertools import chain, islice
from time import monotonic
from typing import Any
from zlib import crc32

from finality.core.errors import CacheDamaged

WriteError = sqlite3.Error | OSError

_MAX_WAITING_BYTES = 4 * 2**20
_ROW_BYTES = 150  # the memory of a waiting row, without its value
_MAX_CHANGES = 50_000  # A digest usually has fewer, and a start with many open jobs has more.
_RETRY_S = 10.0
# Python releases the interpreter lock for each statement, which takes long while another thread is busy.
_ROWS_PER_STATEMENT = 400


def is_damage(error: BaseException) -> bool:
    """Whether SQLite has found the content of a file to be invalid."""
    return getattr(error, "sqlite_errorcode", 0) & 0xFF in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)


class Database:
    """One SQLite file, which `connect` opens with all its tables. Only one thread at a time may use it.

    `name` is how messages refer to it. `report` receives the error of each failed write, and None after a success.
    """

    def __init__(
        self,
        name: str,
        connect: Callable[[], sqlite3.Connection],
        report: Callable[[WriteError | None], None] = lambda error: None,
    ) -> None:
        self.waiting: dict[str, dict[Any, Any]] = {}  # by table and key; None deletes the row
        self.is_damaged = False
        self._name = name
        self._connect = connect
        self._report = report
        self._connection: sqlite3.Connection | None = None
        self._waiting_bytes = 0
        self._retry_at_s = 0.0

    def open(self) -> sqlite3.Connection:
        """Return the connection, and open it if necessary. Raises `WriteError`."""
        if self._connection is None:
            self._connection = self._connect()
            weakref.finalize(self, self._connection.close).atexit = False
        return self._connection

    def close(self) -> None:
        """Close the file without writing the waiting changes."""
        if self._connection is not None:
            self._connection.close()

    def note_change(self, size: int) -> None:
        """Count a row of `size` bytes that was put into `waiting`, and write all of them if they need much memory."""
        self._waiting_bytes += size + _ROW_BYTES
        if self._waiting_bytes > _MAX_WAITING_BYTES:
            self.write()

    def write(self) -> None:
        """Write the waiting changes in one transaction, unless a write has just failed. Raises `CacheDamaged`."""
        if monotonic() < self._retry_at_s:
            return
        try:
            connection = self.open()
            connection.execute("begin")
            for table, rows in self.waiting.items():
                _write_rows(connection, table, rows)
            connection.execute("commit")
        except (sqlite3.Error, OSError) as error:
            if is_damage(error):
                raise self.damaged(str(error)) from None
            if self._connection is not None:
                with suppress(sqlite3.Error):
                    self._connection.rollback()
            self._retry_at_s = monotonic() + _RETRY_S
            self._report(error)
            return
        for rows in self.waiting.values():
            rows.clear()
        self._waiting_bytes = 0
        self._report(None)

    def read(self, table: str, key: object) -> Any:
        """Return the written value of a key, or None. Raises `CacheDamaged`."""
        if self._connection is None:
            return None
        try:
            row = self._connection.execute(f"select value from {table} where key = ?", (key,)).fetchone()
        except sqlite3.Error as error:
            raise self.damaged(str(error)) from None
        return row and row[0]

    def read_all(self, table: str) -> Iterator[tuple[Any, Any]]:
        """Yield the written keys and values of a table. Raises `CacheDamaged`."""
        if self._connection is None:
            return
        try:
            cursor = self._connection.execute(f"select key, value from {table}")
            while rows := cursor.fetchmany(_ROWS_PER_STATEMENT):
                yield from rows
        except sqlite3.Error as error:
            raise self.damaged(str(error)) from None

    def damaged(self, reason: str) -> CacheDamaged:
        """Mark the file as damaged, and return the error to raise."""
        self.is_damaged = True
        return CacheDamaged(f"{self._name} is damaged ({reason}), and is rebuilt from Kafka; check its disk")


def _write_rows(connection: sqlite3.Connection, table: str, rows: dict[Any, Any]) -> None:
    deleted = [(key,) for key, value in rows.items() if value is None]
    stored = sorted(row for row in rows.items() if row[1] is not None)
    for statement, row_text, values in (
        (f"delete from {table} where key in ({{}})", "?", deleted),
        (f"insert or replace into {table} values {{}}", "(?, ?)", stored),
    ):
        for at in range(0, len(values), _ROWS_PER_STATEMENT):
            part = values[at : at + _ROWS_PER_STATEMENT]
            connection.execute(statement.format(",".join([row_text] * len(part))), list(chain.from_iterable(part)))


class Table[Key: (int, str, bytes), Value](MutableMapping[Key, Value]):
    """A table of a `Database` as a mapping. Deleting a missing key does nothing."""

    def __init__(self, database: Database, name: str) -> None:
        self._database = database
        self._name = name
        self._waiting = database.waiting.setdefault(name, {})

    def get(self, key: Key, default: Any = None) -> Any:
        """Return the value of a key, or `default`."""
        value = self._waiting[key] if key in self._waiting else self._database.read(self._name, key)
        return default if value is None else value

    def __getitem__(self, key: Key) -> Value:
        value: Value | None = self.get(key)
        if value is None:
            raise KeyError(key)
        return value

    def __setitem__(self, key: Key, value: Value) -> None:
        self._waiting[key] = value
        self._database.note_change(len(value) if isinstance(value, bytes) else 0)

    def __delitem__(self, key: Key) -> None:
        self._waiting[key] = None
        self._database.note_change(0)

    def change_all(self, rows: Iterable[tuple[Key, Value | None]]) -> None:
        """Set or, with None, delete many rows. They wait for the next write, unless they are very many."""
        rest = iter(rows)
        while part := list(islice(rest, _MAX_CHANGES)):
            self._waiting.update(part)
            if len(part) == _MAX_CHANGES:
                self._database.write()

    def items(self) -> Any:
        """Yield the keys with their values. The table must not change meanwhile."""
        yield from (row for row in self._database.read_all(self._name) if row[0] not in self._waiting)
        yield from (row for row in self._waiting.items() if row[1] is not None)

    def __iter__(self) -> Iterator[Key]:
        return (key for key, _ in self.items())

    def __len__(self) -> int:
        return sum(1 for _ in self)


class CheckedTable(Table[int, bytes]):
    """A table that keeps each value's checksum in memory, and so notices any change to the file behind its back."""

    def __init__(self, database: Database, name: str) -> None:
        super().__init__(database, name)
        self._checksums: dict[int, int] = {}

    def adopt_rows(self) -> None:
        """Accept the rows that the file already has. The caller must verify their content."""
        self._checksums = {key: crc32(value) for key, value in self._database.read_all(self._name)}

    def get(self, key: int, default: Any = None) -> Any:
        """Return the value of a key, or `default`. Raises `CacheDamaged`."""
        checksum = self._checksums.get(key)
        if checksum is None:
            return default
        value = self._waiting.get(key) or self._database.read(self._name, key)
        if not isinstance(value, bytes) or crc32(value) != checksum:
            raise self._database.damaged(f"row {key} of the table {self._name} has changed")
        return value

    def __contains__(self, key: object) -> bool:
        return key in self._checksums

    def __setitem__(self, key: int, value: bytes) -> None:
        self._checksums[key] = crc32(value)
        super().__setitem__(key, value)

    def __delitem__(self, key: int) -> None:
        del self._checksums[key]
        super().__delitem__(key)

    def __iter__(self) -> Iterator[int]:
        return iter(self._checksums)

    def __len__(self) -> int:
        return len(self._checksums)
