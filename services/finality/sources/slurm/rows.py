"""Parses any of `sacct`'s text formats into rows of named cells.

The header line names the columns and shows the separator: a pipe (also trailing, with `--parsable`), the `--delimiter`
string, or fixed-width columns underlined with dashes. `sacct` never quotes, so a free-text cell may contain the
separator or a newline. Surplus cells are therefore merged back into the free-text columns, using the formats of the
other columns as a guide, and a row that is too short continues on the next line. A table that was re-saved by a
spreadsheet has such cells quoted.

Rows are yielded with their cells unchanged and the column names in the record header `sacct-columns`. Fixed-width rows
are yielded with `CUT` between the cells.

Source: Slurm 26.05, `doc/man/man1/sacct.1`, `src/sacct/sacct.c` (names of the fields), `src/common/print_fields.c`.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from finality.core.errors import Rejected
from finality.sources.base import Headers, Reading
from finality.sources.reading.payload import MAX_BYTES

COLUMNS = [
    "JobID",
    "JobIDRaw",
    "Cluster",
    "Partition",
    "QOS",
    "Account",
    "Group",
    "GID",
    "User",
    "UID",
    "Submit",
    "Eligible",
    "Start",
    "End",
    "Elapsed",
    "ExitCode",
    "State",
    "NNodes",
    "NCPUS",
    "ReqCPUS",
    "ReqMem",
    "ReqTRES",
    "AllocTRES",
    "Timelimit",
    "NodeList",
    "JobName",
]
COLUMNS_HEADER = "sacct-columns"
CUT = "\x1f"

# `_FREE` lists the free-text columns, and `_LISTS` the columns whose values contain commas.
_FREE = {
    *("AdminComment", "Comment", "Constraints", "Container", "Extra", "JobName", "Reason", "StdErr", "StdIn", "StdOut"),
    *("SubmitLine", "SystemComment", "WCKey", "WorkDir"),
}
_LISTS = {"AllocTRES", "FailedNode", "Flags", "Licenses", "NodeList", "ReqNodes", "ReqTRES", "Reservation"}
_TIMES = ("Submit", "Eligible", "Start", "End")
_FURTHER = ("ElapsedRaw", "Suspended", "Restarts", "TimelimitRaw", "DerivedExitCode", "MaxRSS")
_NAMES = {name.lower(): name for name in (*COLUMNS, *_FREE, *_LISTS, *_FURTHER)} | {  # as squeue names them
    "name": "JobName",
    "st": "State",
    "submit_time": "Submit",
    "start_time": "Start",
    "end_time": "End",
    "eligible_time": "Eligible",
    "nodes": "NNodes",
    "cpus": "NCPUS",
    "time_limit": "Timelimit",
    "alloccpus": "NCPUS",
    "allocnodes": "NNodes",
}
# The formats of structured cells, which are used to align a row that has too many cells.
_JOB = r"\d{1,20}(?:[_+.\[][0-9A-Za-z_+.,%\[\]-]*)?"
_SHAPES = {
    "JobID": re.compile(_JOB, re.ASCII),
    "JobIDRaw": re.compile(_JOB, re.ASCII),
    "State": re.compile(r"(?:[A-Z_]{1,20}(?: by \d+|\+)?|)", re.ASCII),
    "ExitCode": re.compile(r"(?:\d+:\d+)?", re.ASCII),
    "Elapsed": re.compile(r"(?:[\d-]*[\d:]+)?", re.ASCII),
    **dict.fromkeys(_TIMES, re.compile(r"(?:\d[^|]*\d|Unknown|None|)", re.ASCII)),
}
_WORD = re.compile(r"[A-Za-z][A-Za-z0-9_]*(?:\([A-Z]+\))?(?:%-?\d+)?")
_INDEX = re.compile(r"Unnamed: \d+")  # the column name that pandas gives an index read back from a file
_FLOAT = re.compile(r"\d{1,15}\.0", re.ASCII)
_COUNTS = ("NNodes", "NCPUS", "ElapsedRaw", "TimelimitRaw", "Restarts")
_OF_JOBS = ("Partition", "User", "Timelimit", "TimelimitRaw")  # sacct leaves these empty for a step
_DOUBT_HEADER = "sacct-doubt"
_FLOAT_IDS = "ids such as 50101.0 are read as step 0, but pandas or a spreadsheet may have added .0: export ids as text"
_NO_ROW = re.compile(rb"[,;\t ]+|sep=.")  # lines that spreadsheets add: empty rows and the delimiter declaration
_DASHES = re.compile(rb"-+(?: +-+)+\s*")
_FIRST_JOB = re.compile(_JOB.encode() + rb"\Z", re.ASCII)
_MAX_SURPLUS = 1000  # the maximum number of separators inside the free-text cells of one row
_TITLE_BYTES = 8192


class Titles(NamedTuple):
    """The column names, spelled as in the `sacct` manual, and the cell separator."""

    names: tuple[str, ...]
    separator: str


_DEFAULT = Titles(tuple(COLUMNS), "|")


def is_title(value: bytes) -> bool:
    """Return whether the line is a header with column names."""
    return (
        not value[:1].isdigit() and b"job" in value[:_TITLE_BYTES].lower() and _titles(value[:_TITLE_BYTES]) is not None
    )


def titles_of(headers: Headers) -> Titles:
    """Return the columns named in the record's headers, or else the 26 of `COLUMNS`."""
    for name, content in headers:
        if name == COLUMNS_HEADER and content:
            return _titles_or_bars(content[:_TITLE_BYTES])
    return _DEFAULT


