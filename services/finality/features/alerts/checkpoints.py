"""The notes from which alerting resumes after a restart or a failover, apart from alerts and misses."""

from __future__ import annotations

import msgspec

from finality.core.note_collections import Collection

__all__ = ["MARKS", "UNWANTED", "Mark", "Unwanted", "position_of"]

_INDEX_BITS = 40


def position_of(epoch: int, index: int) -> int:
    """An entry's position in its partition. A failover can reuse an index, so the epoch comes first."""
    return epoch << _INDEX_BITS | index


class Mark(msgspec.Struct, frozen=True, omit_defaults=True):
    """The cursor of a partition: the last processed entry, its chain hash, and when it was certified in ms UTC.

    `retries` are the jobs before it that were set aside. Earlier releases store only `number`.
    """

    number: int
    chain: str = ""
    at: int = 0
    retries: tuple[str, ...] = ()

    @property
    def epoch(self) -> int:
        """The epoch of the entry."""
        return self.number >> _INDEX_BITS

    @property
    def index(self) -> int:
        """The entry's index in its partition."""
        return self.number % (1 << _INDEX_BITS)


class Unwanted(msgspec.Struct, frozen=True):
    """Records that a receiver is disabled because it wants no more alerts.

    `settings` is a hash of its settings then.
    """

    settings: str


MARKS = Collection("alert-mark", Mark, key="PARTITION", about="How far alerting has read the certified log")
UNWANTED = Collection("alert-unwanted", Unwanted, key="RECEIVER", about="A receiver that wants no more alerts")
