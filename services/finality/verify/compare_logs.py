"""Checks whether two sites have the same certified log, while reading as few remote records as possible.

The local ("near") log is read completely, with the acceptance rules. Each block carries its final chain hash, and equal
hashes prove that everything before them is equal. One record of the remote ("far") log is therefore enough for a
correct copy. Otherwise a binary search finds the first difference in about log2(n) reads for n blocks.

A copied record carries its source offset. If that is unavailable, the remote block is also found by binary search on
its index.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from finality.core.hashing import chain_next
from finality.core.log.accept_blocks import Block, decode_log_record
from finality.core.log.partition_copy import LogTail
from finality.core.records import COPY, Record, decode_copy
from finality.verify.copy_end import CopyEnd


class FarLog:
    """Random access to the blocks of a remote log. `read` fetches the record at an offset."""

    def __init__(self, stream: bytes, start: int, end: int, read: Callable[[int], Record]) -> None:
        self._stream = stream
        self._start = start
        self._end = end
        self._read = read
        self._known: dict[int, Block | None] = {}

    @property
    def reads(self) -> int:
        """Records read so far."""
        return len(self._known)

    def _at(self, offset: int) -> Block | None:
        """The block at an offset, None for any other record."""
        if offset not in self._known:
            found = decode_log_record(self._read(offset).value)
            self._known[offset] = found if isinstance(found, Block) else None
        return self._known[offset]

    def first(self) -> int:
        """Return the lowest entry index that the remote log still retains, or 1 if it has no block."""
        for offset in range(self._start, self._end) if self._start else ():
            block = self._at(offset)
            if block is not None:
                return block.first
        return 1

    def last(self) -> int:
        """Return the highest entry index in the remote log, or 0 if it has no block."""
        for offset in range(self._end - 1, self._start - 1, -1):
            block = self._at(offset)
            if block is not None:
                return block.last
        return 0

    def holding(self, index: int, hint: int) -> Block | None:
        """Return the block that contains an index, or None. `hint` is its expected offset, or -1 if unknown."""
        if self._start <= hint < self._end:
            block = self._at(hint)
            if block is not None and block.first <= index <= block.last:
                return block
        low = self._start
        high = self._end
        while low < high:
            middle = (low + high) // 2
            place = next((offset for offset in range(middle, high) if self._at(offset) is not None), high)
            block = self._at(place) if place < high else None
            if block is None or index < block.first:
                high = middle
            elif index > block.last:
                low = place + 1
            else:
                return block
        return None

    def chain_at(self, index: int, hint: int) -> str | None:
        """The chain value at an index as hex, recomputed from the entries; None when it is not there."""
        block = self.holding(index, hint)
        if block is None:
            return None
        chain = bytes.fromhex(block.previous)
        for number, row in enumerate(block.entries[: index - block.first + 1], start=block.first):
            chain = chain_next(self._stream, number, chain, row.position, row.ordinal, block.fold, bytes(row.entry))
        return chain.hex()


class _Near(NamedTuple):
    """An accepted block of the local log. `hint` is its offset at the source, or -1 if unknown."""

    last: int
    chain: str
    hint: int
    record: Record


def compare_logs(near: LogTail, records: Iterable[Record], far: FarLog) -> dict[str, Any]:
    """Compare the local certified log with a remote one. `near` validates the local `records`, starting before the
    first.

    The result has these fields:
    - `ok`, and `index`, up to which both logs are equal.
    - `compared`: the number of local entries that are proven equal.
    - `missing` and `behind`: the entries that only the remote log has, before and after the local ones.
    - `reads`: the number of remote records read.
    - `difference`: None, or an index and a class. LOG means that the entries differ, and SHRUNK that only the local log
      has the entry. FLIPPED, LOST and SWAPPED explain why the local log ends early.
    """
    blocks: list[_Near] = []
    end = CopyEnd()
    start = near.tip.index
    far_first = far.first()
    for record in records:
        before = near.tip.index
        if near.take(record):
            end.refused(record, near.place)
        elif near.tip.index != before and near.tip.index >= far_first:  # Later chain values cover the others.
            mark = decode_copy(dict(record.headers).get(COPY))
            hint = -1 if mark is None else mark.offset
            blocks.append(_Near(near.tip.index, near.tip.chain.hex(), hint, record))
    total = len(blocks)
    low = total
    if blocks and not _is_same(far, blocks[-1]):
        # The last block is known to differ, so it is not fetched again.
        low = bisect_left(blocks, True, hi=total - 1, key=lambda block: not _is_same(far, block))
    equal = blocks[low - 1].last if low else 0
    there = far.last()
    difference = None
    if low < total:
        difference = _difference(far, blocks[low], equal, there)
    elif there > near.tip.index and end.why(near.place):
        difference = {"index": near.tip.index + 1, "class": end.why(near.place)}
    return {
        "ok": difference is None,
        "index": equal,
        "compared": max(0, equal - start),
        "missing": max(0, min(start, there) - far_first + 1),
        "behind": max(0, there - (equal if blocks else near.tip.index)),
        "reads": far.reads,
        "difference": difference,
    }


def _is_same(far: FarLog, block: _Near) -> bool:
    return far.chain_at(block.last, block.hint) == block.chain


def _difference(far: FarLog, near: _Near, equal: int, there: int) -> dict[str, Any]:
    """Find the first entry of a block that is different or missing in the remote log."""
    block = decode_log_record(near.record.value)
    assert isinstance(block, Block)
    for index, row in enumerate(block.entries, start=block.first):
        if index < far.first():
            continue
        other = far.holding(index, near.hint)
        if other is None:
            return {"index": index, "class": "SHRUNK" if index > there else "LOG"}
        if other.entries[index - other.first] != row:
            return {"index": index, "class": "LOG"}
    return {"index": max(equal + 1, block.first), "class": "LOG"}
