"""Whether two sites hold the same certified log, asked of the far one by as few records as possible.

The near log is read whole, through acceptance. Each block carries the chain value after it, and equal values prove that
everything before is equal. So one record of the far log is enough when the copy is sound; and when it is not, the first
difference is found by halving: about log2(n) records for n blocks.

A copied record says where it lay at its source. Where nothing says so, the far log is halved by index too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from finality.core.hashing import chain_next
from finality.core.log.accept_blocks import Block, decode_log_record
from finality.core.log.copying import LogTail
from finality.core.records import COPY, Record, decode_copy
from finality.verify.check_copy import CopyEnd

__all__ = ["FarLog", "compare_logs"]


class FarLog:
    """Blocks of a log that is read record by record. read: the record at an offset. reads: how many were read."""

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
        """The smallest index that is retained there. 1 if there is no block."""
        for offset in range(self._start, self._end) if self._start else ():
            block = self._at(offset)
            if block is not None:
                return block.first
        return 1

    def last(self) -> int:
        """The greatest index that is published there."""
        for offset in range(self._end - 1, self._start - 1, -1):
            block = self._at(offset)
            if block is not None:
                return block.last
        return 0

    def holding(self, index: int, hint: int) -> Block | None:
        """The block with an index; hint: the offset where it should lie, -1 unknown. None when there is none."""
        if self._start <= hint < self._end:
            block = self._at(hint)
            if block is not None and block.first <= index <= block.last:
                return block
        low, high = self._start, self._end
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
    """An accepted block of the near log. hint: the offset of its source, -1 unknown."""

    last: int
    chain: str
    hint: int
    record: Record


def compare_logs(near: LogTail, records: Iterable[Record], far: FarLog) -> dict[str, Any]:
    """The verdict as a document: ok, index (up to which both are equal), compared, missing, behind, reads, difference.

    near: acceptance before its first record. compared: how many of its entries are proven equal. missing, behind:
    entries that only the far log has, before and after those of the near one. difference: None, or index and class:
    LOG (both have it and say different things), SHRUNK (only the near log has it), or why the near one ends early:
    FLIPPED, LOST, SWAPPED.
    """
    blocks: list[_Near] = []
    end = CopyEnd()
    start, far_first = near.tip.index, far.first()
    for record in records:
        before = near.tip.index
        if near.take(record):
            end.refused(record, near.place)
        elif near.tip.index != before and near.tip.index >= far_first:  # Later chain values cover the others.
            mark = decode_copy(dict(record.headers).get(COPY))
            hint = -1 if mark is None else mark.offset
            blocks.append(_Near(near.tip.index, near.tip.chain.hex(), hint, record))
    total = len(blocks)
    low = total if not blocks or _is_same(far, blocks[-1]) else _first_different(far, blocks)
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


def _first_different(far: FarLog, blocks: list[_Near]) -> int:
    """Place of the first block whose chain value the far log has otherwise; the last one is known to differ."""
    low, high = 0, len(blocks) - 1
    while low < high:
        middle = (low + high) // 2
        if _is_same(far, blocks[middle]):
            low = middle + 1
        else:
            high = middle
    return low


def _difference(far: FarLog, near: _Near, equal: int, there: int) -> dict[str, Any]:
    """The first entry of a block that the far log has otherwise, or not at all."""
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
