"""Decides which LEADER and BLOCK records of the certified log are accepted.

The order of the log acts as a compare-and-set. Every reader runs `accept_log` over the records in order and accepts the
first one that extends its tip (its state after the last accepted record). Other records are ignored and counted by
reason. A deposed or duplicate leader can therefore append anything without harm, and no fencing is needed.

A BLOCK is one Kafka record with one certified range: its entries, the chain hash after them, and the voters that
computed that hash. A LEADER record starts a term. The voters, quorum, fold version and epoch change through *control
entries*, which are certified like any other entry and take effect at the next index. A block ends at such an entry,
except that from fold version 4 on, a contract's entry does not end its block.

The certified entry of an epoch command transfers the log to the site that it names, which then needs no proof. If the
old site is lost, the new site must start earlier. Its first LEADER record then carries the entry itself, with its
position in the chain and the voters that attest it, because votes alone prove only that something was folded.

This module enforces these invariants:

- I2: indexes are contiguous and unique.
- I3: every chain hash can be recomputed.
- I4: a quorum consists of distinct voters of the epoch's site.
- I5: terms increase by one, and each has one author.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import msgspec
from msgspec.structs import replace

from finality.accelerator import ACCELERATOR
from finality.core.hashing import MAX_INT, ZERO_HASH, chain_next, chain_zero, encode, stream_id
from finality.core.log.accept_input import Home
from finality.core.log.check_block_entries import MAX_ENTRY_BYTES, follow_rows
from finality.core.log.genesis import Genesis, Voters
from finality.core.records import COPY, Record, decode_copy
from finality.core.vote_signatures import is_signed, statement

__all__ = [
    "MAX_BLOCK_BYTES",
    "MAX_ENTRY_BYTES",
    "Block",
    "BlockRow",
    "EpochProof",
    "Leader",
    "LogTip",
    "OwnEntry",
    "VoterRow",
    "accept_decoded",
    "accept_log",
    "accept_record",
    "apply_control",
    "block_row",
    "decode_log_record",
    "encode_log_record",
    "first_tip",
    "packed_rows_of",
    "read_log_record",
]

MAX_BLOCK_BYTES = 900_000


class VoterRow(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """One voter of a certificate: id, boot id, and the Ed25519 signature as hex ("" = unsigned)."""

    replica: str
    boot: str
    signature: str = ""


class BlockRow(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, gc=False):
    """One entry of a block, with the position of the input record that caused it and its ordinal within that record."""

    position: int
    ordinal: int
    entry: msgspec.Raw


class Block(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="block", tag_field="kind"):
    """A certified range of entries. Hashes are in hex.

    In a block from `read_log_record` or from a replica, `entries` may be the accelerator's stand-in for the list.
    """

    chain: str
    entries: list[BlockRow]
    epoch: int
    first: int
    fold: int
    input_chain: str
    last: int
    position: int
    previous: str
    term: int
    voters: list[VoterRow]


class EpochProof(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Proves in a new epoch's first LEADER record that a quorum attested the entry of the epoch command.

    `position` and `input_chain` identify the command in the input log, and `index` and `chain` identify its entry. From
    fold version 2 on, `previous`, `ordinal`, `fold` and `entry` let a reader recompute the chain hash.
    """

    input_chain: str
    position: int
    voters: list[VoterRow]
    chain: str = "0" * 64
    index: int = 0
    entry: str = ""
    fold: int = 0
    ordinal: int = 0
    previous: str = ""


class Leader(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="leader", tag_field="kind"):
    """The log record with which a replica becomes the partition's leader for the next election term.

    `build` and `settings` are fingerprints for diagnosis only.
    """

    boot: str
    build: str
    epoch: int
    generation: int
    proof: EpochProof | None
    replica: str
    settings: str
    site: str
    term: int


class OwnEntry(msgspec.Struct, gc=False):
    """One entry that the reader has computed itself, with its chain value."""

    number: int
    position: int
    ordinal: int
    kind: str
    entry: bytes
    chain: bytes
    input_chain: bytes


