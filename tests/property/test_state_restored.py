"""What was flushed at digests, restored anywhere, gives the very fold that was never disturbed; what was changed in
between is found and named.

Two replicas fold the same input and take turns at flushing, into a topic whose transactions are lost, doubled and
fenced, and which is compacted now and then. At every moment a third one must be able to begin from there.
"""

from __future__ import annotations

import random

import pytest
from hypothesis import given
from msgspec import structs
from msgspec.structs import replace

from finality.core.interfaces import NoStepHook
from finality.core.jobs.serialize_state_items import fold_version_in
from finality.core.log.accept_blocks import Leader, VoterRow, encode_log_record
from finality.core.quorum.check_saved_state import check_input, commit_of, find_block, restore_state
from finality.core.quorum.replica import Replica, Start
from finality.core.quorum.state_topic import MARKER, CommitRecord, Contents, encode_commit
from finality.core.records import Record
from finality.verify.refolded_state import RefoldedState
from finality.workers.reconciler.flusher import Flusher
from support.histories.drawn import HOME, History, HistoryOptions, build, histories, seeds
from support.histories.effort import search_settings
from support.histories.every_generator import histories_of
from support.histories.state_topic import StateTopic


class Line:
    """An input log, an attested log, two replicas with their flushers, and the topic that these write."""

    def __init__(self, history: History, rng: random.Random) -> None:
        self.genesis = history.genesis
        stays = [row for row in history.all if b'"op": "epoch"' not in (row.value or b"")]  # at this site
        self.input = [replace(row, offset=offset) for offset, row in enumerate(stays)]
        self.log: list[Record] = []
        self.topic = StateTopic()
        self.replicas = [Replica(self.genesis, 0, HOME, earlier=RefoldedState) for _ in range(2)]
        if rng.random() < 0.5:  # Both replicas have the same digests, so one journal answers for both.
            self.topic.journal = self.replicas[0].journal
        size = rng.choice((1, 2, 500))
        self.flushers = [Flusher(one, self.topic.open, NoStepHook(), 0, size) for one in self.replicas]
        self.holder = 0
        self.fed = 0
        self._rng = rng

    def go(self) -> None:
        """One more input record, and whatever else happens."""
        rng = self._rng
        for one in self.replicas:
            one.feed(self.input[self.fed])
        self.fed += 1
        if rng.random() < 0.5:
            self.publish()
        if rng.random() < 0.1:
            self.holder = 1 - self.holder
        for _ in range(rng.choice((0, 1, 1, 5))):
            for number, flusher in enumerate(self.flushers):
                flusher.step(number == self.holder, 0)
        sink = self.topic.sink
        if sink is not None and rng.random() < 0.6:
            sink.end(written=rng.random() < 0.9, reported=rng.random() < 0.9)
        if rng.random() < 0.1:
            self.topic.compact(rng.randrange(len(self.topic.records) + 1))

    def publish(self) -> None:
        """A block of some entries, under a new leader now and then."""
        writer = self.replicas[0]
        tip = writer.tip
        voters = tip.voters_of(HOME.site)
        assert voters is not None
        rows = tuple([VoterRow(name, "boot") for name in voters.voters])
        if tip.term == 0 or self._rng.random() < 0.1:
            name = voters.voters[0]
            leader = Leader("boot", "", tip.epoch, HOME.generation, None, name, "", HOME.site, tip.term + 1)
            self._append(encode_log_record(leader))
        if writer.window:
            position = writer.window[self._rng.randrange(len(writer.window))].position
            last = max([row.number for row in writer.window if row.position == position])  # voters attest whole records
            block = writer.block(last, rows)
            assert block is not None
            self._append(encode_log_record(block))

    def _append(self, value: bytes) -> None:
        record = Record(0, len(self.log), None, value, ())
        self.log.append(record)
        assert [one.read_log(record) for one in self.replicas] == [True, True]

    def begin(self, contents: Contents) -> Replica | str:
        """A replica that begins from the topic and reads on up to now, or the reason why it cannot."""
        marker = commit_of(contents, self.genesis, 0)
        if isinstance(marker, str):
            return marker
        assert marker.tip is not None
        block = find_block(self.log[marker.block_offset :][:1], marker.tip, marker.log_records, HOME, marker)
        if isinstance(block, str):
            return block
        reason = check_input(self.input[marker.offset], HOME, marker)
        if reason:
            return reason
        state = restore_state(contents, self.genesis, marker, earlier=RefoldedState)
        if isinstance(state, str):
            return state
        replica = Replica.restore(self.genesis, 0, HOME, Start(state, marker.chain, marker.after, block))
        log = self.log[block.offset + 1 :]
        rest = self.input[marker.offset + 1 : self.fed]
        while log or rest:  # in any mixture
            if log and (not rest or self._rng.random() < 0.5):
                replica.read_log(log.pop(0))
            else:
                replica.feed(rest.pop(0))
        return replica


def same(one: Replica, other: Replica) -> None:
    """Both are at the same place, hold the same, and agree with the log."""
    assert one.quarantine is None
    assert one.agrees == other.agrees
    assert one.input == other.input
    assert one.tip == other.tip
    assert one.number == other.number
    assert one.chain == other.chain
    assert [row.chain for row in one.window] == [row.chain for row in other.window]
    assert sorted(one.fold.state.items()) == sorted(other.fold.state.items())
    assert list(one.fold.state.tombstones) == list(other.fold.state.tombstones)


