"""A consumer's position in one partition, which names an entry and the history that it belongs to."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from finality.core.errors import UsageError

_MAX_TAKEOVERS = 8
_MAX_LENGTH = 2_000  # characters


class Takeover(NamedTuple):
    """What a takeover filler says: `epoch` continues the history after the index `continues_after`.

    `checksum` is that of the filler's value, whose chain hash covers the whole history before it.
    """

    epoch: int
    continues_after: int
    checksum: int


class Position(msgspec.Struct, frozen=True, omit_defaults=True):
    """The index and epoch of the last record that was read. The default stands before all records.

    `source` is the records' `ce_source`. `takeovers` are the latest ones that the consumer has passed, and
    `first_epoch` is the epoch before them. They show where this history leaves one that lacks a takeover, as happens
    when the operators return to the old site after a failover.

    `chain` is the hash in the record's ID, which covers the whole history up to it. It is "" if that is unknown: after
    an undo, before fold version 6, and in a position of release 1.3.

    A position never rests on a takeover filler. A site that has lost its role can publish a filler in its withdrawn
    history, so only a further record of its epoch proves that the takeover happened there. `empty_epochs` had none.
    """

    source: str = ""
    index: int = 0
    epoch: int = 0
    first_epoch: int = 0
    takeovers: tuple[Takeover, ...] = ()
    empty_epochs: tuple[int, ...] = ()
    chain: str = ""

    @classmethod
    def parse(cls, text: str, partition: int) -> Position:
        """Read a stored position. Raises `UsageError`."""
        try:
            found = msgspec.json.decode(text[:_MAX_LENGTH], type=cls)
        except (msgspec.DecodeError, TypeError):
            found = cls()
        if not found.source.endswith(f"/{partition}"):
            raise UsageError(
                f"the position of partition {partition} is {str(text)[:80]!r}; pass the unchanged `position` of that "
                "partition's last batch"
            )
        return found

    def __str__(self) -> str:
        return msgspec.json.encode(self).decode()

    def past(self, fillers: Sequence[Takeover], epoch: int) -> Position:
        """Add the takeovers whose fillers came just before a record of this epoch."""
        takeovers = (*self.takeovers, *fillers)
        forgotten = takeovers[:-_MAX_TAKEOVERS]
        first_epoch = forgotten[-1].epoch if forgotten else self.first_epoch
        empty = (*self.empty_epochs, *(filler.epoch for filler in fillers if filler.epoch != epoch))
        return replace(
            self,
            first_epoch=first_epoch,
            takeovers=takeovers[-_MAX_TAKEOVERS:],
            empty_epochs=tuple(one for one in empty if one > first_epoch),
        )

    def back_to(self, index: int) -> Position:
        """Return the position that remains when the entries after an index are withdrawn."""
        return self if index == self.index else replace(self, index=index, chain="")

    def is_contradicted_by(self, index: int, chain: str) -> bool:
        """Whether a history differs from this one, given its first record whose index is at least the position's."""
        return bool(self.chain) and (index != self.index or chain != self.chain)

    def before_last_takeover(self) -> Position:
        """Return the position just before the latest takeover that was passed."""
        *earlier, last = self.takeovers
        epoch = earlier[-1].epoch if earlier else min(self.first_epoch, last.epoch - 1)
        empty = tuple(one for one in self.empty_epochs if one != last.epoch)
        return replace(self.back_to(last.continues_after), epoch=epoch, takeovers=tuple(earlier), empty_epochs=empty)