class LogTip(msgspec.Struct, frozen=True):
    """A reader's position in the certified log: the last index and chain hash, and the epoch, voters and leader that
    apply there.

    `term` numbers the leader elections, and `leader` and `boot` identify the current leader.
    """

    stream: bytes
    sites: tuple[Voters, ...]
    active: Home
    term: int = 0
    epoch: int = 1
    fold: int = 1
    index: int = 0
    chain: bytes = ZERO_HASH
    position: int = 1
    ordinal: int = -1
    input_chain: bytes = ZERO_HASH
    leader: str = ""
    boot: str = ""

    def voters_of(self, site: str) -> Voters | None:
        """Return the current voters of a site, or None if neither the genesis record nor a command names that site."""
        return next((row for row in self.sites if row.site == site), None)


class _ControlEntry(msgspec.Struct, frozen=True):
    """The fields of a control entry that affect block validation: changes of the voters, the fold version and the
    epoch.
    """

    kind: str
    op: str
    epoch: int = 0
    error: str = ""
    fold: int = 0
    generation: int = 0
    site: str = ""
    sites: tuple[Voters, ...] = ()


_decoder = msgspec.json.Decoder(Block | Leader)
_control_decoder = msgspec.json.Decoder(_ControlEntry)

LogRecord = Block | Leader


def first_tip(genesis: bytes, document: Genesis, partition: int) -> LogTip:
    """Return the `LogTip` (hash-chain position) of an empty certified log: index 0, the initial chain hash and the
    genesis position.
    """
    stream = stream_id(genesis, partition)
    home = Home(document.site, document.generation)
    return LogTip(stream, document.sites, home, fold=document.fold_version, chain=chain_zero(stream))


def encode_log_record(record: LogRecord) -> bytes:
    """Encode a log record canonically. The entries' bytes are included unchanged."""
    if rows := packed_rows_of(record):
        record = replace(record, entries=msgspec.Raw(rows.encoded()))
    return encode(record)


def decode_log_record(value: bytes | None) -> LogRecord | None:
    """Decode a log record, or return None if the value is invalid."""
    if value is None:
        return None
    try:
        return _decoder.decode(value)
    except msgspec.DecodeError, ValueError, RecursionError:
        return None


def read_log_record(value: bytes | None) -> LogRecord | None:
    """Decode a log record as `decode_log_record` does, but keep the rows of a usual block in the accelerator."""
    if value and ACCELERATOR.module is not None and (found := ACCELERATOR.module.Rows.read(value, block_row)):
        rows, rest = found
        block = decode_log_record(rest)
        if isinstance(block, Block) and _is_usual_head(block, rest):
            return replace(block, entries=rows)
    return decode_log_record(value)


def _is_usual_head(head: Block, encoded: bytes) -> bool:
    """Whether a block without its rows repeats no member, and has values that the accelerator can hash."""
    is_in_range = 0 < head.first <= MAX_INT and 0 <= head.fold < 2**32 and _is_hash(head.previous)
    return is_in_range and not head.entries and encode(head) == encoded


def packed_rows_of(record: LogRecord) -> Any:
    """Return the accelerator's `Rows` if a record's entries are held in them, and otherwise None."""
    return record.entries if isinstance(record, Block) and hasattr(record.entries, "follow") else None


def block_row(position: int, ordinal: int, entry: bytes) -> BlockRow:
    """Return the row of an encoded entry."""
    return BlockRow(position, ordinal, msgspec.Raw(entry))


