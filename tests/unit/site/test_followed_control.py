"""A process reads each record of the control topic once, and appends commands in batches without losing a race."""

from __future__ import annotations

from functools import partial

import pytest

from finality.core.hashing import encode
from finality.core.log.commands import CommandRecord, decode_command
from finality.core.names import Names
from finality.core.records import COMMAND, KIND
from finality.kafka.send_command import MAX_BATCH, append_command, append_commands, read_control
from support.histories.control_in_memory import KAFKA, ControlInMemory

NAMES = Names()


@pytest.fixture
def topic(monkeypatch: pytest.MonkeyPatch) -> ControlInMemory:
    return ControlInMemory(monkeypatch)


def removal(name: str, epoch: int, number: int) -> CommandRecord:
    return CommandRecord(epoch, number, "contract-delete", name=name)


def give(*names: str) -> list[tuple[int, int]]:
    return [row.place for row in append_commands(KAFKA, NAMES, [partial(removal, name) for name in names])]


def counted() -> str:
    commands = [decode_command(row.value) for row in read_control(KAFKA, NAMES).commands]
    return "".join(command.name for command in commands if command is not None)


def test_a_read_fetches_only_the_new_records_and_the_one_before(topic: ControlInMemory) -> None:
    give(*"abcdef")
    earlier = read_control(KAFKA, NAMES)
    topic.fetched = 0
    topic.append(0, None, encode(removal("g", 1, 7)), ((KIND, COMMAND),))
    assert counted() == "abcdefg"
    assert topic.fetched == 2
    assert earlier.last == (1, 6)
    read_control(KAFKA, NAMES).commands.clear()
    assert counted() == "abcdefg", "a caller changes only its own copy"


@pytest.mark.parametrize("names", ["x", "xyz", "vwxyz"])
def test_a_replaced_topic_is_read_from_its_start(topic: ControlInMemory, names: str) -> None:
    give(*"abc")
    topic.records.clear()
    for number, name in enumerate(names, 1):
        topic.append(0, None, encode(removal(name, 1, number)), ((KIND, COMMAND),))
    assert counted() == names


def test_a_topic_that_lost_its_start_reads_as_it_does_in_a_new_process(topic: ControlInMemory) -> None:
    give(*"abc")
    topic.start = 1
    assert counted() == ""
    assert read_control(KAFKA, NAMES).ignored == 2


def test_commands_that_lose_their_numbers_are_appended_again_once(topic: ControlInMemory) -> None:
    topic.before_append = lambda: give("x", "y")
    assert give(*"abcd") == [(1, 5), (1, 6), (1, 3), (1, 4)]
    assert counted() == "xycdab"


def test_a_batch_that_meets_a_new_epoch_is_numbered_in_that_epoch(topic: ControlInMemory) -> None:
    order = CommandRecord(2, 0, "epoch", site="dr", generation=1)
    topic.before_append = lambda: append_command(KAFKA, NAMES, lambda *_: order)
    assert (give("a", "b"), counted()) == ([(2, 1), (2, 2)], "ab")


def test_long_and_large_lists_are_split(topic: ControlInMemory) -> None:
    assert give(*"a" * (MAX_BATCH + 1))[-1] == (1, MAX_BATCH + 1)
    assert topic.flushes == 2
    give(*["b" * 30_000] * 40)
    assert topic.flushes == 4
