"""Extracts certified entries with their proofs from a partition's log records, in index order. It does no I/O.

Only accepted records are used. Listings, proofs and the projector read the log through this module.

A log may be long, or retention may have deleted its start. A reader can then start in the middle, at an offset where it
knows the tip. Earlier blocks need no acceptance check: a block whose entries hash to a certified chain value is itself
certified, regardless of its writer (`leads_to`).
"""

from __future__ import annotations

import struct
from collections import Counter, OrderedDict
from collections.abc import Iterable, Iterator
from hashlib import blake2b
from typing import NamedTuple

import msgspec

from finality.core.errors import DependencyError, IntegrityFault
from finality.core.hashing import chain_next
from finality.core.log.accept_blocks import (
    Block,
    LogRecord,
    LogTip,
    accept_decoded,
    decode_log_record,
    first_tip,
    packed_rows_of,
    read_log_record,
)
from finality.core.log.accept_input import Home
from finality.core.log.genesis import decode_genesis
from finality.core.log.packed_blocks import RECENT, PackedBlock
from finality.core.records import COPY, KIND, SEED, Record

_LINK = 32  # bytes of a chain value
_FEWEST = 16  # A block with fewer entries is checked about as quickly as it is looked up.


class _BeingSeeded(IntegrityFault):
    """The reader must start again, from the saved state. That needs no person, so a supervisor may restart it."""

    exit_code = DependencyError.exit_code


class CheckedBlocks:
    """A cache of the chain hashes of recently validated blocks, limited to `limit` bytes. Any thread may use it.

    With it, the projector and the job index in one process do not each hash the same block, even if one of them is too
    far behind for `RecentBlocks`. Validation is a pure function, and the key includes the block's digest and the
    hash-chain position before it.

    A race between two threads can lose an update of the size counter. That only shifts the limit, until the cache is
    next found empty.
    """

    def __init__(self, limit: int = 8_000_000) -> None:
        self._limit = limit
        self._size = 0
        self._results: OrderedDict[tuple[bytes, LogTip, Home, bool], tuple[LogTip, bytes]] = OrderedDict()

    def accept(
        self, value: bytes, record: LogRecord, tip: LogTip, home: Home, copied: bool, links: list[bytes]
    ) -> LogTip | str:
        """Validate a decoded log record as `accept_decoded` does, reusing a cached result if there is one.

        `value` is the record's encoded form, whose hash is part of the cache key.
        """
        if not isinstance(record, Block) or len(record.entries) < _FEWEST:
            return accept_decoded(record, tip, home, copied, links)
        packed = packed_rows_of(record)
        key = (packed.fingerprint() if packed else blake2b(value, digest_size=32).digest(), tip, home, copied)
        if (known := self._results.get(key)) is not None:
            after, chain = known
            links += [chain] if packed else [chain[at : at + _LINK] for at in range(0, len(chain), _LINK)]
            return after
        answer = accept_decoded(record, tip, home, copied, links)
        if not isinstance(answer, str):
            self._keep(key, (answer, b"".join(links)))
        return answer

    def _keep(self, key: tuple[bytes, LogTip, Home, bool], result: tuple[LogTip, bytes]) -> None:
        if self._results.setdefault(key, result) is result:
            self._size += len(result[1])
        try:
            while self._size > self._limit:
                _, (_, chain) = self._results.popitem(last=False)
                self._size -= len(chain)
        except KeyError:
            self._size = 0


CHECKED = CheckedBlocks()


class CertifiedEntry(msgspec.Struct, frozen=True, gc=False):
    """One certified entry with its proof.

    `offset` is its block's offset, `voters` computed the same hash, and `fold` is the version that produced it.
    """

    number: int
    position: int
    ordinal: int
    entry: bytes
    previous: bytes
    chain: bytes
    offset: int
    term: int
    epoch: int
    voters: tuple[str, ...]
    fold: int = 1

    def decoded(self) -> dict[str, object]:
        """The entry as a document."""
        document: dict[str, object] = msgspec.json.decode(self.entry)
        return document


class PackedEntries:
    """The entries of a `PackedBlock` at `offset`. Each becomes a `CertifiedEntry` only if it is asked for.

    `rows` is the accelerator's `Rows`, and `first` is the index of the first entry. `chain` is that of `PackedBlock`.
    """

    def __init__(self, packed: PackedBlock, offset: int) -> None:
        block = packed.block
        self.rows = packed.rows
        self.first = block.first
        self.epoch = block.epoch
        self.offset = offset
        self.fold = block.fold
        self.chain = packed.chain
        self._proof = (offset, block.term, block.epoch, tuple([row.replica for row in block.voters]), block.fold)

    def __len__(self) -> int:
        """Return the number of entries."""
        return len(self.rows)

    def __getitem__(self, place: int) -> CertifiedEntry:
        """Return the entry at a place in the block, counted from 0."""
        return self.between(place, place + 1)[0]

    def __iter__(self) -> Iterator[CertifiedEntry]:
        """Yield all entries."""
        return iter(self.between(0, len(self)))

    def between(self, start: int, stop: int) -> list[CertifiedEntry]:
        """Return the entries from the place `start` up to `stop`."""
        entries: list[CertifiedEntry] = self.rows.certified(
            CertifiedEntry, start, stop, self.first, self.chain, self._proof
        )
        return entries


