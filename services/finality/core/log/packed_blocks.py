"""Accepted blocks whose rows stay in the accelerator, so that readers need no Python object for each entry.

The accelerator reads a block once. That pass checks the JSON and the order of the rows, and finds the members that the
output topics need.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from finality.core.log.accept_blocks import Block, LogTip
from finality.core.log.accept_input import Home

_Before = tuple[LogTip, Home, bool]  # All that acceptance depends on, apart from the block: also whether it is a copy.
_OVERHEAD = 2_500  # bytes of memory that a block takes in addition to its encoded form


class PackedBlock(NamedTuple):
    """An accepted block, its encoded form and the tip after it.

    `chain` has the chain value before the block, followed by the one after each entry.
    """

    block: Block
    value: bytes
    tip: LogTip
    chain: bytes

    @property
    def rows(self) -> Any:
        """The accelerator's `Rows`."""
        return self.block.entries


class RecentBlocks:
    """The blocks that this process has accepted last, up to about `limit` bytes. Any thread may use it.

    With it, the projector and the job index read and check a block once between them.

    It keeps two generations of half the limit each, and drops the older one when the newer one is full. That needs no
    lock: a race between two threads only loses a block or its count, until the next generation starts.
    """

    def __init__(self, limit: int = 2_000_000) -> None:
        self._limit = limit
        self._size = 0
        self._newer: dict[_Before, PackedBlock] = {}
        self._older: dict[_Before, PackedBlock] = {}

    def find(self, before: _Before, value: bytes | None) -> PackedBlock | None:
        """Return the block if another reader has accepted the same bytes at the same point."""
        known = self._newer.get(before) or self._older.get(before)
        return known if known is not None and known.value == value else None

    def keep(self, before: _Before, block: PackedBlock) -> None:
        """Add a block, unless it is larger than a generation."""
        size = len(block.value) + _OVERHEAD
        if size > self._limit // 2:
            return
        if self._size + size > self._limit // 2:
            self._older = self._newer
            self._newer = {}
            self._size = 0
        self._newer[before] = block
        self._size += size


RECENT = RecentBlocks()
