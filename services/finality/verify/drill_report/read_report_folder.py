"""Reads the folder of an untrusted drill report safely: only files inside it are opened, and all reads have limits.

Files are found by listing `raw/`, never by a name from a document. Links and other special files are reported and never
opened. Compressed files are read line by line, so memory use does not grow with their size.
"""

from __future__ import annotations

import gzip
import io
import json
import os
import stat
import zlib
from collections.abc import Iterator
from hashlib import file_digest
from itertools import count
from pathlib import Path
from typing import Any

from finality.core.errors import DependencyError, Failed, UsageError

MAX_REPORT_BYTES = 16 * 2**20  # bytes of report.json
MAX_LINE_BYTES = 16 * 2**20  # bytes of one decompressed line of a raw file
MAX_LINES = 20_000_000  # in all raw files
MAX_BYTES = 32 * 2**30  # in all raw files, decompressed
MAX_FILES = 1_000


class Folder:
    """A report's folder. Raises `UsageError` if it does not exist, and `Failed` if it has no raw data.

    `files` has the paths of the regular files under `raw/`, such as `raw/journal.ndjson`, and `odd` has all other
    paths.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self.files: set[str] = set()
        self.odd: set[str] = set()
        self._lines = self._bytes = 0
        if not path.is_dir():
            raise UsageError(f"{path} is not a folder; specify the folder that contains report.json")

    def document(self, name: str, most: int) -> bytes | None:
        """Read a top-level file, or return None if it is missing. Raises `UsageError` if it exceeds `most` bytes."""
        if not os.path.lexists(self._path / name):
            return None
        with self._open(name) as file:
            found = file.read(most + 1)
        if len(found) > most:
            raise UsageError(f"{self._path / name} is larger than the limit of {most} bytes")
        return found

    def list_raw(self) -> None:
        """List the files under `raw/` into `files` and `odd`."""
        raw = self._path / "raw"
        if raw.is_symlink() or not raw.is_dir():
            raise Failed(f"{raw} is missing; the results cannot be recomputed without the raw records")
        try:
            self._list("raw", 0)
        except OSError as error:
            raise DependencyError(f"{raw} cannot be read: {error.strerror}") from None
        if not self.files:
            raise Failed(f"{raw} is empty; the results cannot be recomputed without the raw records")

    def _list(self, name: str, depth: int) -> None:
        with os.scandir(self._path / name) as entries:
            for entry in entries:
                inner = f"{name}/{entry.name}"
                shown = inner.encode(errors="replace").decode()
                if depth == 0 and entry.is_dir(follow_symlinks=False):
                    self._list(inner, 1)
                    continue
                is_sound = shown == inner and entry.is_file(follow_symlinks=False)
                (self.files if is_sound else self.odd).add(shown)
                if len(self.files) + len(self.odd) > MAX_FILES:
                    raise UsageError(f"{self._path / 'raw'} has more than the limit of {MAX_FILES} files")

    def sha256(self, name: str) -> str:
        """Return the SHA-256 of a file as stored, in hex."""
        with self._open(name) as file:
            return file_digest(file, "sha256").hexdigest()

    def rows(self, name: str) -> Iterator[Any]:
        """Yield the JSON document on each line.

        Raises `Failed` for an invalid line, and `UsageError` beyond the limits.
        """
        with self._open(name) as file:
            packed = gzip.GzipFile(fileobj=file) if name.endswith(".gz") else file
            with io.BufferedReader(packed, 2**18) as lines:
                for number in count(1):
                    try:
                        line = lines.readline(MAX_LINE_BYTES + 1)
                    except OSError, EOFError, zlib.error:
                        raise Failed(f"{name}, line {number}: cannot be decompressed") from None
                    if not line:
                        return
                    self._count(name, number, len(line))
                    try:
                        row = json.loads(line)
                    except ValueError, RecursionError:
                        raise Failed(f"{name}, line {number}: is not valid JSON") from None
                    yield row

    def _count(self, name: str, number: int, size: int) -> None:
        self._lines += 1
        self._bytes += size
        if size > MAX_LINE_BYTES:
            raise UsageError(f"{name}, line {number}: is longer than the limit of {MAX_LINE_BYTES} bytes")
        if self._lines > MAX_LINES or self._bytes > MAX_BYTES:
            limits = f"{MAX_LINES} records or {MAX_BYTES >> 30} GiB"
            raise UsageError(f"{name}, line {number}: the raw files exceed the limit of {limits}")

    def _open(self, name: str) -> io.BufferedReader:
        path = self._path / name
        if path.is_symlink():
            raise UsageError(f"{path} is a link, and links are not followed: copy the file itself")
        try:
            handle = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        except OSError as error:
            raise DependencyError(f"{path} cannot be opened: {error.strerror}") from None
        if not stat.S_ISREG(os.fstat(handle).st_mode):
            os.close(handle)
            raise UsageError(f"{path} is not a regular file")
        return os.fdopen(handle, "rb")
