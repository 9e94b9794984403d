"""Lets the readers of one process share the work of checking a block.

The projector, the job table and the job index read the same log, and most of the check is hashing. Acceptance is a pure
function, so a reader that meets the same bytes at the same tip takes the earlier result.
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
    """Keeps the chain values of the latest blocks, `limit` bytes in all. Any thread may call it.

    Two threads can lose an update of the size. That only moves the limit, until the cache is next found empty.
    """

    def __init__(self, limit: int = 8_000_000) -> None:
        self._limit, self._size = limit, 0
        self._results: OrderedDict[tuple[bytes, LogTip, Home, bool], tuple[LogTip, bytes]] = OrderedDict()

    def accept(
        self, value: bytes, record: LogRecord, tip: LogTip, home: Home, copied: bool, links: list[bytes]
    ) -> LogTip | str:
        """As `accept_decoded`, for the record that `value` decodes to."""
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
