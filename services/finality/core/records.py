"""Defines Kafka records and Finality's record headers: kinds, source coordinates and copy positions.

A record's *kind* is in a header, so that undecodable raw bytes can be carried unchanged in the value. Its *source
coordinates* identify where the writer read the record, and which record the writer sent to this partition before it.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, NamedTuple

import msgspec

from finality.core.errors import Rejected

KIND = "fn-kind"
SOURCE = "fn-src"
COPY = "fn-copy"
CAUSE = "fn-cause"
FAULT = "fn-fault-"  # prefix of the headers `detail`, `field`, `found`, `wanted` and `job` of a rejected record
FORCED = "fn-forced"  # on the command of a forced failover: how the old site was stopped
TRACE = "traceparent"
HISTORY = "fn-history"  # "true" on a source record that is imported as history
ADMITTED = "fn-admitted"  # on a source record that ingest does not count against its tenant's rate limit
SENDER = "fn-sender"  # the last header of a source record from the API: a key ID, a signature and the sender
PART = "fn-part"  # `K/N` on the parts of a rejected record that did not fit into one
RAW = "fn-raw-"  # before the name of each header that a rejected record had in its source topic

GENESIS = b"genesis"
EVENT = b"event"
PACK = b"pack"  # many events, see `core/log/packs.py`
REJECTED = b"rejected"
TICK = b"tick"
CHECKPOINT = b"checkpoint"  # The fold responds to it with a digest entry.
COMMAND = b"command"
EVIDENCE = b"evidence"  # from the validator, see `core/log/cross_run_evidence.py`
LEADER = b"leader"
BLOCK = b"block"
SEED = b"seed"  # the first record of a site that starts from a verified state; it has no position

# The numbers have a bounded length, because they are hashed and every reader must accept the same ones.
_SOURCE = re.compile(
    r"([!-~]{1,249}) ([0-9]{1,9}) (-?[0-9]{1,9}) ([0-9]{1,18})\.([0-9]{1,9})"
    r" (?:<([0-9]{1,18})\.([0-9]{1,9})|\^(-?[0-9]{1,18}))"
)
_COPY = re.compile(rb"([0-9]{1,18}) (-?[0-9]{1,18})")

Headers = Sequence[tuple[str, bytes | None]]


class Record(msgspec.Struct, frozen=True, gc=False):
    """One record read from Kafka. `timestamp` is the append time in ms. It and `leader_epoch` are -1 if unknown."""

    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    headers: Headers
    timestamp: int = -1
    leader_epoch: int = -1


class Coordinate(NamedTuple):
    """The position of an event in a source partition, ordered by (offset, ordinal).

    `offset` is the source record's Kafka offset, and `ordinal` numbers the events produced from that record.
    """

    offset: int
    ordinal: int


class SourceMark(NamedTuple):
    """The content of the source header.

    `topic` is a Kafka topic ID (22 characters) or the name of a file replay. `before` is the coordinate of the previous
    record that this writer sent from this source partition to this input partition. It is None for the first record of
    a session, and `base` is then the offset below which all records were acknowledged.
    """

    topic: str
    partition: int
    leader_epoch: int
    at: Coordinate
    before: Coordinate | None
    base: int


def encode_source(mark: SourceMark) -> bytes:
    """Encode a source header as `topic partition epoch offset.ordinal <offset.ordinal` or `… ^base`."""
    if mark.before is None:
        tail = f"^{mark.base}"
    else:
        tail = f"<{mark.before.offset}.{mark.before.ordinal}"
    at = mark.at
    text = f"{mark.topic} {mark.partition} {mark.leader_epoch} {at.offset}.{at.ordinal} {tail}"
    return text.encode("ascii")


def decode_source(header: bytes) -> SourceMark:
    """Decode a source header. Raises `Rejected` (BAD_COORDINATES)."""
    topic, partition, epoch, offset, ordinal, first, second, base = _source_fields(header)
    return SourceMark(
        topic,
        int(partition),
        int(epoch),
        Coordinate(int(offset), int(ordinal)),
        None if first is None else Coordinate(int(first), int(second)),
        -1 if base is None else int(base),
    )


def decode_place(header: bytes) -> tuple[tuple[str, int], Coordinate, tuple[int, int] | None]:
    """Decode the parts of a source header that the fold needs: (topic, partition), the coordinate and its predecessor.

    Raises `Rejected`, as `decode_source` does.
    """
    topic, partition, _, offset, ordinal, first, second, _ = _source_fields(header)
    before = None if first is None else (int(first), int(second))
    return (topic, int(partition)), Coordinate(int(offset), int(ordinal)), before


def _source_fields(header: bytes) -> tuple[Any, ...]:
    match = _SOURCE.fullmatch(header.decode("latin-1"))
    if match is None:
        raise Rejected("BAD_COORDINATES", repr(header[:80]))
    return match.groups()


class CopyMark(NamedTuple):
    """The content of the copy header: the position, which is the same at every site, and the offset at the
    source site.
    """

    position: int
    offset: int


def encode_copy(mark: CopyMark) -> bytes:
    """Encode a copy header as `position offset`.

    In a copy of the certified log, the position counts accepted records.
    """
    return b"%d %d" % mark


def decode_copy(header: bytes | None) -> CopyMark | None:
    """Decode a copy header, or return None if it is malformed. Readers do not accept such a record."""
    match = _COPY.fullmatch(header or b"")
    return CopyMark(int(match[1]), int(match[2])) if match else None


class Out(msgspec.Struct, frozen=True, gc=False):
    """A record to write to a derived topic.

    `place` is its index or position in the source, and increases from record to record. `timestamp` is in ms since the
    epoch, and 0 means the time of the write.
    """

    place: int
    key: bytes | None
    value: bytes | None
    headers: Headers
    timestamp: int = 0


def committed_under(topic_id: str, offset: int, stored_id: str | None) -> int:
    """Return a committed offset if it belongs to the topic `topic_id`, or -1 if it was stored for a deleted topic of
    the same name.

    Older releases stored no topic ID, and their offsets count as valid. After a failover, the ID is followed by `@` and
    the epoch.
    """
    return offset if (stored_id or "").partition("@")[0] in ("", topic_id) else -1
