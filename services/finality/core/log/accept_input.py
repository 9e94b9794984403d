"""Decides which records of an input partition are accepted, and assigns their positions.

A topic generation is *active* while the current epoch names it. An active topic accepts only records without a copy
header, and gives each the next position. Any other topic accepts only copied records that carry the next position.
Every reader of an input partition runs this one function, so all readers at all sites number the records identically,
whatever else the topic contains (I10).

Duplicates of a source record are accepted and numbered. The fold drops them, because only it tracks source positions. A
copier therefore needs only the tip (the state after the last accepted record) to resume.

This module does not interpret the records.
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from finality.core.hashing import MAX_INT, ZERO_HASH, input_next
from finality.core.records import COMMAND, COPY, GENESIS, KIND, CopyMark, Headers, decode_copy

MAX_COMMAND = 32_768  # bytes of a command other than a contract; its entry repeats its strings and must fit


class Home(NamedTuple):
    """The location of a topic: its site and its generation."""

    site: str
    generation: int


class InputTip(msgspec.Struct, frozen=True, gc=False):
    """A reader's position in an input partition: the last accepted record's number and rolling hash, the epoch and the
    active site.

    `position` is 0 until a record is accepted.
    """

    position: int = 0
    chain: bytes = ZERO_HASH
    epoch: int = 0
    active: Home = Home("", 0)


class Accepted(msgspec.Struct, gc=False):
    """An input record that passed validation: the reader's position after it, its kind, and its headers without the
    copy header.
    """

    tip: InputTip
    kind: bytes
    headers: Headers


class EpochCommand(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A command that starts a new epoch. It has exactly these fields, and its number is 0.

    `accept_input` and the fold parse it with the same function, so that no site becomes active without the
    corresponding entry.
    """

    epoch: int
    generation: int
    number: int
    op: str
    site: str


_epoch_decoder = msgspec.json.Decoder(EpochCommand)


class _First(msgspec.Struct, frozen=True):
    generation: int
    site: str


_first_decoder = msgspec.json.Decoder(_First)


def read_epoch_command(value: bytes | None) -> EpochCommand | None:
    """The epoch command in a command record's value, or None."""
    if value is None or len(value) > MAX_COMMAND:
        return None
    try:
        command = _epoch_decoder.decode(value)
    except msgspec.DecodeError:
        return None
    sound = command.op == "epoch" and command.number == 0 and max(command.epoch, abs(command.generation)) <= MAX_INT
    return command if sound else None


def accept_input(
    key: bytes | None, value: bytes | None, headers: Headers, tip: InputTip, home: Home, chained: bool = True
) -> Accepted | str:
    """Validate the next record of an input partition and assign its position. Return `Accepted`, or the reason for
    ignoring the record.

    `tip` is the reader's current position, and `home` is the site and generation of the topic. Pass `chained=False` if
    only positions and epochs are needed. No decision depends on the input hash, which is then `ZERO_HASH` after the
    genesis record.

    Reasons: NO_KIND, NO_GENESIS, SECOND_GENESIS, COPY_MALFORMED, COPIED_INTO_ACTIVE, LOCAL_INTO_STANDBY, COPY_REPEAT,
    COPY_GAP.
    """
    kind = b""
    copy: CopyMark | None = None
    copied = False
    for name, content in headers:
        if name == KIND:
            kind = content or b""
        elif name == COPY:
            copied = True
            copy = decode_copy(content)
    if not kind:
        return "NO_KIND"
    if copied:
        if copy is None:
            return "COPY_MALFORMED"
        headers = [pair for pair in headers if pair[0] != COPY]
    position = tip.position + 1
    if tip.position == 0:
        return _accept_genesis(kind, key, value, headers, copy, home)
    if kind == GENESIS:
        return "COPY_REPEAT" if copied else "SECOND_GENESIS"
    change = _change_of_epoch(read_epoch_command(value), tip) if kind == COMMAND else None
    if tip.active == home:
        if copied:
            return "COPIED_INTO_ACTIVE"
    elif copied:
        assert copy is not None
        if copy.position != position:
            return "COPY_REPEAT" if copy.position < position else "COPY_GAP"
    elif change is None or change[1] != home:
        return "LOCAL_INTO_STANDBY"
    chain = input_next(tip.chain, position, key, value, headers) if chained else ZERO_HASH
    if change is None:
        return Accepted(InputTip(position, chain, tip.epoch, tip.active), kind, headers)
    return Accepted(InputTip(position, chain, *change), kind, headers)


def _change_of_epoch(command: EpochCommand | None, tip: InputTip) -> tuple[int, Home] | None:
    if command is None or command.epoch <= tip.epoch:
        return None
    target = Home(command.site, command.generation)
    return (command.epoch, target) if target != tip.active else None


def _accept_genesis(
    kind: bytes,
    key: bytes | None,
    value: bytes | None,
    headers: Headers,
    copy: CopyMark | None,
    home: Home,
) -> Accepted | str:
    if kind != GENESIS or value is None:
        return "NO_GENESIS"
    try:
        first = _first_decoder.decode(value)
    except msgspec.DecodeError, RecursionError:
        return "NO_GENESIS"
    if copy is not None and copy.position != 1:
        return "COPY_GAP"
    active = Home(first.site, first.generation)
    if (copy is None) != (active == home):
        return "COPIED_INTO_ACTIVE" if copy else "LOCAL_INTO_STANDBY"
    chain = input_next(ZERO_HASH, 1, key, value, headers)
    return Accepted(InputTip(1, chain, 1, active), kind, headers)
