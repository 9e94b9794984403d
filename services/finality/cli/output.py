"""Formats command output: tables for people, one JSON document for scripts, and one line for an error.

With `--json`, standard output holds only the document. Notes and progress go to standard error.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Collection, Sequence
from typing import Annotated, Any

import msgspec
import typer
from rich.cells import cell_len
from rich.console import Console
from rich.table import Table
from rich.text import Text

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
        widths = _fitted(widths, Console().width - gaps, {row[0] for row in cells})
    console = Console(width=sum(widths) + gaps, height=len(rows) + 1, highlight=False)
    table = Table(box=None, pad_edge=False, show_edge=False, padding=(0, _GAP, 0, 0))
    for place, column in enumerate(columns):
        numbers = bool(rows) and all(isinstance(row[place], int) for row in rows)
        table.add_column(Text(column), width=widths[place], justify="right" if numbers else "left", no_wrap=True)
    for row in cells:
        table.add_row(
            *[Text(_cut(cell, width), _COLOURS.get(cell, "")) for cell, width in zip(row, widths, strict=True)]
        )
    with console.capture() as capture:
        console.print(table)
    sys.stdout.write("\n".join(line.rstrip() for line in capture.get().splitlines()) + "\n")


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
    return f"{cell[:head]}…{cell[len(cell) - tail :]}"


def plain(text: str) -> str:
    """Make untrusted text safe for a terminal by escaping its unprintable characters."""
    return text if text.isprintable() else "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)
