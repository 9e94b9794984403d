"""Combines the rows of a SQLite insert into a few large statements.

The driver releases the interpreter lock several times for each statement. While other threads are busy, getting it back
takes much longer than storing a row.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any

__all__ = ["combine_inserts"]

_Rows = Sequence[Sequence[Any]]
_INSERT = re.compile(r"insert (into .+ values )(\([?, ]+\))(| on conflict [^?]+)")
_SIZES = (256, 16)  # Only these numbers of rows are used, because the driver caches each distinct statement.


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
