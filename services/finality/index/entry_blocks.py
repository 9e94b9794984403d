"""The column `entries.blocks`, which has the offsets of the blocks in which the log names a job.

Its text is the index of the job's latest entry, a colon and the offsets. Release 1.3 ignores the column, so a text with
another index is out of date.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from finality.index.database import Database

MANY = -1  # It comes first if only the first offset is stored.
_MAX_OFFSETS = 64

type Blocks = Mapping[tuple[int, str], Sequence[int]]  # the offsets that have been read, by partition and job key


def add_blocks_column(base: Database) -> None:
    """Add the column within the open transaction. The blocks of the jobs that the index already has stay unknown."""
    base.execute("alter table entries add blocks text")
    base.execute("insert into facts values ('blocks', 'yes')")


def has_blocks_column(base: Database) -> bool:
    """Whether a writer that knows the column has opened the index."""
    return base.execute("select 1 from facts where name = 'blocks'").fetchone() is not None


def encode_blocks(offsets: str | None, number: int) -> str | None:
    """Return the column's value for a job whose latest entry has the index `number`."""
    return None if offsets is None else f"{number}:{offsets}"


def decode_blocks(text: str | None, number: int) -> str | None:
    """Return the offsets in the column's value, separated by spaces, or None if they are unknown."""
    stored_for, _, offsets = (text or "").partition(":")
    return offsets if stored_for == str(number) else None


def with_offsets(offsets: str, more: Iterable[int]) -> str:
    """Add offsets, which may lie before or after the known ones."""
    found = sorted({*map(int, offsets.split()), *more})
    if found[0] == MANY or len(found) > _MAX_OFFSETS:
        found = [MANY, next(offset for offset in found if offset != MANY)]
    return " ".join(map(str, found))
