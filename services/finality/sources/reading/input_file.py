"""Opens a file of job events once, and lets callers read it from the start as UTF-8 several times.

A pipe can be read only once, but source detection must inspect the first records before the real read. Data read from a
pipe is therefore buffered until `settle` announces the last read. `-` means standard input.

The content is always returned as UTF-8 with LF line endings and no byte order mark. gzip and zstd are decompressed,
UTF-16 and UTF-32 are transcoded, and bare CR line endings (from old spreadsheets) are converted.

Source: RFC 1952 and RFC 8878 (first bytes of gzip and zstd).
"""

from __future__ import annotations

import codecs
import gzip
import os
import stat
import sys
import zlib
from collections.abc import Callable, Iterator
from io import BufferedIOBase, BufferedReader, RawIOBase
from itertools import chain, count, islice
from pathlib import Path, PosixPath
from typing import IO, Any, NamedTuple, cast

from finality.core.errors import DependencyError, UsageError
from finality.formats.text_files import record_codec
from finality.sources.reading.unsupported_formats import refuse_packed, shown_path

_CHUNK = 1 << 20
_LOOK = 1 << 16  # leading bytes inspected to detect the line ending
_GZIP = b"\x1f\x8b"
_ZSTD = b"\x28\xb5\x2f\xfd"

MAX_RATIO = 500  # Job events compress 10 to 100 times, and gzip's own maximum is about 1,000.
_ALLOWED = 2 << 20  # Consecutive bytes that may exceed the ratio.
_STEP = 512


class InputFile(PosixPath):
    """A path that opens its file only once.

    It works as a normal path, and this package's readers reuse the open file.
    """

    limits_expansion = False  # Whether a compression bomb is rejected; see `_within_ratio`.
    _opening: _Opening | None = None
    _begun: _Begun | None = None

    def content(self) -> BufferedIOBase:
        """Return a stream of the content from the start. Raises the same errors as `open_input`."""
        if self._opening is None:
            self._opening = _Opening(self)
        return _as_utf8(self, self._opening.read_from_start())

    def settle(self) -> None:
        """Stop buffering a pipe, because the next `content` call is the last.

        Raises the same errors as `open_input`.
        """
        if self._opening is None:
            self._opening = _Opening(self)
        self._opening.keeps = False
        self._begun = None

    def shared(self, read: Callable[[InputFile], Iterator[Any]]) -> Iterator[Any]:
        """Return the items that `read` yields for this file.

        All calls before `settle` share one pass over the start of the file, because a single record may be as large as
        the file.
        """
        if self._opening is not None and not self._opening.keeps:
            return read(self)
        if self._begun is None:
            self._begun = _Begun([], read(self))
        return self._begun.from_start()

    @property
    def plain_size(self) -> int:
        """The size of a regular file on disk in bytes, or 0 for a pipe."""
        return self._opening.size if self._opening is not None else 0


class _Begun(NamedTuple):
    """The items read so far, and the iterator over the rest."""

    seen: list[Any]
    rest: Iterator[Any]

    def from_start(self) -> Iterator[Any]:
        for place in count():
            if place == len(self.seen):
                self.seen.extend(islice(self.rest, 1))
            if place == len(self.seen):
                return
            yield self.seen[place]


class _Opening:
    """An open file, with a buffer of the data already read if it is a pipe. While `keeps` is set, it can be reread."""

    def __init__(self, path: Path) -> None:
        self._path = path
        try:
            self._file: IO[bytes] = sys.stdin.buffer if str(path) == "-" else path.open("rb")
        except (OSError, ValueError) as error:
            raise DependencyError(
                f"{shown_path(path)}: cannot open it ({getattr(error, 'strerror', '') or error})"
            ) from None
        self._begin, self.size = _extent(self._file)
        self.keeps = True
        self._kept = bytearray()
        self._taken = 0  # bytes read from the pipe so far

    def __del__(self) -> None:
        if str(self._path) != "-" and hasattr(self, "_file"):
            self._file.close()

    def read_from_start(self) -> Iterator[bytes]:
        """Yield the file's bytes in chunks. Raises `UsageError` if a pipe's data is no longer buffered."""
        place = 0
        while piece := self._take(place):
            place += len(piece)
            yield piece

    def _take(self, place: int) -> bytes:
        if self._begin >= 0:
            return os.pread(self._file.fileno(), _CHUNK, self._begin + place)
        if place < len(self._kept):
            return bytes(self._kept[place : place + _CHUNK])
        if place < self._taken:
            raise UsageError(
                f"{shown_path(self._path)}: a pipe can be read only once; save it to a file, and specify that file"
            )
        piece = cast(BufferedReader, self._file).read1(_CHUNK)
        self._taken += len(piece)
        if self.keeps:
            self._kept += piece
        return piece


