"""Opens a file for a declared source, and tells JSON from CSV by its content."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from finality.core.errors import UsageError
from finality.sources.base import Reading
from finality.sources.declared.csv_tables import Table
from finality.sources.reading.input_file import InputFile, fetch
from finality.sources.reading.split_records import read_documents
from finality.sources.reading.unsupported_formats import shown_path

__all__ = ["MAX_RECORD_BYTES", "read_export"]

MAX_RECORD_BYTES = 16 << 20
_HEAD = 65_536
_JSON = re.compile(rb"(?:\0\0.{3})?(?:[\s\0\x1e]|#[^\n]*+)*+(?:[{\[]|null\s)", re.DOTALL)


def read_export(path: Path, table: Table) -> Iterator[Reading]:
    """The records of a JSON or CSV file. Raises `UsageError` for any other file, or one that exceeds a limit."""
    file = path if isinstance(path, InputFile) else InputFile(path)
    file.limits_expansion = True
    with file.content() as content:
        head = fetch(file, lambda: content.read(_HEAD))
    file.settle()
    if _JSON.match(head):
        return read_documents(file, MAX_RECORD_BYTES)
    if not head.strip():
        raise UsageError(f"{shown_path(file)}: the file is empty; specify a file with job events")
    if b"\0" in head.partition(b"\n")[0]:
        raise UsageError(f"{shown_path(file)}: the file is binary; export Avro or Protobuf records as JSON first")
    return table.read(file)
