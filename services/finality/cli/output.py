"""Formats command output: tables for people, one JSON document for scripts, and one line for an error.

With `--json`, standard output holds only the document. Notes and progress go to standard error.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Collection, Sequence
from shutil import get_terminal_size
from typing import Annotated, Any

import msgspec
import typer
from rich.cells import cell_len, set_cell_size

from finality.runtime.stderr_messages import note

__all__ = ["AsJson", "note", "plain", "show_json", "show_notes", "show_table"]

AsJson = Annotated[bool, typer.Option("--json", help="Print one JSON document.")]
_GAP = 2
_LEAST_CELL = 24
_LEAST_REMARK = 12
_LEAST = 6
_COLOURS = {  # These colour whole cells, only on a terminal, and never with NO_COLOR or --no-color.
    **dict.fromkeys(("SATISFIED", "SUCCEEDED", "equal", "ready"), "green"),
    **dict.fromkeys(("VIOLATED", "EXPIRED", "FAILED", "DIFFERS", "stopped"), "red"),
    **dict.fromkeys(("UNPROVEN", "INCONCLUSIVE", "silent"), "yellow"),
}


def show_json(document: Any) -> None:
    """Print one JSON document, which may contain structs."""
    text = json.dumps(document, indent=1, sort_keys=True, ensure_ascii=False, default=msgspec.to_builtins)
    sys.stdout.write(text + "\n")


def show_notes(lines: Sequence[str]) -> None:
    """Print the lines that an operation has reported, on standard error."""
    for line in lines:
        note(plain(line))


def show_table(columns: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
    """Print a table, with integers right-aligned.

    On a terminal, cells are shortened in the middle to fit, and are never wrapped. The first column is shortened last,
    because users copy job keys from it, and not at all if two different cells would then look alike. Other outputs are
    not shortened.
    """
    cells = [[plain(str(cell)) for cell in row] for row in rows]
    widths = [max(map(cell_len, column)) for column in zip(columns, *cells, strict=True)]
    gaps = _GAP * (len(columns) - 1)
    if sys.stdout.isatty():
        widths = _fitted(widths, get_terminal_size().columns - gaps, {row[0] for row in cells})
    are_numbers = [bool(rows) and all(isinstance(row[place], int) for row in rows) for place in range(len(columns))]
    has_colours = _has_colours()
    lines = []
    for row in (columns, *cells):
        parts = []
        for cell, width, is_number in zip(row, widths, are_numbers, strict=True):
            text = _cut(cell, width)
            padding = " " * (width - cell_len(text))
            if has_colours and text:
                text = typer.style(text, bold=True) if row is columns else _coloured(text, cell)
            parts.append(padding + text if is_number else text + padding)
        lines.append((" " * _GAP).join(parts).rstrip() + "\n")
    sys.stdout.write("".join(lines))


def _has_colours() -> bool:
    if os.environ.get("NO_COLOR") or os.environ.get("TERM") in ("dumb", "unknown"):
        return False
    return bool(os.environ.get("FORCE_COLOR")) or sys.stdout.isatty()


def _coloured(text: str, cell: str) -> str:
    return typer.style(text, _COLOURS[cell]) if cell in _COLOURS else text


def _fitted(widths: list[int], room: int, names: Collection[str]) -> list[int]:
    """Shrink the column widths to fit `room`.

    The last column holds remarks, and shrinks first, down to 12. The middle ones shrink to 24, widest first, then the
    first one does, and then all do. `names` are the cells of the first column, which must stay distinguishable.
    """
    if len(widths) > 1:
        widths[-1] -= max(0, min(sum(widths) - room, widths[-1] - _LEAST_REMARK))
    while sum(widths) > room and max(widths[1:], default=0) > _LEAST_CELL:
        widths[widths.index(max(widths[1:]), 1)] -= 1
    narrow = list(widths)
    narrow[0] -= max(0, min(sum(narrow) - room, narrow[0] - _LEAST_CELL))
    while sum(narrow) > room and max(narrow) > _LEAST:
        narrow[narrow.index(max(narrow))] -= 1
    return narrow if len({_cut(name, narrow[0]) for name in names}) == len(names) else widths


def _cut(cell: str, width: int) -> str:
    if cell_len(cell) <= width:
        return cell
    head = (width - 1) // 3
    tail = width - 1 - head
    return f"{set_cell_size(cell, head)}…{set_cell_size(cell[::-1], tail)[::-1]}"


def plain(text: str) -> str:
    """Make untrusted text safe for a terminal by escaping its unprintable characters."""
    return text if text.isprintable() else "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)
