"""Prints tables of jobs, with their errors in short."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from finality.cli.output import plain, show_table
from finality.core.error_line import error_line

_LINE = 100  # characters of a message in a table


def short_error(message: str) -> str:
    """The error in a message, short enough for a table."""
    line = error_line(message)
    return plain(line if len(line) <= _LINE else line[: _LINE - 1] + "…")


def show_filled(columns: Sequence[str], rows: Sequence[Mapping[str, Any]]) -> None:
    """Print a table. The columns name, series and message are omitted if they are empty in every row."""
    optional = ("name", "series", "message")
    kept = [column for column in columns if column not in optional or any(row[column] for row in rows)]
    show_table(kept, [[short_error(row[name]) if name == "message" else row[name] for name in kept] for row in rows])