def _extent(file: IO[bytes]) -> tuple[int, int]:
    """Return the position and remaining size of a regular file, or (-1, 0) for a pipe."""
    try:
        told = os.fstat(file.fileno())
        if stat.S_ISREG(told.st_mode):
            return file.tell(), told.st_size - file.tell()
    except OSError:
        pass  # Standard input was replaced by an object without a file descriptor.
    return -1, 0


class _Pieces(RawIOBase):
    """Presents an iterator of byte chunks as a readable file."""

    def __init__(self, pieces: Iterator[bytes]) -> None:
        self._pieces = pieces
        self._rest = memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, target: Any) -> int:
        while not self._rest:
            piece = next(self._pieces, None)
            if piece is None:
                return 0
            self._rest = memoryview(piece)
        size = min(len(target), len(self._rest))
        target[:size] = self._rest[:size]
        self._rest = self._rest[size:]
        return size


def open_input(path: Path) -> BufferedIOBase:
    """Return a stream of the file's content as UTF-8, from the start.

    Raises `DependencyError` if the file cannot be opened, and `UsageError` for an unsupported compression or archive
    format.
    """
    return (path if isinstance(path, InputFile) else InputFile(path)).content()


def fetch(path: Path, take: Callable[[], bytes]) -> bytes:
    """Call `take` to read from a file.

    Raises `UsageError` for damaged gzip data and `DependencyError` for I/O errors.
    """
    try:
        return take()
    except (EOFError, zlib.error, gzip.BadGzipFile) as error:
        raise UsageError(f"{shown_path(path)}: damaged gzip file ({error}); copy it again") from None
    except OSError as error:
        raise DependencyError(f"{shown_path(path)}: cannot read it ({error.strerror or error})") from None


def _as_utf8(path: InputFile, pieces: Iterator[bytes]) -> BufferedIOBase:
    head, pieces = _look(path, pieces)
    if head.startswith((_GZIP, _ZSTD)):
        unpack = _from_gzip if head.startswith(_GZIP) else _from_zstd
        if path.limits_expansion:
            counted = _CountedReader(_Pieces(pieces), _CHUNK)
            pieces = _within_ratio(path, counted, unpack(path, counted))
        else:
            pieces = unpack(path, BufferedReader(_Pieces(pieces), _CHUNK))
        head, pieces = _look(path, pieces)
    refuse_packed(path, head)
    encoding, errors = record_codec(head)
    if encoding != "utf-8":
        texts = codecs.iterdecode(pieces, encoding, errors)
        head, pieces = _look(path, (text.encode("utf-8", errors) for text in texts))
    if b"\r" in head[:-1] and b"\n" not in head:
        pieces = (piece.replace(b"\r", b"\n") for piece in pieces)
    return BufferedReader(_Pieces(pieces), _CHUNK)


def _from_gzip(path: Path, packed: IO[bytes]) -> Iterator[bytes]:
    unpacked = gzip.GzipFile(fileobj=packed)
    return iter(lambda: unpacked.read1(_CHUNK), b"")


def _from_zstd(path: Path, packed: IO[bytes]) -> Iterator[bytes]:
    from compression import zstd  # Python can be built without it, and other files do not need it.

    unpacked = zstd.ZstdFile(packed)
    try:
        while piece := unpacked.read1(_CHUNK):
            yield piece
    except (EOFError, zstd.ZstdError) as error:
        raise UsageError(f"{shown_path(path)}: damaged zstd file ({error}); copy it again") from None


def _look(path: Path, pieces: Iterator[bytes]) -> tuple[bytes, Iterator[bytes]]:
    """Peek at enough leading bytes to detect the format. Return them and an iterator over the complete content."""
    head = b""
    while len(head) < 512 and (piece := fetch(path, lambda: next(pieces, b""))):
        head += piece
    return head[:_LOOK], chain([head], pieces)


class _CountedReader(BufferedReader):
    """Counts the compressed bytes. It hands them out in small steps, so that the count is close to what was used."""

    count = 0

    def read(self, size: int | None = -1) -> bytes:
        """Read at most `size` bytes."""
        piece = super().read(_STEP if size is None or size < 0 else min(size, _STEP))
        self.count += len(piece)
        return piece


def _within_ratio(path: Path, packed: _CountedReader, pieces: Iterator[bytes]) -> Iterator[bytes]:
    """Yield decompressed chunks, holding them back while the ratio is exceeded. Raises `UsageError` for a bomb."""
    held: list[bytes] = []
    size = begin = 0
    for piece in pieces:
        held.append(piece)
        size += len(piece)
        if size <= (packed.count - begin) * MAX_RATIO:
            yield from held
            held = []
            size = 0
            begin = packed.count
        elif size > _ALLOWED:
            raise UsageError(
                f"{shown_path(path)}: it expands more than {MAX_RATIO} times, like a compression bomb; if you trust "
                "the file, unpack it first"
            )
    yield from held
