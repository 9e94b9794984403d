"""Who has computed a block's entries does not hash them again, and refuses what anybody else refuses."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from accelerator.plain_jobs import python_alone
from finality.core.log import accept_blocks, check_block_entries
from finality.core.log.accept_blocks import Block, Leader, VoterRow, accept_log, encode_log_record
from finality.core.quorum.replica import Replica
from finality.core.records import BLOCK, COPY, KIND, LEADER, Record
from support.histories.borg_history import HOME, event_records, genesis, initial_records, sample_events


@pytest.fixture
def replica() -> Replica:
    """It leads, and has something to certify."""
    first = genesis()
    replica = Replica(first, 0, HOME)
    leader = Leader("boot", "build", 1, 1, None, "r1", "", "primary", 1)
    assert replica.read_log(Record(0, 0, None, encode_log_record(leader), [(KIND, LEADER)]))
    for record in [*initial_records(first), *event_records(sample_events(limit=60))]:
        replica.feed(record)
    return replica


def block_of(replica: Replica, **changes: Any) -> bytes:
    block = replica.block(replica.number, (VoterRow("r1", "boot"),))
    assert isinstance(block, Block)
    return encode_log_record(msgspec.structs.replace(block, **changes))


def test_no_entry_is_hashed_twice(replica: Replica, monkeypatch: pytest.MonkeyPatch) -> None:
    value = block_of(replica)
    hashed = []
    right = accept_log(value, replica.tip, HOME)
    link = check_block_entries.chain_next
    monkeypatch.setattr(check_block_entries, "chain_next", lambda *parts: (hashed.append(parts), link(*parts))[1])
    with python_alone():
        assert accept_log(value, replica.tip, HOME, own=replica.window) == right
    assert len(hashed) == 1  # it shows that both chains are one
    assert replica.read_log(Record(0, 1, None, value, [(KIND, BLOCK)]))
    assert replica.agrees
    assert not replica.window


@pytest.mark.parametrize(("place", "is_reused"), [(0, False), (-1, True)])
def test_own_chain_values_are_reused_only_if_they_continue_the_log(replica, place, is_reused) -> None:
    value = block_of(replica)
    rows = list(replica.window)
    for row in rows[place:]:
        row.chain = bytes(32)
    replica.window.clear()
    for row in rows:
        replica.window.append(row)
    assert (accept_log(value, replica.tip, HOME, own=replica.window) == "CHAIN") == is_reused


@pytest.mark.parametrize("place", [0, 1, 30, 59])
@pytest.mark.parametrize("name", ["entry", "position", "ordinal"])
def test_a_tampered_block_is_rejected_even_with_cached_own_entries(replica: Replica, place: int, name: str) -> None:
    rows = msgspec.json.decode(block_of(replica))["entries"]
    document = msgspec.json.decode(block_of(replica))
    position, ordinal, entry = rows[place]
    changed = {"entry": [position, ordinal, {**entry, "job": "a/b/c/d/e"}], "position": [position + 1, ordinal, entry]}
    rows[place] = changed.get(name, [position, ordinal + 1, entry])
    value = msgspec.json.encode({**document, "entries": rows}, order="sorted")
    answer = accept_log(value, replica.tip, HOME)
    assert isinstance(answer, str)
    assert accept_log(value, replica.tip, HOME, own=replica.window) == answer


def test_a_block_that_was_offered_is_not_parsed_again(replica: Replica, monkeypatch: pytest.MonkeyPatch) -> None:
    value = replica.offer(replica.block(replica.number, (VoterRow("r1", "boot"),)))
    right = accept_log(value, replica.tip, HOME)
    monkeypatch.delattr(accept_blocks, "decode_log_record")
    assert replica.read_log(Record(0, 1, None, value, [(KIND, BLOCK)]))
    assert replica.tip == right


@pytest.mark.parametrize("reason", ["QUORUM", "NOT_ACTIVE", "CHAIN"])
def test_offering_a_block_does_not_bypass_validation(replica: Replica, reason: str) -> None:
    voter = "stranger" if reason == "QUORUM" else "r1"
    value = replica.offer(replica.block(replica.number, (VoterRow(voter, "boot"),)))
    value = value.replace(b"PENDING", b"RUNNING", 1) if reason == "CHAIN" else value
    copy = [(COPY, b"2 1")] if reason == "NOT_ACTIVE" else []
    assert not replica.read_log(Record(0, 1, None, value, [(KIND, BLOCK), *copy]))
    assert replica.counts == {"log." + reason: 1}
