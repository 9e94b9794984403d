"""Where voters have keys, a block counts only with their signatures over this very fact, by both readings."""

from __future__ import annotations

import json
from typing import Any

import msgspec
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from msgspec.structs import replace

from finality.core.errors import UsageError
from finality.core.log.accept_blocks import Block, VoterRow, encode_log_record
from finality.core.log.genesis import decode_genesis, encode_genesis
from finality.core.quorum.replica import Replica
from finality.core.records import COMMAND, EVENT, GENESIS, KIND, Record
from finality.core.vote_signatures import statement
from finality.verify.refold import Refold
from support.histories.logs import PRIMARY, VOTERS, LogWriter, proof_of, two_sites

KEYS = {name: Ed25519PrivateKey.from_private_bytes(name.encode().ljust(32)) for name in VOTERS["primary"]}
PUBLIC = tuple([key.public_key().public_bytes_raw().hex() for key in KEYS.values()])


def signed_genesis(keys: tuple[str, ...] = PUBLIC) -> bytes:
    """Two sites, of which the active one signs."""
    genesis = decode_genesis(two_sites())
    sites = [msgspec.structs.replace(row, keys=keys) if row.site == "primary" else row for row in genesis.sites]
    return encode_genesis(msgspec.structs.replace(genesis, sites=tuple(sites)))


class Site:
    """A fast and a slow reader of a site that signs, under a leader, with some entries to publish."""

    def __init__(self, events: int = 3) -> None:
        value = signed_genesis()
        self.fast = Replica(value, 0, PRIMARY)
        self.slow = Refold(value, 0, *PRIMARY)
        self.feed(GENESIS, value)
        self.log(encode_log_record(LogWriter(self.fast).leader(PRIMARY)))
        for number in range(events):
            self.feed(EVENT, json.dumps({"job": f"t/s/i/k/{number}", "at": "1", "phase": "FAILED"}).encode())

    def feed(self, kind: bytes, value: bytes) -> None:
        """An input record."""
        self.fast.feed(Record(0, 0, None, value, ((KIND, kind),)))
        self.slow.feed_input(None, value, ((KIND, kind),))
        assert sorted(self.slow.state_items()) == sorted(self.fast.fold.state.items())

    def log(self, value: bytes) -> str | None:
        """A log record; why it does not count."""
        before = self.fast.counts.copy()
        self.fast.read_log(Record(0, 0, None, value, ()))
        reason = self.slow.feed_log(value, ())
        assert [name.removeprefix("log.") for name in self.fast.counts - before] == ([reason] if reason else [])
        return reason

    def block(self, count: int = 1) -> Block:
        """The next block, signed by p1 and p2."""
        end = self.fast.row_at(self.fast.tip.index + count)
        assert end is not None
        said = statement(self.fast.tip.stream, end.number, end.chain, end.position, end.input_chain)
        rows = tuple([VoterRow(name, "b", KEYS[name].sign(said).hex()) for name in ("p1", "p2")])
        block = self.fast.block(end.number, rows)
        assert block is not None
        return block


def with_rows(block: Block, *rows: VoterRow) -> bytes:
    return encode_log_record(msgspec.structs.replace(block, voters=list(rows)))


def test_a_block_needs_the_signatures_of_its_voters() -> None:
    site = Site()
    block = site.block()
    later = site.block(2)
    one, two = block.voters
    swapped = VoterRow(two.replica, two.boot, one.signature)
    upper = VoterRow(two.replica, two.boot, two.signature.upper())
    for wrong in (VoterRow("p2", "b"), VoterRow("p3", "b", two.signature), swapped, upper, later.voters[1]):
        assert site.log(with_rows(block, one, wrong)) == "SIGNATURE"
    assert site.log(with_rows(block, one)) == "QUORUM"
    assert site.log(encode_log_record(block)) is None
    assert site.log(encode_log_record(site.block())) is None


def test_a_new_epoch_needs_the_signatures_of_its_voters() -> None:
    site = Site()
    tip = site.fast.tip
    proof = proof_of(tip, PRIMARY, 2, [])
    said = statement(tip.stream, proof.index, bytes.fromhex(proof.chain), proof.position, tip.input_chain)
    signed = [VoterRow(name, "b", KEYS[name].sign(said).hex()) for name in ("p1", "p2")]
    for rows in (
        [VoterRow("p1", "b"), VoterRow("p2", "b")],
        [signed[0], VoterRow("p2", "b", signed[0].signature)],
        signed,
    ):
        leader = LogWriter(site.fast).leader(PRIMARY, epoch=2, proof=replace(proof, voters=rows))
        assert site.log(encode_log_record(leader)) == (None if rows is signed else "NO_PROOF")


def test_keys_change_with_the_voters() -> None:
    site = Site(0)
    rows = json.loads(signed_genesis())["sites"]

    def command(number: int, **keys: Any) -> None:
        sites = [{**row, **keys} if row["site"] == "primary" else row for row in rows]
        value = json.dumps({"epoch": 1, "number": number, "op": "voters", "sites": sites}).encode()
        site.feed(COMMAND, value)

    command(1, keys=list(PUBLIC[:2]))
    assert b'"error":"BAD_KEYS"' in site.fast.window[-1].entry
    assert site.log(encode_log_record(site.block())) is None
    command(2, keys=[])
    assert site.log(encode_log_record(site.block())) is None, "this entry itself is still signed"
    site.feed(EVENT, b'{"job":"t/s/i/k/1","phase":"FAILED"}')
    assert site.log(with_rows(site.block(), VoterRow("p1", "b"), VoterRow("p3", "b"))) is None


def test_a_genesis_with_half_of_the_keys_is_refused() -> None:
    with pytest.raises(UsageError, match="public key"):
        signed_genesis(PUBLIC[:1])