def restore_at_every_step(history: History, seed: int) -> set[int]:
    """Only before the first flush is there nothing to restore. Return the fold versions of the restored states."""
    line = Line(history, random.Random(seed))
    versions = set()
    while line.fed < len(line.input):
        line.go()
        contents = line.topic.contents()
        found = line.begin(contents)
        if versions or any(record.key == MARKER for record in line.topic.records):
            assert isinstance(found, Replica), found
            same(found, line.replicas[0])
            versions.add(fold_version_in(commit_of(contents, line.genesis, 0).header))
        else:
            assert found == "NO_FLUSH"
    return versions


@pytest.mark.slow
def test_replica_restores_from_the_state_topic_after_any_flush() -> None:
    """A short history may never get as far as its first flush."""
    restored: list[set[int]] = []

    @search_settings(40)
    @given(histories(), seeds)
    def check(history: History, seed: int) -> None:
        restored.append(restore_at_every_step(history, seed))

    check()
    assert any(restored), "no history was flushed"


@pytest.mark.slow
@pytest.mark.parametrize("first", range(1, 7))
def test_replica_restores_before_during_and_after_the_switch_to_version_7(first: int) -> None:
    found = histories_of(first, 7, first)
    chosen = [history for name, history in found.items() if name.startswith(("drawn", "retried", "rollouts"))]
    versions = set().union(*(restore_at_every_step(history, first) for history in chosen))
    assert {first, 7} <= versions


def flushed(seed: int) -> Line:
    """A line whose topic holds a flush with some items."""
    for setup in range(seed, seed + 10_000, 100):
        rng = random.Random(setup)
        line = Line(build(rng, [rng.randrange(2**32) for _ in range(40)], HistoryOptions()), rng)
        while line.fed < len(line.input):
            line.go()
        if isinstance(line.begin(line.topic.contents()), Replica) and len(held(line)) > 4:
            return line
    raise AssertionError("no history was flushed")


def held(line: Line) -> dict[bytes, bytes]:
    """Item records that count."""
    last = {record.key or b"": record.value for record in line.topic.records if record.key != MARKER}
    return {key: value for key, value in last.items() if value is not None}


def with_value(line: Line, key: bytes, value: bytes | None) -> Contents:
    """The topic's contents with another value, or none, under a key."""
    contents = Contents()
    for record in line.topic.records:
        if record.key == MARKER:
            contents.read(key, value)
        contents.read(record.key, record.value)
    return contents


@pytest.mark.parametrize("seed", range(4))
def test_a_fault_in_any_item_is_found(seed: int) -> None:
    """Every item in turn: lost, one bit flipped, given an older value, joined by a foreign one."""
    line = flushed(seed)
    rng = random.Random(seed)
    reasons = {"ITEM_DAMAGED", "DIGEST_DIFFERS"}
    for key, value in held(line).items():
        assert line.begin(with_value(line, key, None)) in reasons
        head, _, body = value.partition(b" ")
        at = rng.randrange(len(body))
        flipped = head + b" " + body[:at] + bytes([body[at] ^ 1 << rng.randrange(8)]) + body[at + 1 :]
        assert line.begin(with_value(line, key, flipped)) in reasons
        assert line.begin(with_value(line, key + b"x", value)) in reasons
        older = [record.value for record in line.topic.records if record.key == key and record.value != value]
        for other in older:
            if other is not None and other.partition(b" ")[2] != body:
                assert line.begin(with_value(line, key, other)) in reasons
    for key, junk in (
        (b"", b""),
        (b"\xff", b"1 []"),
        (b"j", b"1 [1]"),
        (b"h", b"1 []"),
        (b"x/y", b"1 []"),
        (b"j/", b"x"),
    ):
        assert line.begin(with_value(line, key, junk)) in reasons


def test_a_fault_in_the_marker_or_behind_it_is_found() -> None:
    line = flushed(7)
    contents = line.topic.contents()
    assert contents.marker is not None
    whole = contents.marker
    for at in range(0, len(whole), 7):
        contents.marker = whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :]
        assert line.begin(contents) == "MARKER_DAMAGED"
    contents.marker = whole
    marker = commit_of(contents, line.genesis, 0)
    assert isinstance(marker, CommitRecord)
    assert commit_of(contents, line.genesis, 1) == "OTHER_HISTORY"
    assert marker.tip is not None
    trusting = tuple([structs.replace(row, quorum=1, voters=(*row.voters, "mallory")) for row in marker.tip.sites])
    contents.marker = encode_commit(structs.replace(marker, tip=structs.replace(marker.tip, sites=trusting)))
    assert line.begin(contents) == "VOTERS_DIFFER"
    contents.marker = whole
    log = line.log
    given = line.input
    line.log = log[: marker.block_offset]
    assert line.begin(contents) == "LOG_SHRUNK"
    line.log = [*log[: marker.block_offset], log[0], *log[marker.block_offset + 1 :]]
    assert line.begin(contents) == "LOG_SHRUNK"
    line.log = log
    line.input = [*given[: marker.offset], replace(given[marker.offset], key=b"other"), *given[marker.offset + 1 :]]
    assert line.begin(contents) == "INPUT_DIFFERS"
    line.input = given
    assert isinstance(line.begin(contents), Replica)