def accept_log(
    value: bytes | None, tip: LogTip, home: Home, copied: bool = False, own: Iterable[OwnEntry] = ()
) -> LogTip | str:
    """Validate the next record of the certified log against `tip`, the reader's hash-chain position. Return the new
    position, or the reason for ignoring the record.

    `home` is the site and generation of the log being read. `copied` means that the record has a copy header with the
    next position. `own` has the entries after `tip` that the reader computed itself, whose hashes are reused if the
    block matches them.

    Reasons: UNREADABLE, NOT_ACTIVE, TERM, EPOCH, NOT_A_VOTER, NO_PROOF, NOT_ORDERED, BEFORE_COMMAND, FIRST, PREVIOUS,
    EMPTY, QUORUM, FOLD, ORDER, CHAIN, POSITION, CUT, ENTRY_SIZE, SIGNATURE, CONTROL.
    """
    record = read_log_record(value)
    if record is None:
        return "UNREADABLE"
    return accept_decoded(record, tip, home, copied, [], own)


def accept_decoded(
    record: LogRecord, tip: LogTip, home: Home, copied: bool, links: list[bytes], own: Iterable[OwnEntry] = ()
) -> LogTip | str:
    """Validate an already decoded record of the certified log, and return the new hash-chain position or the reason for
    ignoring the record.

    The chain hash after each entry of a block is appended to `links`. See `accept_log` for the other arguments.
    """
    if isinstance(record, Leader):
        return _accept_leader(record, tip, home, copied)
    if copied == (tip.active == home):
        return "NOT_ACTIVE"
    return _accept_block(record, tip, links, own)


def accept_record(record: Record, tip: LogTip, home: Home, before: int, own: Iterable[OwnEntry] = ()) -> LogTip | str:
    """Validate a Kafka record of the certified log, including its copy header. Return the new hash-chain position or
    the reason for ignoring the record.

    `before` is the number of log records accepted so far. A replicated record must have the next position, or else the
    reason is COPY_OUT_OF_TURN. See `accept_log` for the rest.
    """
    copied = False
    for name, content in record.headers:
        if name == COPY:
            copied = True
            mark = decode_copy(content)
            if mark is None or mark.position != before + 1:
                return "COPY_OUT_OF_TURN"
    return accept_log(record.value, tip, home, copied, own)


def _accept_leader(record: Leader, tip: LogTip, home: Home, copied: bool) -> LogTip | str:
    target = Home(record.site, record.generation)
    opens_epoch = record.epoch > tip.epoch
    if copied == (tip.active == home) and not (opens_epoch and not copied and target == home):
        return "NOT_ACTIVE"
    if record.term != tip.term + 1:
        return "TERM"
    voters = tip.voters_of(record.site)
    if voters is None or record.replica not in voters.voters:
        return "NOT_A_VOTER"
    if opens_epoch:
        refusal = _check_proof(record, tip, voters)
        if refusal:
            return refusal
    elif record.epoch != tip.epoch or target != tip.active:
        return "EPOCH"
    return replace(tip, term=record.term, epoch=record.epoch, active=target, leader=record.replica, boot=record.boot)


def _check_proof(record: Leader, tip: LogTip, voters: Voters) -> str:
    proof = record.proof
    if proof is None or not is_quorum(proof.voters, voters):
        return "NO_PROOF"
    if not _are_signed(proof.voters, voters, tip.stream, (proof.index, proof.chain, proof.position, proof.input_chain)):
        return "NO_PROOF"
    if tip.fold > 1 and not _is_ordered(record, proof, tip.stream):
        return "NOT_ORDERED"
    at_tip = proof.position == tip.position and proof.input_chain == tip.input_chain.hex()
    if tip.position >= proof.position and not at_tip:
        return "BEFORE_COMMAND"
    return ""


def _is_ordered(record: Leader, proof: EpochProof, stream: bytes) -> bool:
    """Return whether `proof` authorizes this leader.

    Its hash must verify, and its entry must be the control command that activated the leader's site for this epoch and
    topic generation.
    """
    numbers = (proof.index, proof.position, proof.ordinal, proof.fold)
    if not (_is_hash(proof.chain) and _is_hash(proof.previous) and all(0 <= number < 2**32 for number in numbers[2:])):
        return False
    if not all(0 <= number <= MAX_INT for number in numbers):
        return False
    entry = proof.entry.encode()
    previous = bytes.fromhex(proof.previous)
    chain = chain_next(stream, proof.index, previous, proof.position, proof.ordinal, proof.fold, entry)
    if chain.hex() != proof.chain:
        return False
    try:
        control = _control_decoder.decode(entry)
    except msgspec.DecodeError, RecursionError:
        return False
    named = (control.kind, control.op, control.epoch, control.site, control.generation)
    return named == ("control", "epoch", record.epoch, record.site, record.generation)


