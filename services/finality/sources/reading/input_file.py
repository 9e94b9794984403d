"""A file of job events, opened once: its content as UTF-8 from the beginning, however often it is asked for.

A pipe can be read only once, and finding a file's source means looking at its first records before they are read. So
what was read of a pipe is kept until `settle` says that the next reading is the last one. `-` is standard input.

Whatever the file is saved as, its content is given as UTF-8 without a byte order mark and with lines that end in LF:
gzip and zstd are unpacked, UTF-16 and UTF-32 recoded, lines that end in CR alone (as old spreadsheets write) mended.

Source: Unicode 17, section 23.8 (byte order marks); RFC 1952 and RFC 8878 (first bytes of gzip and zstd).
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
from itertools import count, islice
from pathlib import Path, PosixPath
from typing import IO, Any, NamedTuple, cast

from finality.core.errors import DependencyError, UsageError
from finality.sources.reading.expansion import CountedReader, within_ratio
from finality.sources.reading.other_forms import refuse_packed, shown_path

__all__ = ["InputFile", "fetch", "open_input"]

_CHUNK = 1 << 20
_LOOK = 1 << 16  # of the beginning, by which line ends are told
_GZIP, _ZSTD = b"\x1f\x8b", b"\x28\xb5\x2f\xfd"
_MARKS = (  # UTF-32 first: its mark begins with that of UTF-16
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)


class InputFile(PosixPath):
    """A path whose file is opened once. It stands wherever a path does; readers of this room see the difference."""

    limits_expansion = False  # Whether a compression bomb is rejected; see `expansion.py`.
    _opening: _Opening | None = None
    _begun: _Begun | None = None

    def content(self) -> BufferedIOBase:
        """The content from its beginning. Errors as `open_input`."""
        if self._opening is None:
            self._opening = _Opening(self)
        return _as_utf8(self, self._opening.read_from_start())

    def settle(self) -> None:
        """The next `content` is the last one: nothing more of a pipe needs to be kept. Errors as `open_input`."""
        if self._opening is None:
            self._opening = _Opening(self)
        self._opening.keeps = False
        self._begun = None

    def shared(self, read: Callable[[InputFile], Iterator[Any]]) -> Iterator[Any]:
        """What `read` gives of the file. All who ask before `settle` share one reading of its beginning, for a single
        record may be as long as the file."""
        if self._opening is not None and not self._opening.keeps:
            return read(self)
        if self._begun is None:
            self._begun = _Begun([], read(self))
        return self._begun.from_start()

    @property
    def plain_size(self) -> int:
        """Bytes of a regular file as it lies on disk; 0 for a pipe."""
        return self._opening.size if self._opening is not None else 0


class _Begun(NamedTuple):
    """What was read so far, and what goes on with it."""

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
    """An open file, and what was read of it where it cannot be read twice. keeps: it may be read again."""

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
        self._taken = 0  # bytes that a pipe has given

    def __del__(self) -> None:
        if str(self._path) != "-" and hasattr(self, "_file"):
            self._file.close()

    def read_from_start(self) -> Iterator[bytes]:
        """The bytes of the file in pieces. Raises `UsageError` where a pipe does not hold them any more."""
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
    """Where a regular file stands, and how much is left of it; (-1, 0) for a pipe, which knows neither."""
    try:
        told = os.fstat(file.fileno())
        if stat.S_ISREG(told.st_mode):
            return file.tell(), told.st_size - file.tell()
    except OSError:
        pass  # a stand-in for standard input, without a file behind it
    return -1, 0


class _Pieces(RawIOBase):
    """Pieces of bytes as a file."""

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
    """The content of a file as UTF-8, from its beginning.

    Raises `DependencyError` where it cannot be opened, `UsageError` where it is packed in a form that is not read.
    """
    return (path if isinstance(path, InputFile) else InputFile(path)).content()


def fetch(path: Path, take: Callable[[], bytes]) -> bytes:
    """What `take` reads of a file. Raises `UsageError` for damaged gzip, `DependencyError` for a broken disk."""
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
            counted = CountedReader(_Pieces(pieces), _CHUNK)
            pieces = within_ratio(path, counted, unpack(path, counted))
        else:
            pieces = unpack(path, BufferedReader(_Pieces(pieces), _CHUNK))
        head, pieces = _look(path, pieces)
    refuse_packed(path, head)
    coding = next((name for mark, name in _MARKS if head.startswith(mark)), "") or _unmarked(head)
    if coding:
        head, pieces = _look(path, _recoded(pieces, coding))
    if head.startswith(codecs.BOM_UTF8):
        pieces = _without(pieces, len(codecs.BOM_UTF8))
    if b"\r" in head[:-1] and b"\n" not in head:
        pieces = (piece.replace(b"\r", b"\n") for piece in pieces)
    return BufferedReader(_Pieces(pieces), _CHUNK)


def _from_gzip(path: Path, packed: IO[bytes]) -> Iterator[bytes]:
    unpacked = gzip.GzipFile(fileobj=packed)
    return iter(lambda: unpacked.read1(_CHUNK), b"")


def _from_zstd(path: Path, packed: IO[bytes]) -> Iterator[bytes]:
    if sys.version_info >= (3, 14):
        from compression import zstd
    else:
        from backports import zstd
    unpacked = zstd.ZstdFile(packed)
    try:
        while piece := unpacked.read1(_CHUNK):
            yield piece
    except (EOFError, zstd.ZstdError) as error:
        raise UsageError(f"{shown_path(path)}: damaged zstd file ({error}); copy it again") from None


def _look(path: Path, pieces: Iterator[bytes]) -> tuple[bytes, Iterator[bytes]]:
    """The first bytes, enough to tell the form, and all pieces with them."""
    head = b""
    while len(head) < 512 and (piece := fetch(path, lambda: next(pieces, b""))):
        head += piece
    return head[:_LOOK], _chained(head, pieces)


def _chained(head: bytes, pieces: Iterator[bytes]) -> Iterator[bytes]:
    if head:
        yield head
    yield from pieces


def _without(pieces: Iterator[bytes], count: int) -> Iterator[bytes]:
    yield next(pieces)[count:]
    yield from pieces


def _unmarked(head: bytes) -> str:
    """UTF-16 without a mark, by the empty half of its first characters; "" for anything else."""
    first = head[:4]
    if len(first) == 4 and first[1] == first[3] == 0 and first[0] and first[2]:
        return "utf-16-le"
    if len(first) == 4 and first[0] == first[2] == 0 and first[1] and first[3]:
        return "utf-16-be"
    return ""


def _recoded(pieces: Iterator[bytes], coding: str) -> Iterator[bytes]:
    decoder = codecs.getincrementaldecoder(coding)("replace")
    for piece in pieces:
        if text := decoder.decode(piece):
            yield text.encode()
    if text := decoder.decode(b"", final=True):
        yield text.encode()
