"""A replica that computed something else than a quorum: found at the first index that differs, and whose fault it is.

The certified log is written by a sound replica. The other one reads the same log, with a fault planted in its input or
in its fold, before or after it has read the input that a block covers.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from finality.core.jobs.fold import EmittedEntry
from finality.core.log.accept_blocks import MAX_BLOCK_BYTES, encode_log_record
from finality.core.quorum.replica import Quarantine, Replica
from finality.core.records import EVENT, GENESIS, KIND, Record
from support.histories.logs import PRIMARY, LogWriter, two_sites

GENESIS_VALUE = two_sites()
EVENTS = 12
Plant = Callable[[Replica, list[Record]], None]


def inputs() -> list[Record]:
    """Genesis, and events that each end a job, but for one that repeats another; digests after every fourth record."""
    rows = [Record(0, 0, None, GENESIS_VALUE, ((KIND, GENESIS),))]
    for number in range(EVENTS):
        event = {"job": f"t/s/i/k/{number}", "at": str(number + 1), "phase": "SUCCEEDED"}
        if number == 6:
            event = {"job": "t/s/i/k/5", "at": "6", "phase": "SUCCEEDED"}
        rows.append(Record(0, number + 1, None, json.dumps(event).encode(), ((KIND, EVENT),)))
    return rows


def certified(rows: list[Record], each: int) -> list[Record]:
    """The attested log of a sound replica, in blocks of at most `each` entries."""
    sound = Replica(GENESIS_VALUE, 0, PRIMARY)
    for row in rows:
        sound.feed(row)
    writer = LogWriter(sound)
    log = [Record(0, 0, None, encode_log_record(writer.leader(PRIMARY)), ())]
    sound.read_log(log[0])
    while (block := writer.block(each)) is not None:
        log.append(Record(0, len(log), None, encode_log_record(block), ()))
        assert sound.read_log(log[-1])
    assert sound.quarantine is None
    return log


def fold_fault(change: Callable[[list[EmittedEntry]], list[EmittedEntry]], at: int) -> Plant:
    """The fold says something else of the record at a position."""

    def plant(replica: Replica, _: list[Record]) -> None:
        step = replica.fold.step

        def wrong(position: int, *record: Any) -> list[EmittedEntry]:
            made = list(step(position, *record))
            return change(made) if position == at else made

        replica.fold.step = wrong  # type: ignore[method-assign]

    return plant


def flipped(made: list[EmittedEntry]) -> list[EmittedEntry]:
    """Another outcome."""
    for row in made:
        row.entry = row.entry.replace(b"SATISFIED", b"VIOLATED")
    return made


def input_fault(at: int, old: bytes, new: bytes) -> Plant:
    """Other bytes in the record at a position."""

    def plant(_: Replica, rows: list[Record]) -> None:
        row = rows[at - 1]
        assert row.value is not None
        assert old in row.value
        rows[at - 1] = replace(row, value=row.value.replace(old, new))

    return plant


CASES: dict[str, tuple[Plant, Quarantine | None]] = {
    "nothing": (lambda *_: None, None),
    "an entry is another one": (fold_fault(flipped, 5), Quarantine(5, 5, "FOLD")),
    "the last entry is another one": (fold_fault(flipped, 13), Quarantine(14, 13, "FOLD")),
    "an entry is missing in the end": (fold_fault(lambda made: [], 13), Quarantine(14, 13, "FOLD")),
    "the input ends a job otherwise": (input_fault(5, b"SUCCEEDED", b"FAILED"), Quarantine(5, 5, "INPUT")),
    "the input differs where it says nothing": (input_fault(8, b'"6"', b'"6" '), None),
}


@pytest.mark.parametrize("log_first", [False, True], ids=["after its fold", "before its fold"])
@pytest.mark.parametrize("each", [1, 5, 100])
@pytest.mark.parametrize("name", CASES)
def test_a_divergence_is_reported_with_its_first_index_and_cause(name: str, each: int, log_first: bool) -> None:
    """However the log is cut into blocks, and whichever of the two logs is read first."""
    rows = inputs()
    log = certified(rows, each)
    plant, wanted = CASES[name]
    replica = Replica(GENESIS_VALUE, 0, PRIMARY)
    plant(replica, rows)
    for feed, records in ((replica.read_log, log), (replica.feed, rows))[:: 1 if log_first else -1]:
        for record in records:
            feed(record)  # type: ignore[operator]
    if name == "the input differs where it says nothing":
        assert replica.quarantine is not None
        assert replica.quarantine.cause == "INPUT"
        return
    assert replica.quarantine == wanted
    assert replica.agrees == (wanted is None)
    assert not replica.window


def test_a_large_window_is_published_once_in_several_bounded_blocks() -> None:
    replica = Replica(GENESIS_VALUE, 0, PRIMARY)
    replica.feed(inputs()[0])
    for number in range(7_000):
        event = {"job": f"t/s/i/k/{number}", "phase": "SUCCEEDED"}
        replica.feed(Record(0, number + 1, None, json.dumps(event).encode(), ((KIND, EVENT),)))
    writer = LogWriter(replica)
    assert replica.read_log(Record(0, 0, None, encode_log_record(writer.leader(PRIMARY)), ()))
    ends = []
    while last := replica.certifiable(replica.number):
        assert replica.certifiable(last - 1) == last - 1, "more goes out than was certified"
        block = writer.block(replica.number)
        assert block is not None
        value = encode_log_record(block)
        assert len(value) <= MAX_BLOCK_BYTES
        assert replica.read_log(Record(0, len(ends) + 1, None, value, ()))
        ends.append(block.last)
    assert len(ends) > 2
    assert ends[-1] == replica.number
