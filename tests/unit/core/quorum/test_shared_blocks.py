"""Many contracts need one write to the input log and one block."""

from __future__ import annotations

import json
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.log.accept_blocks import encode_log_record
from finality.core.log.control_topic import ControlLog
from finality.core.log.genesis import FOLD_VERSION
from finality.core.quorum.replica import Replica
from finality.core.records import COMMAND, EVENT, GENESIS, KIND, Record
from finality.verify.refold import Refold
from finality.workers.reconciler.write_ticks_and_commands import InputWriter
from support.histories.logs import PRIMARY, LogWriter, two_sites

REMOVAL = {"op": "contract-delete", "tenant": "default", "name": "a"}
INVALID = {"op": "contract", "document": {}}
SECOND = 10**9


def contract(name, padding=0):
    document = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": name}}
    return {"op": "contract", "document": document | {"spec": {"selector": {"job": name + "x" * padding}}}}


class Partition:
    """A leader with its control topic, and the second implementation as a reader of both logs."""

    def __init__(self, commands):
        genesis = two_sites()
        self.replica = Replica(genesis, 0, PRIMARY)
        self.refold = Refold(genesis, 0, *PRIMARY)
        self.writer = LogWriter(self.replica)
        control = ControlLog()
        self.feed(GENESIS, genesis)
        assert self.publish(self.writer.leader(PRIMARY)) is None
        control.read(Record(0, 0, None, genesis, ((KIND, GENESIS),)))
        for number, body in enumerate(commands, 1):
            value = json.dumps({"epoch": 1, "number": number, **body}).encode()
            control.read(Record(0, number, None, value, ((KIND, COMMAND),)))
        self._ports = Mock()
        self._input = InputWriter(self._ports, control)
        seat = SimpleNamespace(replica=self.replica)
        claim = SimpleNamespace(is_over=False)
        self._place = SimpleNamespace(seat=seat, claim=claim, injected=(0, 0), inject_at=0, tick_at=10**18)

    def feed(self, kind, value):
        self.replica.feed(Record(0, 0, None, value, ((KIND, kind),)))
        self.refold.feed_input(None, value, ((KIND, kind),))

    def lead(self, now=0, is_lost=False):
        """The number of commands that the leader appends in one step."""
        self._ports.reset_mock()
        self._input.lead(self._place, now)
        calls = self._ports.input_appender.append.call_args_list
        for call in () if is_lost else calls:
            self.feed(COMMAND, call.args[2])
        return len(calls)

    def batches(self):
        return list(iter(self.lead, 0))

    def publish(self, record):
        """The reason for which both implementations refuse a record, or None."""
        value = encode_log_record(record)
        before = self.replica.counts.copy()
        self.replica.read_log(Record(0, 0, None, value, ()))
        reason = self.refold.feed_log(value, ())
        assert list(self.replica.counts - before) == ([f"log.{reason}"] if reason else [])
        return reason

    def blocks(self):
        """The number of control entries in each block."""
        counts = []
        while block := self.writer.block(10_000):
            assert self.publish(block) is None
            counts.append(sum(b'"kind":"control"' in bytes(row.entry) for row in block.entries))
        assert self.replica.agrees
        assert self.refold.verdict() is None
        return [count for count in counts if count]


def test_contracts_share_a_write_and_a_block():
    partition = Partition([contract("a"), INVALID, contract("b"), REMOVAL])
    assert partition.batches() == [4]
    partition.feed(EVENT, b'{"job":"t/s/i/k/1","phase":"SUCCEEDED"}')
    assert partition.blocks() == [4]
    assert list(partition.replica.fold.state.latest["default"]) == ["b"]


def test_other_commands_are_written_alone_and_end_their_block():
    voters = {"op": "voters", "sites": [{"quorum": 2, "site": "primary", "voters": ["p2", "p3"]}]}
    switch = {"op": "fold", "fold": FOLD_VERSION}
    partition = Partition([contract("a"), switch, contract("b"), contract("c"), voters, contract("d"), REMOVAL])
    assert partition.batches() == [1, 1, 2, 1, 2]
    assert partition.blocks() == [2, 3, 2]
    assert partition.replica.tip.voters_of("primary").voters == ("p2", "p3")


@pytest.mark.parametrize("first", [{"op": "fold", "fold": FOLD_VERSION}, {"op": "contracts"}])
def test_a_block_that_continues_after_another_control_entry_is_rejected(first, monkeypatch):
    partition = Partition([first, contract("b")])
    partition.batches()
    monkeypatch.setattr(partition.replica, "certifiable", lambda last: partition.replica.number)
    assert partition.publish(partition.writer.block()) == "CUT"


def test_a_batch_is_limited_in_number_and_in_bytes():
    assert Partition([REMOVAL] * 260).batches() == [250, 10]
    sizes = [200_000, 200_000, 200_000, 600_000]
    assert Partition([contract("a", size) for size in sizes]).batches() == [2, 1, 1]


def test_only_the_first_command_of_a_lost_batch_is_repeated_until_it_arrives():
    partition = Partition([contract(name) for name in "abcd"])
    assert partition.lead(0, is_lost=True) == 4
    assert partition.lead(SECOND) == 0
    assert [partition.lead(2 * SECOND) for _ in range(3)] == [1, 3, 0]
    assert partition.blocks() == [4]


@pytest.mark.parametrize("others", [0, 2])
def test_a_label_cannot_make_a_job_pass_for_a_control_entry(others):
    partition = Partition([])
    labels = {"kind": "control", "op": "voters"}
    partition.feed(EVENT, json.dumps({"job": "t/s/i/k/0", "phase": "RUNNING", "labels": labels}).encode())
    for number in range(others):
        partition.feed(EVENT, json.dumps({"job": f"t/s/i/k/other{number}", "phase": "RUNNING"}).encode())
    assert partition.blocks() == [1]
    assert partition.replica.tip.index == partition.replica.number
