"""The names and contents of an archive's files; docs/recover/VERIFY.md specifies them.

A *stream* is the copy of one site's topics in one generation. A *track* is one partition of one topic in a stream. The
name of every file ends with a hash of its bytes, and the names alone say which offsets a track has.
"""

from __future__ import annotations

import gzip
import re
import zlib
from bisect import insort
from collections.abc import Iterable, Iterator, Sequence
from hashlib import sha256
from io import BytesIO
from itertools import islice
from typing import NamedTuple

import msgspec

from finality.core.errors import IntegrityFault, UsageError
from finality.core.log.accept_input import Home
from finality.core.log.control_topic import ControlLog
from finality.core.log.genesis import decode_genesis
from finality.core.quorum.snapshot import Snapshot, Unreadable, in_order, read_snapshot
from finality.core.records import Record
from finality.features.archive.store import Store

FORMAT = 1
SEGMENT_BYTES = 16 * 2**20  # A segment ends with the record that takes it past this size, before compression.
_MAX_LINE = 16 * 2**20
_FILE = re.compile(r"([0-9]{19})-([0-9]{19})-([0-9]{13})-([0-9a-f]{32})\.(ndjson\.gz|gap|state\.gz)")
_STREAM = re.compile(r"[a-z0-9][a-z0-9.-]*-([0-9a-f]{32})\.json")


class Stream(msgspec.Struct, frozen=True):
    """The archived copy of one site's topics in one generation.

    `topics` is a hash of Kafka's topic IDs, so that recreated topics start a new stream. `started` is in ms.
    """

    format: int
    site: str
    generation: int
    topics: str
    started: int
    genesis: str

    @property
    def name(self) -> str:
        """The name of the stream's folders in the archive."""
        return f"{self.site}.g{self.generation}.{self.topics}"

    @property
    def home(self) -> Home:
        """The site and generation from which the stream's records were read."""
        return Home(self.site, self.generation)

    @property
    def partitions(self) -> int:
        """How many partitions the installation has."""
        return decode_genesis(self.genesis.encode()).partitions

    def save(self, store: Store) -> None:
        """Add the stream to an archive."""
        data = msgspec.json.encode(self)
        store.put(f"streams/{self.name}-{_hash(data)}.json", data)


def streams_in(store: Store) -> list[Stream]:
    """Return the archive's streams (copies of a site's topics), oldest first.

    Raises `UsageError` for a newer format.
    """
    found: dict[str, Stream] = {}
    for match in filter(None, map(_STREAM.fullmatch, store.names("streams"))):
        data = _checked(store, f"streams/{match[0]}", match[1])
        try:
            if (version := msgspec.json.decode(data, type=dict).get("format")) != FORMAT:
                raise UsageError(f"archive {store.location} has format {version}; install a release that supports it")
            stream = msgspec.json.decode(data, type=Stream)
            decode_genesis(stream.genesis.encode())
        except msgspec.DecodeError:
            raise _damaged(store, f"streams/{match[0]} is malformed") from None
        found.setdefault(stream.name, stream)
    return sorted(found.values(), key=lambda stream: stream.started)


class File(NamedTuple):
    """An archive file, as described by its name.

    A segment or a gap covers the offsets first <= x < end. For a snapshot, both are the next offset of the input.
    `time` is that of a segment's last record, or when a gap was found or a snapshot was taken, in ms.
    """

    first: int
    end: int
    time: int
    digest: str
    extension: str

    @property
    def name(self) -> str:
        """The file's name, which encodes its offsets, time and hash."""
        return f"{self.first:019}-{self.end:019}-{self.time:013}-{self.digest}.{self.extension}"


class Span(NamedTuple):
    """The offsets first <= x < end."""

    first: int
    end: int


class _Line(msgspec.Struct, forbid_unknown_fields=True):
    """A Kafka record as one JSON line of a segment file. Bytes are stored as strings with one character per byte."""

    offset: int
    timestamp: int
    key: str | None
    value: str | None
    headers: list[tuple[str, str | None]]


_lines = msgspec.json.Decoder(_Line)


def line_of(record: Record) -> bytes:
    """Encode a Kafka record as one JSON line of a segment file."""
    headers = [(name, _text(content)) for name, content in record.headers]
    line = _Line(record.offset, record.timestamp, _text(record.key), _text(record.value), headers)
    return msgspec.json.encode(line) + b"\n"


