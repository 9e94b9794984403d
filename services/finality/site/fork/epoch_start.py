"""Finds the entry of an epoch command in a certified log by binary search.

Each log record has its epoch, which never decreases among accepted records. Records that were not accepted are close to
the boundary, because a fenced writer soon stops, so the entries around it are read too. A caller that continues from
the result recomputes the chain values. All I/O goes through the `Partition` that is passed in.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from finality.core.errors import IntegrityFault
from finality.core.log.accept_blocks import Block, Leader, LogRecord, decode_log_record
from finality.core.log.read_entries import CertifiedEntry, entries_of
from finality.core.log.source_offsets import Marks
from finality.core.records import COPY, Coordinate, Record
from finality.site.fork.partition_reader import Partition

_REACHES = (64, 4_096)  # How many records are read on each side of the boundary.
_OPERATIONS = (b'"op":"epoch"', b'"op":"sources"')


class Certified(NamedTuple):
    """A position in the input log, with the chain value that the voters certified there."""

    position: int
    chain: bytes


class Opening(NamedTuple):
    """The entry that makes a site active.

    - `number`, `previous`, `chain`: its index, and the chain values before and after it.
    - `command`: the input position of the epoch command.
    - `since`: the last earlier position that the old site certified, or None if the log starts here.
    - `marks`: the source offsets at the command.
    - `offset`: that of the entry's block.
    - `builds`: the builds of the last leader before and the first one after, or "" if their records are not nearby.
    - `is_planned`: whether the old site certified the entry.
    """

    number: int
    previous: bytes
    chain: bytes
    command: Certified
    since: Certified | None
    marks: Marks
    offset: int
    builds: tuple[str, str]
    is_planned: bool


class _Link(NamedTuple):
    """The fields of a block that are needed to follow the hash chain backwards."""

    epoch: int
    first: int
    previous: str
    chain: str
    place: Certified


def find_opening(log: Partition, stream: bytes, epoch: int) -> Opening | None:
    """Return the entry that starts an epoch, or None if this log has not certified it yet.

    Raises `IntegrityFault` (RETENTION_OVERTOOK) if retention has deleted it.
    """
    middle = first_offset(log, lambda record: None if record is None else record.epoch, epoch)
    found = None
    for reach in _REACHES:
        first = max(log.start, middle - reach)
        upto = min(log.end, middle + reach)
        found = _opening_in(log.read(first, upto), stream, epoch)
        if found is not None and (found.since is not None or first == log.start):
            break
    if found is None and log.start and _has_passed(log, middle, epoch):
        raise IntegrityFault(
            "RETENTION_OVERTOOK", f"the certified log does not reach back to the start of epoch {epoch}"
        )
    return found


def _has_passed(log: Partition, first: int, epoch: int) -> bool:
    """Whether the log holds blocks of this epoch or a later one, and none of an earlier one."""
    rows = (decode_log_record(record.value) for record in log.read(log.start, min(log.end, first + _REACHES[0])))
    epochs = [row.epoch for row in rows if isinstance(row, Block)]
    return bool(epochs) and min(epochs) >= epoch


def _opening_in(records: Iterable[Record], stream: bytes, epoch: int) -> Opening | None:
    links: dict[int, _Link] = {}  # by the last index of each block
    marks: Marks = {}
    builds = ["", ""]
    found: Opening | None = None
    for record in records:
        row = decode_log_record(record.value)
        if isinstance(row, Leader):
            builds[row.epoch >= epoch] = row.build if row.epoch < epoch else builds[1] or row.build
        if found is not None and builds[1]:
            break
        if not isinstance(row, Block) or found is not None:
            continue
        value = record.value or b""
        for entry in _entries(row, stream, record.offset) if any(word in value for word in _OPERATIONS) else ():
            document: dict[str, Any] = entry.decoded()
            if document.get("epoch") != epoch or document.get("op") not in ("epoch", "sources"):
                continue
            marks |= {
                (topic, partition): Coordinate(offset, ordinal)
                for topic, partition, offset, ordinal in document.get("sources", ())
            }
            if document["op"] == "epoch":
                is_copied = any(name == COPY for name, _ in record.headers)
                command = Certified(entry.position, bytes.fromhex(row.input_chain))
                since = _before(links, row, epoch)
                found = Opening(
                    entry.number, entry.previous, entry.chain, command, since, marks, record.offset, ("", ""), is_copied
                )
        links[row.last] = _Link(
            row.epoch, row.first, row.previous, row.chain, Certified(row.position, bytes.fromhex(row.input_chain))
        )
    return found._replace(builds=(builds[0], builds[1])) if found is not None else None


def _entries(block: Block, stream: bytes, offset: int) -> list[CertifiedEntry]:
    try:
        return entries_of(block, stream, offset)
    except ValueError, struct.error:
        return []  # The block is malformed or forged.


def _before(links: dict[int, _Link], block: Block, epoch: int) -> Certified | None:
    """Return the last position that was certified before an epoch, by following the blocks' hash chain backwards."""
    first = block.first
    previous = block.previous
    while (link := links.get(first - 1)) is not None and link.chain == previous:
        if link.epoch < epoch:
            return link.place
        first = link.first
        previous = link.previous
    return None


def first_offset(log: Partition, value_of: Callable[[LogRecord | None], int | None], least: int) -> int:
    """Find by binary search the first offset that reaches `least`. Records whose value is None are passed over."""
    low = log.start
    high = log.end
    while low < high:
        middle = place = (low + high) // 2
        value = None
        while place < high and value is None:
            value = value_of(decode_log_record(log.at(place).value))
            place += 1
        if value is None or value >= least:
            high = middle
        else:
            low = place
    return low
