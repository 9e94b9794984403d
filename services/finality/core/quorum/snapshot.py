"""A snapshot: the whole state of a partition at one digest entry, as one gzip file.

The first line is the commit record of the checkpoint that it was taken from (`state_topic.py`), which includes the
header item. Every further line is one state item. The `snapshots` topic and the archive store the same bytes.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator, Mapping
from hashlib import sha256
from itertools import chain
from typing import NamedTuple

from finality.core.hashing import DIGEST_BITS, item_sum
from finality.core.jobs.storage import Blobs
from finality.core.quorum.state_topic import CommitRecord, decode_commit, encode_commit

_GZIP = 31  # zlib's `wbits` for the gzip container
_CHUNK = 16_384  # compressed bytes that are expanded at a time, to at most 17 MB
_PART_BYTES = 900_000  # A part fits into one Kafka record.
_MAX_LINE = 64 * 2**20


class Snapshot(NamedTuple):
    """A partition's complete fold state as a gzip file, in numbered `parts` that may be on disk.

    `marker` is the commit record that locates it in both logs, and `origin` says where it was read, for messages.
    """

    marker: CommitRecord
    parts: Mapping[int, bytes]
    origin: str = ""

    def items(self) -> Iterator[bytes]:
        """Every state item, the header first. Raises `ValueError` if the file is damaged."""
        lines = _lines(self.parts)
        next(lines)
        return chain((self.marker.header,), lines)


class Unreadable(NamedTuple):
    """A stored snapshot that is damaged."""

    origin: str
    reason: str


def items_match(marker: CommitRecord, items: Iterable[bytes]) -> bool:
    """Whether the items, which include the header item, add up to the digest in a commit record."""
    total = sum(map(item_sum, items)) % 2**DIGEST_BITS
    return sha256(total.to_bytes(DIGEST_BITS // 8, "big")).hexdigest() == marker.digest


def snapshot_of(marker: CommitRecord, items: Iterable[bytes], origin: str = "", parts: Blobs | None = None) -> Snapshot:
    """The snapshot of a checkpoint. `items` excludes the header item. The file is written to the empty `parts`."""
    parts = {} if parts is None else parts
    packer = zlib.compressobj(1, wbits=_GZIP)
    rest = bytearray()
    for line in chain((encode_commit(marker),), items):
        rest += packer.compress(line + b"\n")
        while len(rest) > _PART_BYTES:
            parts[len(parts)] = bytes(rest[:_PART_BYTES])
            del rest[:_PART_BYTES]
    parts[len(parts)] = bytes(rest + packer.flush())
    return Snapshot(marker, parts, origin)


def in_order(parts: Mapping[int, bytes]) -> Iterator[bytes]:
    """Yield the parts of a file by their number."""
    return (parts[number] for number in sorted(parts))


def hash_of(parts: Mapping[int, bytes]) -> str:
    """The SHA-256 of a file, in hex."""
    whole = sha256()
    for part in in_order(parts):
        whole.update(part)
    return whole.hexdigest()


def read_snapshot(parts: Mapping[int, bytes], origin: str) -> Snapshot | Unreadable:
    """The snapshot in a file. Only its commit record is checked here."""
    try:
        marker = decode_commit(next(_lines(parts), b""))
    except ValueError as error:
        return Unreadable(origin, str(error))
    if marker is None or marker.tip is None:
        return Unreadable(origin, "its commit record was changed")
    return Snapshot(marker, parts, origin)


def _lines(parts: Mapping[int, bytes]) -> Iterator[bytes]:
    unpacker = zlib.decompressobj(_GZIP)
    rest = b""
    for chunk in (part[at : at + _CHUNK] for part in in_order(parts) for at in range(0, len(part), _CHUNK)):
        try:
            *lines, rest = (rest + unpacker.decompress(chunk)).split(b"\n")
        except zlib.error:
            raise ValueError("it cannot be decompressed") from None
        if len(rest) > _MAX_LINE:
            raise ValueError("an item is longer than 64 MiB")
        yield from lines
    if rest or not unpacker.eof:
        raise ValueError("it is truncated")