@lru_cache(maxsize=64)
def _titles_or_bars(line: bytes) -> Titles:
    names = line.decode("utf-8", "replace").strip().strip("|").split("|")
    return _titles(line) or Titles(tuple(_NAMES.get(name.lower(), name) for name in names), "|")


@lru_cache(maxsize=64)
def _titles(line: bytes) -> Titles | None:
    """Parse a header line. Return None unless it has job ID and state columns and a consistent separator."""
    text = line.decode("utf-8", "replace").strip("\r\n").replace('"', "")
    text = _INDEX.sub("Index", text)
    words = list(_WORD.finditer(text))
    gaps = {text[one.end() : other.start()] for one, other in pairwise(words)}
    gaps = gaps if len(gaps) == 1 else {gap.strip(" ") for gap in gaps}
    separator = gaps.pop() if len(gaps) == 1 else ""
    if not separator.strip(" "):
        return None
    if separator.strip(" ") in ("|", ",", ";", "\t") and separator != ", ":
        separator = separator.strip(" ")  # Only the header is padded with spaces.
    cells = [name.strip(" ") for name in text.split(separator)]
    names = [_NAMES.get(name.partition("%")[0].lower(), name) for name in cells]
    if not names[-1]:
        names.pop()
    if "State" not in names or not {"JobID", "JobIDRaw"} & set(names):
        return None
    return Titles(tuple(names), separator)


def cells_of(line: str, titles: Titles) -> dict[str, str]:
    """Split a row into cells keyed by column. Raises `Rejected` (BAD_COLUMNS) if the cells do not fit the columns."""
    names, separator = titles
    cells = line.split(separator)
    if len(cells) == len(names) + 1 and not cells[-1]:
        cells.pop()  # `--parsable` ends each row with a separator
    if '"' in line and len(separator) == 1:
        with suppress(csv.Error):  # The row is not CSV, so its quotes are part of the text.
            quoted = next(csv.reader([line], delimiter=separator), [])
            cells = quoted if len(quoted) == len(names) else cells
    if len(cells) > len(names):
        cells = _joined(cells, titles)
    if len(cells) != len(names):
        raise Rejected(
            "BAD_COLUMNS",
            f"{len(cells)} columns, expected {len(names)}; print with sacct --parsable2, and with the line of titles",
        )
    if separator != "|" or " |" in line or "| " in line:
        cells = [cell.strip() for cell in cells]
    row = dict(zip(names, cells, strict=True))
    return _without_fractions(row) if ".0" in line else row


def _without_fractions(row: dict[str, str]) -> dict[str, str]:
    """Remove the `.0` that pandas appends to integers in a column that has a missing value or a step ID.

    `50101.0` is also the ID of step 0, so an ID is changed only in a row that cannot describe a step.
    """
    is_job = any(row.get(name, "") not in ("", "nan", "NaN") for name in _OF_JOBS)
    for name in (*_COUNTS, "JobID", "JobIDRaw") if is_job else _COUNTS:
        if _FLOAT.fullmatch(row.get(name, "")):
            row[name] = row[name][:-2]
    return row


def doubts_of(headers: Headers) -> tuple[str, ...]:
    """Return the warnings that the file reader attached to an ambiguous row."""
    return (_FLOAT_IDS,) if len(headers) > 1 and any(name == _DOUBT_HEADER for name, _ in headers) else ()


