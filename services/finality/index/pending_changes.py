"""Holds what has been read from the log and is not written yet, so that a run in a backlog is written only once.

A partition's changes leave memory together with its position, so a crash only makes the index read them again. The next
entry of an ordinary open run replaces the one before it, but the writer sees every entry after a miss or in a further
attempt. Each is kept as one string of bytes, because Python does not return the memory of many small objects.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

import msgspec

from finality.core.log.read_entries import CertifiedEntry
from finality.core.results.success_rate import Achieved
from finality.index.changes_from_entries import Change, Ended, Mark, count_ended, is_indexed
from finality.index.entry_blocks import Blocks
from finality.index.partial_entry_decoder import EntryHead, decode_head
from finality.index.run_merging import decode_run, inherit


class Batch(NamedTuple):
    """What one transaction writes. `records` is the number of log records that it covers."""

    records: int
    changes: list[Change]
    marks: dict[int, Mark]
    ended: dict[Ended, Achieved]
    blocks: Blocks


class _Kept(msgspec.Struct, gc=False):
    """An unwritten entry, and the time in ms at which it was certified.

    `has_result` means that a later attempt would inherit a result from it. `packed` holds the entry, and the earlier
    entries of its run that have fields which it lacks, newest first. `own_fields` and `all_fields` are the
    `EntryHead.given_fields` without and with those earlier entries.
    """

    number: int
    changed: int
    has_result: bool
    own_fields: int
    all_fields: int
    packed: bytes


_pack = msgspec.msgpack.Encoder().encode
_unpack = msgspec.msgpack.Decoder(tuple[CertifiedEntry, tuple[bytes, ...]]).decode


class PendingPartition:
    """The unwritten records of one partition, of which the first was read at the monotonic time `since_s`.

    `size` counts the bytes of the kept entries. `is_urgent` says that one of them is an outcome, a miss or a request.
    `open_misses` are the keys of the open runs that have been misses, which this object keeps up to date.
    """

    def __init__(self, partition: int, since_s: float, open_misses: set[str]) -> None:
        self.partition = partition
        self.since_s = since_s
        self.records = 0
        self.size = 0
        self.is_urgent = False
        self.mark = Mark(b"", 0, 0)
        self.blocks: defaultdict[tuple[int, str], list[int]] = defaultdict(list)
        self._open_misses = open_misses
        self._entries: dict[int, _Kept] = {}
        self._replaceable: dict[str, _Kept] = {}

    def __len__(self) -> int:
        return len(self._entries)

    def add(self, entries: Sequence[CertifiedEntry], mark: Mark, other: Callable[[int, CertifiedEntry], None]) -> None:
        """Take the entries of the next record. `other` gets those that do not describe a run."""
        for certified in entries:
            head = decode_head(certified.entry)
            if head.job:
                self.blocks[self.partition, head.job].append(certified.offset)
            is_kept = is_indexed(head.kind, head.job)
            if is_kept:
                self._keep(head, certified, mark.at)
            if not is_kept or head.kind == "command":
                other(self.partition, certified)
        self.records += 1
        self.mark = mark

    def changes(self) -> list[Change]:
        """The kept entries, in the order of the log."""
        changes = []
        for number, kept in self._entries.items():
            certified, replaced = _unpack(kept.packed)
            run = decode_run(certified.entry)
            for entry in replaced:
                inherit(run, decode_run(entry))
            changes.append(Change(self.partition, number, kept.changed, run, certified.entry, certified))
        return changes

    def _keep(self, head: EntryHead, certified: CertifiedEntry, changed: int) -> None:
        fields = head.given_fields()
        all_fields = fields
        replaced: tuple[bytes, ...] = ()
        is_miss = head.is_miss()
        if head.reason == "NEVER_BEGAN" and not head.series:
            self._replaceable.clear()  # `adopt_missed` looks at the runs as they are now.
        before = self._replaceable.pop(head.job, None)
        can_replace = before is not None and (not before.has_result or is_miss or head.outcome == "SATISFIED")
        if before is not None and can_replace and head.kind in ("delta", "outcome"):
            replaced = self._remove(before, fields)
            all_fields |= before.all_fields
        kept = _Kept(certified.number, changed, head.has_result(), fields, all_fields, _pack((certified, replaced)))
        self._entries[kept.number] = kept
        self.size += len(kept.packed)
        if is_miss or head.kind != "delta":
            self.is_urgent = True
            if head.outcome:
                self._open_misses.discard(head.job)
            elif is_miss:
                self._open_misses.add(head.job)
        elif not (head.has_further_attempt() or head.job in self._open_misses):
            self._replaceable[head.job] = kept

    def _remove(self, kept: _Kept, later_fields: int) -> tuple[bytes, ...]:
        """Remove a pending entry that a newer one replaces. Return the entries that still have fields to inherit.

        `later_fields` is the bit mask of the fields that the newer entry has.
        """
        del self._entries[kept.number]
        self.size -= len(kept.packed)
        if not kept.all_fields & ~later_fields:
            return ()
        certified, replaced = _unpack(kept.packed)
        return (certified.entry, *replaced) if kept.own_fields & ~later_fields else replaced


def batch_of(partitions: Iterable[PendingPartition]) -> Batch:
    """One transaction for everything that these partitions hold."""
    records = 0
    changes: list[Change] = []
    marks = {}
    blocks: dict[tuple[int, str], list[int]] = {}
    for pending in partitions:
        records += pending.records
        changes += pending.changes()
        marks[pending.partition] = pending.mark
        blocks |= pending.blocks
    ended: dict[Ended, Achieved] = {}
    for change in changes:
        count_ended(ended, change.run)
    return Batch(records, changes, marks, ended, blocks)
