"""Where an archive's files are kept. A file appears completely or not at all, and is never changed."""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Protocol

from msgspec.structs import replace

from finality.core.errors import DependencyError, UsageError
from finality.features.archive.bucket_tamper_check import VersionReport
from finality.formats.private_files import private
from finality.options import ArchiveOptions
from finality.settings import Context


class Store(Protocol):
    """The interface of an archive's file storage. All methods raise `DependencyError` while it is unavailable."""

    location: str

    def put(self, path: str, data: bytes) -> None:
        """Write a file durably."""

    def get(self, path: str) -> bytes:
        """Read a file."""

    def names(self, folder: str, after: str = "") -> list[str]:
        """The sorted names of the files in a folder, starting after a name. A missing folder is empty."""

    def versions(self) -> VersionReport:
        """The files that were deleted or replaced, as far as the storage remembers."""


class FolderStore:
    """Stores an archive's files in a local folder."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self.location = str(root)

    def put(self, path: str, data: bytes) -> None:
        """Write a private file atomically, and sync it and its folder to disk."""
        target = self._root / path
        draft = target.with_name(f".{secrets.token_hex(8)}.tmp")
        with self._translated(f"write {path}"):
            target.parent.mkdir(parents=True, exist_ok=True)
            try:
                with open(draft, "wb", opener=private) as file:
                    file.write(data)
                    file.flush()
                    os.fsync(file.fileno())
                draft.replace(target)
            finally:
                draft.unlink(missing_ok=True)
            folder = os.open(target.parent, os.O_RDONLY)
            try:
                os.fsync(folder)
            finally:
                os.close(folder)

    def get(self, path: str) -> bytes:
        """Read a file."""
        with self._translated(f"read {path}"):
            return (self._root / path).read_bytes()

    def names(self, folder: str, after: str = "") -> list[str]:
        """List the names of the files in a folder in sorted order, starting after the name `after`."""
        with self._translated(f"list {folder}"):
            try:
                return sorted(name for name in os.listdir(self._root / folder) if name > after and name[0] != ".")
            except FileNotFoundError:
                return []

    def versions(self) -> VersionReport:
        """Return an empty report, because a folder keeps no file versions."""
        return VersionReport()

    @contextmanager
    def _translated(self, action: str) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise DependencyError(f"archive {self.location}: cannot {action}: {error.strerror}") from None


def options_of(context: Context) -> ArchiveOptions:
    """Return the archive settings, with a relative folder resolved against the configuration file's folder."""
    options = context.archive
    if not options.location or "://" in options.location:
        return options
    return replace(options, location=str(Path(context.path).parent / options.location))


def open_store(options: ArchiveOptions) -> Store:
    """The store at `options.location`. This connects to nothing. Raises `UsageError`."""
    scheme, separator, _ = options.location.partition("://")
    if not options.location:
        raise UsageError("no archive is configured; set archive.location to a folder or to s3://BUCKET/PREFIX")
    if not separator:
        return FolderStore(Path(options.location))
    if scheme != "s3":
        raise UsageError(f"an archive cannot be at a {scheme}:// URL; use a folder or s3://BUCKET/PREFIX")
    try:
        from finality.features.archive.bucket import BucketStore
    except ImportError:
        raise UsageError("an archive in a bucket needs the extra 's3'; run: pip install 'finality[s3]'") from None
    return BucketStore(options)
