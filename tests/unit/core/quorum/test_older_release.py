"""A release stops with a clear message if its site uses a newer fold version than it knows."""

from __future__ import annotations

import pytest

from finality.core.errors import UsageError
from finality.core.hashing import encode
from finality.core.jobs import apply_commands
from finality.core.log.accept_blocks import Leader, VoterRow, encode_log_record
from finality.core.log.genesis import FOLD_VERSION
from finality.core.quorum import replica as replicas
from finality.core.quorum.replica import Replica
from finality.core.records import BLOCK, COMMAND, KIND, LEADER, Record
from support.histories.borg_history import HOME, event_records, genesis, initial_records, sample_events

NEWER = FOLD_VERSION + 1
LINE = f"this site uses fold version {NEWER}, but this release supports only .*{FOLD_VERSION}; upgrade it"


@pytest.fixture
def older(monkeypatch: pytest.MonkeyPatch):
    """The code also accepts the next fold version, until the test calls this function."""
    for module in (replicas, apply_commands):
        monkeypatch.setattr(module, "FOLD_VERSIONS", (*module.FOLD_VERSIONS, NEWER))
    return monkeypatch.undo


def test_an_older_release_stops_at_the_block_that_switches_the_fold_version(older) -> None:
    first = genesis()
    switch = Record(0, 0, None, encode({"epoch": 1, "fold": NEWER, "number": 1, "op": "fold"}), [(KIND, COMMAND)])
    inputs = [*initial_records(first), *event_records(sample_events(limit=5)), switch]
    leader = encode_log_record(Leader("boot", "build", 1, 1, None, "r1", "", "primary", 1))
    log = [Record(0, 0, None, leader, [(KIND, LEADER)])]
    new = Replica(first, 0, HOME)
    new.read_log(log[0])
    for record in inputs:
        new.feed(record)
    block = new.block(new.number, (VoterRow("r1", "boot"),))
    assert block is not None
    log.append(Record(0, 1, None, encode_log_record(block), [(KIND, BLOCK)]))
    assert new.read_log(log[1])
    assert new.tip.fold == NEWER
    older()
    old = Replica(first, 0, HOME)
    for record in inputs:
        old.feed(record)
    assert old.read_log(log[0])
    with pytest.raises(UsageError, match=LINE):
        old.read_log(log[1])


def test_an_older_release_rejects_a_genesis_with_a_newer_fold_version(older) -> None:
    first = genesis(fold_version=NEWER)
    Replica(first, 0, HOME)
    older()
    with pytest.raises(UsageError, match=LINE):
        Replica(first, 0, HOME)