class Track:
    """The archived files of one partition of one topic.

    `kind` is control, input, log, notes or snapshots. `files` is in offset order, as of the last `refresh`.
    """

    def __init__(self, store: Store, stream: Stream, kind: str, partition: int) -> None:
        self._store = store
        self.partition = partition
        self.folder = f"{kind}/{stream.name}/{partition}"
        self.files: list[File] = []
        self._checked: set[File] = set()
        self.refresh()

    def refresh(self) -> None:
        """Add the files that were written since the last call, by this process or another."""
        names = self._store.names(self.folder, self.files[-1].name if self.files else "")
        for match in filter(None, map(_FILE.fullmatch, names)):
            self.files.append(File(int(match[1]), int(match[2]), int(match[3]), match[4], match[5]))

    @property
    def end(self) -> int | None:
        """The first offset that is not archived yet, or None if the partition has no files."""
        return max((file.end for file in self.files), default=None)

    @property
    def gaps(self) -> list[File]:
        """The ranges that retention deleted before they were archived."""
        return [file for file in self.files if file.extension == "gap"]

    def spans(self) -> list[Span]:
        """The unbroken ranges of archived offsets. Raises `IntegrityFault` if a file is missing between them."""
        found: list[Span] = []
        covered = self.files[0].first if self.files else 0
        for file in self.files:
            if file.first > covered:
                raise _damaged(self._store, f"{self.folder} has no file for the offsets {covered} to {file.first - 1}")
            covered = max(covered, file.end)
            if file.extension == "gap":
                continue
            if found and file.first <= found[-1].end:
                found[-1] = Span(found[-1].first, max(found[-1].end, file.end))
            else:
                found.append(Span(file.first, file.end))
        return found

    # -- writing ------------------------------------------------------------------------------

    def add_segment(self, span: Span, time: int, lines: Sequence[bytes]) -> int:
        """Write records as a segment file, and return its size.

        The same records always get the same file name, so two writers do not store them twice.
        """
        return self._add(span, time, "ndjson.gz", gzip.compress(b"".join(lines), 3, mtime=0))

    def add_gap(self, span: Span, now: int) -> None:
        """Record that these offsets are lost."""
        self._add(span, now, "gap", b"")

    def add_snapshot(self, snapshot: Snapshot, now: int) -> int:
        """Write a snapshot. Returns its size."""
        after = snapshot.marker.offset + 1
        return self._add(Span(after, after), now, "state.gz", b"".join(in_order(snapshot.parts)))

    def _add(self, span: Span, time: int, extension: str, data: bytes) -> int:
        file = File(*span, min(max(time, 0), 10**13 - 1), _hash(data), extension)
        self._store.put(f"{self.folder}/{file.name}", data)
        insort(self.files, file)
        return len(data)

    # -- reading ------------------------------------------------------------------------------

    def records(self, start: int, end: int | None = None) -> Iterator[Record]:
        """The records with start <= offset < end, each once. Raises `IntegrityFault` for a damaged file."""
        for file in self.files:
            if file.extension == "gap" or file.end <= start or (end is not None and file.first >= end):
                continue
            for record in self._decoded(file):
                if record.offset >= start and (end is None or record.offset < end):
                    yield record
            start = file.end

    def snapshots(self, files: Iterable[File] | None = None) -> Iterator[Snapshot | Unreadable]:
        """Read the state snapshots in `files`, or in all of the partition's files."""
        for file in self.files if files is None else files:
            yield read_snapshot({0: self.read(file)}, f"the snapshot {self.folder}/{file.name}")

    def read(self, file: File) -> bytes:
        """A file's bytes. Raises `IntegrityFault` unless they have the hash in its name."""
        data = _checked(self._store, f"{self.folder}/{file.name}", file.digest)
        self._checked.add(file)
        return data

    def check_unread(self) -> None:
        """Check the hash of every file that has not been read. Raises `IntegrityFault`."""
        for file in self.files:
            if file not in self._checked:
                self.read(file)

    def _decoded(self, file: File) -> Iterator[Record]:
        try:
            with gzip.open(BytesIO(self.read(file))) as text:
                for line in islice(iter(lambda: text.readline(_MAX_LINE), b""), file.end - file.first):
                    row = _lines.decode(line)
                    headers = [(name, _bytes(content)) for name, content in row.headers]
                    yield Record(self.partition, row.offset, _bytes(row.key), _bytes(row.value), headers, row.timestamp)
        except OSError, EOFError, zlib.error, ValueError:
            raise _damaged(self._store, f"{self.folder}/{file.name} is malformed") from None


def control_of(store: Store, stream: Stream) -> ControlLog:
    """Read an archived site's administrative commands from its copy of the control topic."""
    track = Track(store, stream, "control", 0)
    control = ControlLog()
    track.spans()
    for record in track.records(0):
        control.read(record)
    return control


def _checked(store: Store, path: str, digest: str) -> bytes:
    data = store.get(path)
    if _hash(data) != digest:
        raise _damaged(store, f"{path} does not match the hash in its name")
    return data


def _damaged(store: Store, what: str) -> IntegrityFault:
    return IntegrityFault("ARCHIVE_DAMAGED", f"archive {store.location}: {what}; restore that file from a backup")


def _hash(data: bytes) -> str:
    return sha256(data).hexdigest()[:32]


def _text(data: bytes | None) -> str | None:
    return None if data is None else data.decode("latin-1")


def _bytes(text: str | None) -> bytes | None:
    return None if text is None else text.encode("latin-1")