def is_quorum(rows: list[VoterRow], voters: Voters) -> bool:
    """True when the rows name enough distinct voters (I4: counted by voter id, never by process or boot)."""
    distinct = {row.replica for row in rows}
    return len(distinct) == len(rows) and distinct <= set(voters.voters) and len(distinct) >= voters.quorum


def _are_signed(rows: list[VoterRow], voters: Voters, stream: bytes, fact: tuple[int, str, int, str]) -> bool:
    """Whether every listed voter signed (index, chain, position, input chain). True if the voters have no keys."""
    if not voters.keys:
        return True
    index, chain, position, input_chain = fact
    if not (_is_hash(chain) and _is_hash(input_chain) and 0 <= index <= MAX_INT and 0 <= position <= MAX_INT):
        return False
    said = statement(stream, index, bytes.fromhex(chain), position, bytes.fromhex(input_chain))
    return all(is_signed(voters.key_of(row.replica), row.signature, said) for row in rows)


def _accept_block(block: Block, tip: LogTip, links: list[bytes], own: Iterable[OwnEntry]) -> LogTip | str:
    refusal = _check_head(block, tip)
    if refusal:
        return refusal
    end = follow_rows(block.entries, tip, links, own)
    if isinstance(end, str):
        return end
    chain = links[-1][-len(ZERO_HASH) :]
    index = tip.index + len(block.entries)
    last = block.entries[-1]
    if chain.hex() != block.chain:
        return "CHAIN"
    if last.position != block.position or index != block.last:
        return "POSITION"
    voters = tip.voters_of(tip.active.site)
    fact = (block.last, block.chain, block.position, block.input_chain)
    if voters is None or not _are_signed(block.voters, voters, tip.stream, fact):
        return "SIGNATURE"
    moved = replace(
        tip,
        index=index,
        chain=chain,
        position=last.position,
        ordinal=last.ordinal,
        input_chain=bytes.fromhex(block.input_chain),
    )
    return moved if end is None else apply_control(end, moved)


def _check_head(block: Block, tip: LogTip) -> str:
    if block.epoch != tip.epoch:
        return "EPOCH"
    if block.term != tip.term or tip.term == 0:
        return "TERM"
    if block.first != tip.index + 1:
        return "FIRST"
    if block.previous != tip.chain.hex():
        return "PREVIOUS"
    if block.fold != tip.fold:
        return "FOLD"
    if not block.entries:
        return "EMPTY"
    voters = tip.voters_of(tip.active.site)
    if voters is None or not is_quorum(block.voters, voters):
        return "QUORUM"
    if not _is_hash(block.input_chain):
        return "UNREADABLE"
    return ""


def _is_hash(text: str) -> bool:
    return len(text) == 64 and not text.strip("0123456789abcdef")


def apply_control(entry: bytes, tip: LogTip) -> LogTip | str:
    """Return the `LogTip` with a control entry's change of voters, fold version or epoch applied, effective from the
    next index. Return CONTROL if the entry is invalid.

    An entry with an error code changes nothing. Before fold version 2, neither does an epoch entry.
    """
    try:
        control = _control_decoder.decode(entry)
    except msgspec.DecodeError, RecursionError:
        return "CONTROL"
    if control.error:
        return tip
    if control.op == "voters":
        return replace(tip, sites=control.sites) if all(row.has_sound_keys for row in control.sites) else "CONTROL"
    if control.op == "fold":
        return replace(tip, fold=control.fold)
    if control.op == "epoch" and tip.fold > 1 and control.epoch > tip.epoch:
        return replace(tip, epoch=control.epoch, active=Home(control.site, control.generation))
    return tip
