"""Defines the files of the outputs, and reads and extends them without locks.

A file is at `runs/TENANT/JOB/WRITTEN.START.SIZE.STATE.RANDOM`, where TENANT and JOB are hashes, and never changes. To
add text, a process writes a file with all pieces that it has read, and then deletes the files that it has read. Two
processes that do so at once leave two files, which the next reader or writer merges.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Sequence
from hashlib import sha256
from typing import NamedTuple

import msgspec

from finality.core.errors import DependencyError
from finality.core.job_key import parse_job_key
from finality.features.run_output.attempts import Attempt
from finality.features.run_output.files import files_at
from finality.features.run_output.pieces import Piece, merged
from finality.options import RunOutputOptions

ROOT = "runs"
_PATH = re.compile(r"(runs/[0-9a-f]{32})/[0-9a-f]{32}/(\d+)\.(\d+)\.(\d+)\.(kept|pending)\.[0-9a-f]{8}(\.draft)?")
_DAY_NS = 86_400 * 10**9
_TRIES = 3


class OutputFile(NamedTuple):
    """What a file's path says.

    `start_ns` is the start of the wrapper's attempt, or 0 for pings. `is_pending` means that the run may still succeed.
    A draft is being written, or was left by a crash.
    """

    path: str
    tenant_folder: str
    written_ns: int
    start_ns: int
    size: int
    is_pending: bool
    is_draft: bool


class Content(msgspec.Struct):
    """What a file holds."""

    job: str = ""
    pieces: list[Piece] = []


def tenant_folder(job: str) -> str:
    """Return the folder of a job's tenant."""
    return f"{ROOT}/{_hashed(parse_job_key(job).tenant)}"


class OutputStore:
    """The stored outputs of all tenants. Every method may block, and raises `DependencyError`."""

    def __init__(self, options: RunOutputOptions) -> None:
        self._options = options
        self.retention_ns = options.retention_days * _DAY_NS
        self.tenant_bytes = options.tenant_megabytes * 10**6

    def read(self, attempt: Attempt, now_ns: int) -> list[Piece]:
        """Return an attempt's output, or nothing if it has none or that has expired."""
        found = self._load(attempt.job, attempt)
        fresh = [file for file in found if file.written_ns + self.retention_ns > now_ns]
        return attempt.own(merged(piece for file in fresh for piece in found[file].pieces))

    def add(self, job: str, start_ns: int, pieces: Sequence[Piece], is_pending: bool, now_ns: int) -> int:
        """Add to an output, and return the size of its file. Pieces of a report that it already has are ignored."""
        found = self._load(job, start_ns)
        fresh = [file for file in found if file.written_ns + self.retention_ns > now_ns]
        stored = [piece for file in fresh for piece in found[file].pieces]
        reported = {piece.at_ns for piece in stored}
        content = Content(job, merged([*stored, *(piece for piece in pieces if piece.at_ns not in reported)]))
        size = self.write(content, start_ns, is_pending and all(file.is_pending for file in fresh), now_ns)
        for file in found:
            self.delete(file)
        return size

    def write(self, content: Content, start_ns: int, is_pending: bool, written_ns: int) -> int:
        """Write a new file, and return its size."""
        data = msgspec.json.encode(content)
        name = f"{written_ns}.{start_ns}.{len(data)}.{'pending' if is_pending else 'kept'}.{secrets.token_hex(4)}"
        files_at(self._options).put(f"{_job_folder(content.job)}/{name}", data)
        return len(data)

    def files(self, folder: str) -> list[OutputFile]:
        """Return the files below a folder, oldest first. Files that this class has not written are left out."""
        paths = (_PATH.fullmatch(f"{folder}/{name}") for name in files_at(self._options).names(folder))
        found = [
            OutputFile(path[0], path[1], int(path[2]), int(path[3]), int(path[4]), path[5] == "pending", bool(path[6]))
            for path in paths
            if path
        ]
        return sorted(found, key=lambda file: (file.written_ns, file.path))

    def content(self, file: OutputFile) -> Content:
        """Read a file. One that a power cut has damaged is empty."""
        try:
            return msgspec.json.decode(files_at(self._options).get(file.path), type=Content)
        except msgspec.DecodeError, UnicodeDecodeError:
            return Content()

    def delete(self, file: OutputFile) -> None:
        """Delete a file."""
        files_at(self._options).delete(file.path)

    def _load(self, job: str, wanted: Attempt | int, tries: int = _TRIES) -> dict[OutputFile, Content]:
        """Read the files of an attempt, or those with one start."""
        files = [file for file in self.files(_job_folder(job)) if not file.is_draft]
        start_ns = wanted if isinstance(wanted, int) else wanted.stored_start([file.start_ns for file in files])
        try:
            return {file: self.content(file) for file in files if file.start_ns == start_ns}
        except DependencyError:  # Another process may have replaced a file since it was listed.
            if tries == 1:
                raise
            return self._load(job, wanted, tries - 1)


def _job_folder(job: str) -> str:
    return f"{tenant_folder(job)}/{_hashed(job)}"


def _hashed(name: str) -> str:
    return sha256(name.encode()).hexdigest()[:32]
