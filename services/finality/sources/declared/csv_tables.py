"""Reads CSV for a declared source.

A row of a file becomes one record, with the file's title line in the header `csv-titles`. A record without that header
uses `csv.columns` from the document, or starts with its own title line. A row that could be read in two ways is
rejected: one with the wrong number of cells, an unknown encoding, or a number such as 1.200 between semicolons.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import chain, islice
from pathlib import Path

from finality.core.errors import Rejected, UsageError
from finality.sources.base import Headers, Reading
from finality.sources.declared.schema import Spec
from finality.sources.declared.used_paths import used_paths
from finality.sources.reading.split_records import read_lines
from finality.sources.reading.unsupported_formats import shown_path

TITLES_HEADER = "csv-titles"
_DELIMITERS = ",;\t|"
_PREAMBLE = 20  # Lines among which the titles must be.
_MAX_LINE = 1 << 20
_MAX_ROWS = 10_000  # In one record.
_GROUPED = re.compile(r"-?[1-9][0-9]{0,2}\.[0-9]{3}")
_WHOLE = re.compile(r"[0-9]+\.0")
# Database clients draw rules around the rows, and count them in a last line.
_DECORATION = re.compile(
    rb"[ +|:,;\t]*+[-=]{2}[-= +|:,;\t]*+|\([0-9]+ rows?(?: affected)?\)|[0-9]+ rows? (?:in set|selected)[^,;|\t]*+"
)
_ASCII = bytes(range(9, 11)) + bytes(range(32, 92)) + bytes(range(93, 127))


def plain_name(name: str) -> str:
    """A name without case and separators, so that `Job ID`, `jobId` and `job_id` are equal."""
    return re.sub(r"[\W_]+", "", name).lower()


class Table:
    """The CSV dialect of one source. Raises ValueError for an encoding that cannot be used."""

    def __init__(self, spec: Spec) -> None:
        self._options = spec.csv
        self._encoding = spec.csv.encoding or "utf-8"
        try:
            is_usable = _ASCII.decode(self._encoding) == _ASCII.decode()
        except LookupError, ValueError:
            is_usable = False
        if not is_usable:
            raise ValueError("is not a supported encoding; use one such as cp1252, or remove it for UTF-8 and UTF-16")
        used = [(field, path) for field, paths in used_paths(spec) for path in paths]
        self._names = {plain_name(path): path for _, path in used if path[0] not in "$["}
        self._ids = {path for field, path in used if field in ("id", "parent", "root")}
        self._numbers = {path for field, path in used if field.startswith("metrics.")}
        self._titles = lru_cache(16)(self._parse_titles)

    def read(self, path: Path) -> Iterator[Reading]:
        """The rows of a file. Raises `UsageError` if it has no title line or a line that is too long."""
        lines = (_bounded(reading, path) for reading in read_lines(path, skip_blank=False))
        titles = b""
        delimiter = self._options.delimiter or ","
        if not self._options.columns:
            head = list(islice(lines, _PREAMBLE))
            at = self._title_line([reading.value.decode("latin-1") for reading in head])
            if at < 0:
                raise UsageError(f"{shown_path(path)}: it is neither JSON nor CSV with a title line; add the titles")
            titles = head[at].value
            lines = (reading for reading in chain(head[at + 1 :], lines))
            delimiter = self._delimiter(titles.decode("latin-1"))
        for parts in _rows(lines, delimiter):
            row = b"\n".join(part.value for part in parts)
            if _DECORATION.fullmatch(row.strip()):
                continue
            if row.strip(b' \t\x1a"' + delimiter.encode()) and row.removeprefix(b"\xef\xbb\xbf") != titles:
                yield Reading(row, ((TITLES_HEADER, titles),), parts[0].where)

    def records(self, value: bytes, headers: Headers) -> list[dict[str, str]]:
        """Return the rows of a record as dictionaries. An empty header means `csv.columns`. Raises `Rejected`."""
        titles = next((content for name, content in headers if name == TITLES_HEADER), None)
        if titles is None and not self._options.columns:
            titles, _, value = value.partition(b"\n")
            if not value.strip():
                raise Rejected("BAD_COLUMNS", "the record has no title line above its row; set csv.columns")
        names, delimiter = self._titles((titles or b"")[:_MAX_LINE])
        try:
            reader = csv.reader(
                io.StringIO(self._text(value), newline=""), delimiter=delimiter, skipinitialspace=True, strict=True
            )
            rows = list(islice(reader, _MAX_ROWS + 1))
        except csv.Error as error:
            raise Rejected("BAD_COLUMNS", f"the row is not valid CSV ({error}); check its quotes") from None
        if len(rows) > _MAX_ROWS:
            raise Rejected("TOO_LARGE", f"the record has more than {_MAX_ROWS:,} rows; split it")
        rows = [[cell.strip() for cell in cells] for cells in rows]
        return [self._record(names, cells, delimiter) for cells in rows if any(cells) and tuple(cells) != names]

    def _record(self, names: tuple[str, ...], cells: list[str], delimiter: str) -> dict[str, str]:
        if any(cells[len(names) :]) or any(names[len(cells) :]):
            raise Rejected("BAD_COLUMNS", f"{len(cells)} cells, expected {len(names)}; quote cells with {delimiter!r}")
        record = {name: cell for name, cell in zip(names, cells, strict=False) if name}
        for name in self._ids:
            if _WHOLE.fullmatch(record.get(name, "")):
                record[name] = record[name][:-2]
        if delimiter == ";" and self._options.decimal is None:
            for name in sorted(self._numbers):
                if _GROUPED.fullmatch(record.get(name, "")):
                    wanted = "the dot may separate thousands or decimals; set csv.decimal"
                    raise Rejected("BAD_FIELD", field=name, found=record[name], wanted=wanted)
        return record

    def _text(self, value: bytes) -> str:
        try:
            return value.removeprefix(b"\xef\xbb\xbf").decode(self._encoding)
        except ValueError:
            detail = f"the text is not {self._encoding}; save it as UTF-8, or set csv.encoding, for example to cp1252"
            raise Rejected("NOT_UTF8", detail) from None

    def _delimiter(self, line: str) -> str:
        return self._options.delimiter or max(_DELIMITERS, key=lambda one: len(_cells(line, one)))

    def _parse_titles(self, line: bytes) -> tuple[tuple[str, ...], str]:
        """Parse a CSV header line into column names and the delimiter.

        A title that differs from a mapping's path only in case or separators takes the path's spelling.
        """
        if not line:
            return self._options.columns, self._options.delimiter or ","
        text = self._text(line).strip("\r\n")
        delimiter = self._delimiter(text)
        titles = _cells(text, delimiter)
        spelt = [self._names.get(plain_name(title), title) for title in titles]
        names = tuple(title if name in titles else name for title, name in zip(titles, spelt, strict=True))
        seen: set[str] = set()
        for name in filter(None, names):
            if name in seen:
                raise Rejected("BAD_COLUMNS", f"two columns are titled {name[:40]!a}; rename one")
            seen.add(name)
        return names, delimiter

    def _title_line(self, lines: list[str]) -> int:
        """The index of the titles, below any heading: the first line with most of the mapping's names, or else the
        first that fills most of the table's width."""
        rows = [[cell for cell in _cells(line, self._delimiter(line)) if cell] for line in lines]
        known = [sum(plain_name(cell) in self._names for cell in cells) for cells in rows]
        if any(known):
            return known.index(max(known))
        width = max(map(len, rows), default=0)
        return next((at for at, cells in enumerate(rows) if len(cells) > max(1, width / 2)), -1)


def _cells(line: str, delimiter: str) -> list[str]:
    try:
        return [cell.strip() for cell in next(csv.reader([line], delimiter=delimiter, skipinitialspace=True), [])]
    except csv.Error:
        return []


def _bounded(reading: Reading, path: Path) -> Reading:
    if len(reading.value) > _MAX_LINE:
        line = reading.where.rpartition(":")[2]
        raise UsageError(f"{shown_path(path)}:{line}: the line is longer than 1 MiB; check that the file is CSV")
    return reading


def _rows(lines: Iterator[Reading], delimiter: str) -> Iterator[list[Reading]]:
    """The lines of each row. A quoted cell may span several."""
    parts: list[Reading] = []

    def texts() -> Iterator[str]:
        for reading in lines:
            parts.append(reading)
            yield reading.value.decode("latin-1") + "\n"

    reader = csv.reader(texts(), delimiter=delimiter, skipinitialspace=True)
    while True:
        try:
            next(reader)
        except StopIteration:
            return
        except csv.Error:
            pass  # Mapping the row rejects it with the reason.
        yield parts[:]
        parts.clear()
