"""How the state of a fold lies in the compacted topic `state`. Pure.

A *flush* is one transaction: the items that changed, then a *commit record*. What a reader has read counts when its
commit record comes, so a flush is never seen in part.

| key | value |
| --- | --- |
| an item's key (`state.py`) | `position body`: the digest's position that found it changed, canonical JSON |
| the same, when the body is too large for one record | `position +pieces piece`; the others under `key NUL number` |
| any of these | null: the item is gone |
| `marker` | `seal marker`: SHA-256 of the JSON that follows |

The header item changes at every digest and stands in the commit record. A commit record holds what it takes to go on
behind it, and to prove that this is allowed: the input record at which the digest was taken, with what acceptance held
before it, and the block that certified the digest, with the tip before it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from hashlib import sha256

import msgspec

from finality.core.hashing import encode
from finality.core.jobs.sorted_runs import MANY, SortedRuns
from finality.core.log.accept_blocks import LogTip
from finality.core.log.accept_input import InputTip
from finality.core.records import Record

__all__ = ["MARKER", "CommitRecord", "Contents", "Held", "decode_commit", "encode_commit", "held_in", "records_of"]

MARKER = b"marker"
Held = dict[bytes, int]  # of each item record in the topic: its key, and the hash of its value behind the position
_Values = dict[bytes, bytes | None]
_Row = tuple[bytes, int, bytes | None]  # key, age, value
_PIECE = 900_000  # bytes


class CommitRecord(msgspec.Struct, forbid_unknown_fields=True):
    """The fold after the input record at a digest position.

    index, chain: last entry made up to there. before, after: acceptance around that record; offset: where it lies.
    block_offset: of the block that certified `index`, -1 while there is none; tip, log_records: acceptance before it.
    """

    position: int
    offset: int
    before: InputTip
    after: InputTip
    index: int
    chain: bytes
    digest: str
    items: int
    header: bytes
    block_offset: int = -1
    tip: LogTip | None = None
    log_records: int = 0


_marker_decoder = msgspec.json.Decoder(CommitRecord)


def encode_commit(marker: CommitRecord) -> bytes:
    """The value of a commit record."""
    body = encode(marker)
    return sha256(body).hexdigest().encode() + b" " + body


def decode_commit(value: bytes) -> CommitRecord | None:
    """The commit record in a value, None when it is none or was changed."""
    seal, _, body = value.partition(b" ")
    if sha256(body).hexdigest().encode() != seal:
        return None
    try:
        return _marker_decoder.decode(body)
    except (msgspec.DecodeError, ValueError, RecursionError):
        return None


def records_of(item: bytes) -> Iterator[tuple[bytes, bytes]]:
    """(key, value without its position) of the records that hold an item."""
    key, _, body = item.partition(b"\0")
    if len(body) <= _PIECE:
        yield key, body
        return
    pieces = [body[at : at + _PIECE] for at in range(0, len(body), _PIECE)]
    yield key, b"+%d %b" % (len(pieces), pieces[0])
    for number, piece in enumerate(pieces[1:], 1):
        yield key + b"\0%d" % number, piece


def held_in(records: Iterable[Record]) -> tuple[Held, int]:
    """What the committed records of a partition leave: its item records, and the position of the last commit record, 0
    when none can be read."""
    held: Held = {}
    position = 0
    for record in records:
        key = record.key or b""
        if record.value is None:
            held.pop(key, None)
        elif key != MARKER:
            held[key] = hash(record.value.partition(b" ")[2])
        else:
            marker = decode_commit(record.value)
            position = marker.position if marker is not None else 0
    return held, position


class Contents:
    """What a partition of `state` says up to its last commit record. Feeds on its committed records in order.

    records: how many were read. marker: the value of the last commit record, None before the first. is_ordered: `items`
    gives the finished jobs in the order of their outcomes.
    """

    def __init__(self) -> None:
        self.is_ordered = False
        self.records = 0
        self.marker: bytes | None = None
        self._values: _Values = {}  # the last word on each key; None = gone, though it stands in a run
        self._flush: _Values = {}  # read, its commit record has not come yet
        self._runs = SortedRuns(list[_Row])  # of what there was too much of
        self._counting = 0  # runs whose commit record was read

    def read(self, key: bytes | None, value: bytes | None) -> None:
        """Take the next record."""
        self.records += 1
        if key != MARKER:
            self._flush[key or b""] = value
            if len(self._flush) == MANY:
                self._pack_values()
                self._pack(self._flush)
            return
        self.marker = value
        self._counting = len(self._runs)
        for name, content in self._flush.items():
            if content is not None or self._counting:
                self._values[name] = content
            else:
                self._values.pop(name, None)
        self._flush.clear()
        if len(self._values) >= MANY:
            self._pack_values()

    def read_all(self, records: Sequence[tuple[bytes | None, bytes | None]]) -> None:
        """Take the next records, each as its key and its value."""
        for key, value in records:
            Contents.read(self, key, value)

    def _pack_values(self) -> None:
        if self._values:
            self._pack(self._values)
            self._counting = len(self._runs)

    def _pack(self, values: _Values) -> None:
        """A run whose rows stand before those of older runs with the same key."""
        age = -len(self._runs)
        self._runs.add([(key, age, value) for key, value in values.items()])
        values.clear()

    def rows(self) -> Iterator[tuple[bytes, bytes]]:
        """The item records that count, as they lie there, in order of their keys."""
        age = -len(self._runs)
        last: bytes | None = None
        for key, _, value in self._runs.merged(
            self._counting, sorted([(key, age, value) for key, value in self._values.items()])
        ):
            if key != last and value is not None:
                yield key, value
            last = key

    @property
    def values(self) -> Mapping[bytes, bytes]:
        """The same as a mapping, which takes much memory where there are many."""
        return dict(self.rows())

    def items(self) -> Iterator[bytes]:
        """The items, without the header. Raises ValueError for what is no item's record."""
        large: dict[bytes, bytes] = {}  # pieces of an item, which follow each other
        whole = b""
        for key, value in self.rows():
            if b"\0" in key:
                large[key] = value
                continue
            if whole:
                yield _joined(whole, large)
            large, whole = {}, b""
            _, _, body = value.partition(b" ")
            if body[:1] == b"+":
                large[key], whole = body, key
            else:
                yield key + b"\0" + body
        if whole:
            yield _joined(whole, large)


def _joined(key: bytes, pieces: Mapping[bytes, bytes]) -> bytes:
    """An item from its pieces; there may be others, of what it was before."""
    count, _, first = pieces[key][1:].partition(b" ")
    parts = [key, b"\0", first]
    for number in range(1, int(count)):
        piece = pieces.get(key + b"\0%d" % number)
        if piece is None:
            raise ValueError(f"piece {number} of item {key[:80]!r} is missing")
        parts.append(piece.partition(b" ")[2])
    return b"".join(parts)