def _joined(cells: list[str], titles: Titles) -> list[str]:
    """Merge surplus cells back into the free-text columns, so that all other cells match their formats.

    `behind[i]` holds the possible numbers of surplus cells before column `i`.
    """
    names, separator = titles
    surplus = len(cells) - len(names)
    free = {*names} & (_FREE | _LISTS if separator in (",", ";", ":") else _FREE)
    if len(free) == 1:
        begin = names.index(free.pop())
        return [*cells[:begin], separator.join(cells[begin : begin + surplus + 1]), *cells[begin + surplus + 1 :]]
    if surplus > _MAX_SURPLUS or not free:
        return cells
    behind: list[set[int]] = [{0}]
    for place, name in enumerate(names):
        shape = _SHAPES.get(name)
        before = behind[-1]
        if name in free:
            behind.append(set(range(min(before), surplus + 1)) if before else before)
        elif shape is None:
            behind.append(before)
        else:
            behind.append({many for many in before if shape.fullmatch(cells[place + many].strip())})
    if surplus not in behind[-1]:
        raise Rejected("BAD_COLUMNS", f"a text holds the separator {separator!r}; put the column JobName last")
    found = []
    for place in range(len(names) - 1, -1, -1):
        begin = surplus
        if names[place] in free:
            begin = max(many for many in behind[place] if many <= surplus)
        found.append(separator.join(cells[place + begin : place + surplus + 1]))
        surplus = begin
    return found[::-1]


def rows_of(lines: Iterator[Reading]) -> Iterator[Reading]:
    """Yield the rows of a file, each with the columns of the most recent header line."""
    table = _Table()
    for reading in lines:
        yield from table.take(reading)
    yield from table.rest()


class _Table:
    """The parser state for a table: the current header, and the pending row that may continue on the next line."""

    def __init__(self) -> None:
        self._headers: tuple[tuple[str, bytes | None], ...] = ()
        self._titles = _DEFAULT
        self._spans: list[slice] = []  # the positions of fixed-width columns
        self._waiting: Reading | None = None
        self._previous = b""

    def take(self, reading: Reading) -> Iterator[Reading]:
        """Consume a line and yield any rows that it completes."""
        line = reading.value
        if _NO_ROW.fullmatch(line) and (self._waiting is None or not self._goes_on(self._waiting.value, line)):
            return
        if is_title(line):
            yield from self.rest()
            self._name(line)
        elif self._waiting is not None and _DASHES.fullmatch(line) and self._measure(self._waiting.value, line):
            self._waiting = None
        elif self._waiting is not None and self._goes_on(self._waiting.value, line):
            self._waiting = self._waiting._replace(value=self._waiting.value + b" " + line)
        else:
            yield from self.rest()
            self._waiting = reading

    def rest(self) -> Iterator[Reading]:
        """Flush the pending row."""
        waiting, self._waiting = self._waiting, None
        if waiting is not None:
            value = waiting.value
            if self._spans:
                value = CUT.encode().join(value[span].strip() for span in self._spans)
            doubt = ((_DOUBT_HEADER, b"id"),) if b".0" in value and self._is_lone_step(value) else ()
            self._previous = value
            yield waiting._replace(value=value, headers=self._headers + doubt)

    def _is_lone_step(self, value: bytes) -> bool:
        """Return whether an ID such as `50101.0` is ambiguous: no column identifies steps, and its job did not precede
        it.
        """
        if any(name in self._titles.names for name in _OF_JOBS):
            return False
        ident = self._id_of(value)
        previous = self._id_of(self._previous) if _FLOAT.fullmatch(ident) else ""
        return bool(_FLOAT.fullmatch(ident)) and previous.partition(".")[0] != ident[:-2]

    def _id_of(self, value: bytes) -> str:
        try:
            row = cells_of(value.decode("utf-8", "replace"), self._titles)
        except Rejected:
            return ""
        return row.get("JobID") or row.get("JobIDRaw", "")

    def _name(self, line: bytes, spans: list[slice] | None = None) -> None:
        self._headers = ((COLUMNS_HEADER, line.strip(b"\r\n")),)
        self._titles = titles_of(self._headers)
        self._spans = spans or []

    def _measure(self, names: bytes, dashes: bytes) -> bool:
        """Parse a line underlined with dashes as a fixed-width header. Return False if it is not one."""
        spans = [slice(match.start(), match.end()) for match in re.finditer(rb"-+", dashes)]
        line = CUT.encode().join(names[span].strip() for span in spans)
        if not is_title(line):
            return False
        self._name(line, spans)
        return True

    def _goes_on(self, row: bytes, line: bytes) -> bool:
        """Return whether `line` continues `row`: the row is too short, and the line does not start a new row."""
        names, separator = self._titles
        between = separator.encode()
        wanted = len(names) - 1
        if self._spans or row.count(between) >= wanted or len(row) + len(line) > MAX_BYTES:
            return False
        if names[0] not in ("JobID", "JobIDRaw"):
            return line.count(between) < wanted
        return _starts_job(row, between) and not _starts_job(line, between)


def _starts_job(line: bytes, separator: bytes) -> bool:
    first, between, _ = line.partition(separator)
    return bool(between) and _FIRST_JOB.fullmatch(first) is not None
