"""Caches validation results for certified-log blocks, so that the projector, job table and job index in one process do
not each hash the same block.

Validation is a pure function. The cache key includes the block's digest and the hash-chain position before it.
"""

from __future__ import annotations

from collections import OrderedDict
from hashlib import blake2b

from finality.core.log.accept_blocks import Block, LogRecord, LogTip, accept_decoded
from finality.core.log.accept_input import Home

__all__ = ["CHECKED", "CheckedBlocks"]

_LINK = 32  # bytes of a chain value
_FEWEST = 16  # A block with fewer entries is checked about as quickly as it is looked up.


class CheckedBlocks:
    """A cache of the chain hashes of recently validated blocks, limited to `limit` bytes. Any thread may use it.

    A race between two threads can lose an update of the size counter. That only shifts the limit, until the cache is
    next found empty.
    """

    def __init__(self, limit: int = 8_000_000) -> None:
        self._limit, self._size = limit, 0
        self._results: OrderedDict[tuple[bytes, LogTip, Home, bool], tuple[LogTip, bytes]] = OrderedDict()

    def accept(
        self, value: bytes, record: LogRecord, tip: LogTip, home: Home, copied: bool, links: list[bytes]
    ) -> LogTip | str:
        """Validate a decoded log record as `accept_decoded` does, reusing a cached result if there is one.

        `value` is the record's encoded form, whose hash is part of the cache key.
        """
        if not isinstance(record, Block) or len(record.entries) < _FEWEST:
            return accept_decoded(record, tip, home, copied, links)
        key = (blake2b(value, digest_size=32).digest(), tip, home, copied)
        if (known := self._results.get(key)) is not None:
            after, chain = known
            links += [chain[at : at + _LINK] for at in range(0, len(chain), _LINK)]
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