class LogStart(NamedTuple):
    """A starting point for reading in the middle of a certified log.

    `tip` is the hash-chain position before the record at `offset`. `earlier` lists the offsets of earlier certified
    blocks that the reader also needs.
    """

    tip: LogTip
    offset: int
    earlier: frozenset[int] = frozenset()

    @property
    def first(self) -> int:
        """The first offset to read."""
        return min(self.earlier, default=self.offset)


class LogView:
    """Reads certified entries from one partition's log, from the beginning or from `start`.

    `ignored` counts unaccepted records by reason.
    """

    def __init__(self, genesis_value: bytes, partition: int, home: Home, start: LogStart | None = None) -> None:
        self.tip: LogTip = (
            start.tip if start is not None else first_tip(genesis_value, decode_genesis(genesis_value), partition)
        )
        self._start = start
        self.home = home
        self.ignored: Counter[str] = Counter()
        self.blocks = 0
        self.leaders = 0

    def read(self, record: Record) -> list[CertifiedEntry]:
        """The entries that one log record certifies.

        Raises `IntegrityFault` (RETENTION_OVERTOOK) if a log that was empty turns out not to start at the genesis.
        """
        return list(self.read_block(record))

    def read_block(self, record: Record) -> list[CertifiedEntry] | PackedEntries:
        """Do the same as `read`, for a caller that can also work on the accelerator's rows."""
        if record.offset == 0 and (KIND, SEED) in record.headers:
            raise _BeingSeeded("RETENTION_OVERTOOK", "this site's log is being initialised from a saved state; retry")
        if self._start is not None:
            if record.offset < self._start.offset:
                return self._read_earlier(record, self._start)
            self._start = None
        copied = any(name == COPY for name, _ in record.headers)
        if (packed := RECENT.find((self.tip, self.home, copied), record.value)) is not None:
            return self._advance(packed, record.offset)
        block = read_log_record(record.value)
        links: list[bytes] = []
        if block is None or record.value is None:
            self.ignored["UNREADABLE"] += 1
            return []
        answer = CHECKED.accept(record.value, block, self.tip, self.home, copied, links)
        if isinstance(answer, str):
            self.ignored[answer] += 1
            return []
        if not isinstance(block, Block):
            self.tip = answer
            self.leaders += 1
            return []
        if packed_rows_of(block):
            packed = PackedBlock(block, record.value, answer, b"".join([self.tip.chain, *links]))
            RECENT.keep((self.tip, self.home, copied), packed)
            return self._advance(packed, record.offset)
        self.tip = answer
        self.blocks += 1
        return _entries(block, links, record.offset)

    def _advance(self, packed: PackedBlock, offset: int) -> PackedEntries:
        self.tip = packed.tip
        self.blocks += 1
        return PackedEntries(packed, offset)

    def _read_earlier(self, record: Record, start: LogStart) -> list[CertifiedEntry]:
        block = decode_log_record(record.value) if record.offset in start.earlier else None
        return entries_of(block, start.tip.stream, record.offset) if isinstance(block, Block) else []


def leads_to(record: Record, stream: bytes, index: int, chain: bytes) -> list[CertifiedEntry]:
    """Return a block's entries if they hash to the trusted `chain` value at `index`.

    Return an empty list for any other record.
    """
    block = decode_log_record(record.value)
    if not isinstance(block, Block) or (block.last, block.chain, len(block.previous)) != (index, chain.hex(), 64):
        return []
    try:
        entries = entries_of(block, stream, record.offset)
    except ValueError, struct.error:
        return []  # The block is malformed or forged.
    return entries if entries and (entries[-1].number, entries[-1].chain) == (index, chain) else []


def entries_of(block: Block, stream: bytes, offset: int) -> list[CertifiedEntry]:
    """Return the entries of an accepted block at `offset`, each with its chain hash."""
    return _entries(block, _links(block, stream), offset)


def _links(block: Block, stream: bytes) -> Iterator[bytes]:
    """Yield the chain hash after each entry of a block."""
    chain = bytes.fromhex(block.previous)
    for number, row in enumerate(block.entries, block.first):
        chain = chain_next(stream, number, chain, row.position, row.ordinal, block.fold, bytes(row.entry))
        yield chain


def _entries(block: Block, links: Iterable[bytes], offset: int) -> list[CertifiedEntry]:
    voters = tuple([row.replica for row in block.voters])
    term = block.term
    epoch = block.epoch
    fold = block.fold
    chain = bytes.fromhex(block.previous)
    number = block.first - 1
    entries = []
    for row, after in zip(block.entries, links, strict=True):
        number += 1
        entry = b"" + row.entry
        entries.append(
            CertifiedEntry(number, row.position, row.ordinal, entry, chain, after, offset, term, epoch, voters, fold)
        )
        chain = after
    return entries
