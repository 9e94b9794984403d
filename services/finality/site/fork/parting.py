"""Finds where the histories of two sites part in one partition of the input log.

The new site's log says where the epoch command lies, and which chain value the input has there; both are certified.
The input is read from a certified place just before it, through acceptance, until it comes to that very value: so
nobody has to believe an offset or a copy header, and a history of millions costs a few reads. The last copied record
names its offset at the old site. There the same stretch must give the same value; what lies behind it only the old site
has.

An offset for a position is not written anywhere. It is found by copy headers: from one record to the next both numbers
grow alike, save for records that do not count. Pure.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from finality.core.errors import IntegrityFault
from finality.core.log.accept_input import Home, InputTip, read_epoch_command
from finality.core.log.copying import InputTail
from finality.core.records import COMMAND, COPY, KIND, CopyMark, Record, decode_copy
from finality.site.fork.opening import Certified, Opening
from finality.site.fork.partition import Partition

__all__ = ["NewSide", "Sides", "follow_new", "follow_old"]

_STEPS = 40
_LOOK = 200  # records, for one that was copied
_MARGINS = (0, 1_000, 100_000)  # copies that lie there twice may stand behind later ones
_PATIENCE = 10_000  # records without one that counts, before a start is given up


class Sides(NamedTuple):
    """Who led before the epoch, in which one, and who leads in it."""

    old: Home
    before: int
    new: Home


class NewSide(NamedTuple):
    """What the new site's input says of the place.

    shared: the last position that both sites have. copied: its offset at the old site, -1 where nothing was copied
    since `since`, which is acceptance at a place before, with its offset at the old site or -1. at: when it was
    written, ms. behind: offset behind the epoch command here. tip: acceptance there. is_planned: the old site holds the
    command, too.
    """

    shared: Certified
    copied: int
    at: int
    since: InputTip
    since_offset: int
    behind: int
    tip: InputTip
    is_planned: bool


def follow_new(inputs: Partition, opening: Opening, sides: Sides) -> NewSide:
    """Read the new site's input up to the epoch command.

    Raises `IntegrityFault`: CHAIN_DIFFERS where the input does not come to what was certified of it,
    RETENTION_OVERTOOK where it does not reach back so far.
    """
    tip = _tip_of(opening.since, sides)
    near = _near(inputs, tip.position) if tip.position else inputs.start
    tries = [(max(inputs.start, near - margin), margin + _PATIENCE) for margin in _MARGINS]
    for start, patience in (*tries, (inputs.start, inputs.end - inputs.start)):
        found = _until_command(inputs, (start, patience), opening, sides, tip)
        if found is not None:
            return found
    if inputs.start:
        copy = next(_copies(inputs, inputs.start), None)
        if copy is None or not tip.position or copy[1] > tip.position:
            raise _overtaken(sides.new)
    raise IntegrityFault(
        "CHAIN_DIFFERS",
        f"the input of {sides.new.site} does not produce the chain value certified at position "
        f"{opening.command.position}; run 'finality verify --site {sides.new.site}'",
    )


def _overtaken(home: Home) -> IntegrityFault:
    return IntegrityFault(
        "RETENTION_OVERTOOK",
        f"the input of {home.site} does not reach back to the takeover, because retention deleted those records",
    )


def _tip_of(since: Certified | None, sides: Sides) -> InputTip:
    return InputTip() if since is None else InputTip(since.position, since.chain, sides.before, sides.old)


def _until_command(
    inputs: Partition, stretch: tuple[int, int], opening: Opening, sides: Sides, since: InputTip
) -> NewSide | None:
    """None when acceptance does not reach the command with the certified chain value. stretch: where to begin, and how
    many records may come that do not count."""
    tail = InputTail(sides.new, since)
    last: CopyMark | None = None
    at, since_offset = -1, -1
    has_since = not since.position
    start, patience = stretch
    for record in inputs.read(start, inputs.end):
        before = tail.tip
        mark = _mark_of(record)
        if mark is not None and mark.position == since.position:
            last, at, since_offset, has_since = mark, record.timestamp, mark.offset, True
        elif mark is None and not has_since:
            has_since = _begins(record, sides.before)  # the old site began to lead here, and has the copy
        if tail.take(record):
            if record.offset - start > patience:
                return None
            continue
        start = record.offset
        if tail.place < opening.command.position:
            last, at = (mark, record.timestamp) if mark is not None else (last, at)
            continue
        if tail.tip.chain != opening.command.chain or not has_since:
            return None
        is_planned = mark is not None
        if mark is not None:
            last, at, before = mark, record.timestamp, tail.tip
        shared = Certified(before.position, before.chain)
        copied = last.offset if last is not None else -1
        return NewSide(shared, copied, at, since, since_offset, record.offset + 1, tail.tip, is_planned)
    return None


def _begins(record: Record, epoch: int) -> bool:
    command = read_epoch_command(record.value) if (KIND, COMMAND) in record.headers else None
    return command is not None and command.epoch == epoch


def follow_old(inputs: Partition, found: NewSide, sides: Sides) -> tuple[InputTail, int]:
    """Read the old site's input up to the last position that both have; acceptance there, and the offset behind it.

    Raises `IntegrityFault`: COPY_DIFFERS where the old site has something else, LOG_SHRUNK where it ends before,
    RETENTION_OVERTOOK as `follow_new` does.
    """
    tail = InputTail(sides.old, found.since)
    start = inputs.start if not found.since.position else found.since_offset + 1
    if found.since.position and found.since_offset < 0:  # the new site led up to there, and the old one has the copy
        start = _behind_copy(inputs, found.since.position)
    if start < inputs.start:
        raise _overtaken(sides.old)
    if tail.place < found.shared.position:
        for record in inputs.read(start, inputs.end):
            start = record.offset + 1
            if not tail.take(record) and tail.place == found.shared.position:
                break
    where = f"position {found.shared.position} of {sides.old.site}"
    if tail.place < found.shared.position:
        raise IntegrityFault("LOG_SHRUNK", f"{sides.new.site} has {where}, but that site's input ends at {tail.place}")
    if tail.tip.chain != found.shared.chain:
        raise IntegrityFault("COPY_DIFFERS", f"{sides.new.site} does not have the records up to {where}")
    return tail, start


def _behind_copy(inputs: Partition, position: int) -> int:
    near = _near(inputs, position)
    for margin in _MARGINS:
        for record in inputs.read(max(inputs.start, near - margin), near + _LOOK):
            mark = _mark_of(record)
            if mark is not None and mark.position == position:
                return record.offset + 1
    return inputs.start


def _near(inputs: Partition, position: int) -> int:
    """An offset near the record of a position, as the copied records around say."""
    low, high = inputs.start, inputs.end - 1
    if low > high:
        return low
    guess = min(max(position - 1, low), high)
    for _ in range(_STEPS):
        found = next(_copies(inputs, guess), None)
        if found is None:
            return guess
        offset, there = found
        if there == position:
            return offset
        following = min(max(offset + position - there, low), high)
        if following == guess:
            return guess
        guess = following
    return guess


def _copies(inputs: Partition, start: int) -> Iterator[tuple[int, int]]:
    """(offset, position) of the copied records next to an offset, forwards and then backwards."""
    for offset in (
        *range(start, min(start + _LOOK, inputs.end)),
        *range(start - 1, max(start - _LOOK, inputs.start) - 1, -1),
    ):
        mark = _mark_of(inputs.at(offset))
        if mark is not None:
            yield offset, mark.position


def _mark_of(record: Record) -> CopyMark | None:
    return decode_copy(next((content for name, content in record.headers if name == COPY), None))
