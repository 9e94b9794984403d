"""Finds a stored position in the history of the site at which a consumer is about to read.

Two histories are equal up to the first takeover that only one of them has. The search therefore checks that the topic
has the takeovers which the consumer has passed, and then looks for a takeover that the consumer has not seen.
Finally, it compares the hash of the entry at the position, which exposes a fork that no filler announces.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from finality.consumer.output_partition import Label, OutputPartition
from finality.consumer.position import Position
from finality.core.errors import IntegrityFault, UsageError


class MissingRecords(IntegrityFault):
    """No site has the records that a consumer needs to continue from its position."""


class Start(NamedTuple):
    """Where to continue: at `offset` of `partition`.

    `position` is the consumer's own, or an earlier one if the entries after that were withdrawn. `until_index` is set
    if the partition only stands in for the chosen one, which has everything after that index. `is_ahead` is true
    if the partition has not reached the position, so that the entry there has yet to be compared.
    """

    position: Position
    partition: OutputPartition
    offset: int
    until_index: int | None = None
    is_ahead: bool = False


def locate(position: Position, chosen: OutputPartition, others: Iterable[OutputPartition]) -> Start:
    """Find a position in the history of `chosen`.

    If that partition lacks records, one of `others` stands in, provided that it has the same history up to the first
    record that `chosen` can supply. They are opened only then. Raises `MissingRecords`, or `UsageError` for the
    position of another installation.
    """
    _require_same_installation(position, chosen)
    partition = chosen
    until_index = None
    while True:
        while position.takeovers and not _has_last_takeover(partition, position):
            position = position.before_last_takeover()
        try:
            position = position.back_to(_last_shared_index(position, partition))
            break
        except MissingRecords:
            others = [other for other in others if other is not partition]
            anchor = first_unread_entry(position, partition)
            substitute = _substitute(others, anchor, position) if anchor else None
            if anchor and substitute:
                partition = substitute
                until_index = anchor.number
            elif position.source:
                raise
            else:  # A new consumer begins with the oldest record that is left.
                break
    _require_same_entry(position, partition)
    following = partition.first_after(position.index)
    is_ahead = partition.newest is None or partition.newest.number < position.index
    return Start(position, partition, following.offset if following else partition.seen_end, until_index, is_ahead)


def _require_same_entry(position: Position, partition: OutputPartition) -> None:
    found = partition.first_after(position.index - 1) if position.chain else None
    if found is None or not position.is_contradicted_by(found.number, found.chain):
        return
    if found.number > position.index and found == partition.oldest and not partition.is_whole:
        return  # The topic begins just after the position.
    raise MissingRecords(
        "OUTPUT_DIFFERS",
        f"{partition} has another entry at index {position.index} than the consumer has read, and no filler says where "
        "the histories part; rebuild this partition's rows from the topic, by starting without its position",
    )


def _require_same_installation(position: Position, partition: OutputPartition) -> None:
    if partition.oldest is not None and position.source not in ("", partition.oldest.source):
        raise UsageError(
            f"{partition} belongs to another installation ({partition.oldest.source}) than the stored position "
            f"({position.source}); check the address, or start without positions"
        )


def _has_last_takeover(partition: OutputPartition, position: Position) -> bool:
    """Whether the consumer's latest takeover is part of the partition's history, or can still become so."""
    takeover = position.takeovers[-1]
    following = partition.first_after(takeover.continues_after)
    if following is None:
        return partition.newest is None or partition.newest.epoch <= takeover.epoch
    if following.epoch == takeover.epoch:
        if following.takeover is None:  # The filler has expired, or the projector of an earlier release wrote none.
            return takeover.epoch not in position.empty_epochs
        return following.takeover == takeover
    has_expired = following == partition.oldest and not partition.is_whole
    return has_expired and following.epoch > takeover.epoch


def _last_shared_index(position: Position, partition: OutputPartition) -> int:
    """Return the position's index, or an earlier one if a takeover that the consumer has not seen has withdrawn it."""
    _require_all_after(partition, position.index)
    first = _first_unknown(position, partition)
    if first is None or first.epoch <= position.epoch or not position.source:
        return position.index
    before = partition.last_before(first.offset)
    if before is not None and before.number == position.index:
        return position.index
    # The entries that a failover kept come before its filler, and can already have the new epoch.
    for label in partition.labels_from(first.offset):
        if label.epoch > first.epoch:  # The next failover has cut the filler off.
            if before is None:
                break
            return before.number
        if label.takeover is not None and label.takeover not in position.takeovers:
            return min(position.index, label.takeover.continues_after)
    raise MissingRecords(
        "OUTPUT_MISSING",
        f"{partition} does not announce the takeover of epoch {first.epoch}, and no other site does, so it is unknown "
        f"whether the entries up to index {position.index} still count; compare with 'finality site fork', undo your "
        "rows after its index, and start without this partition's position",
    )


def _require_all_after(partition: OutputPartition, index: int) -> None:
    oldest = partition.oldest
    if partition.is_whole:
        return
    if oldest is None or (oldest.takeover.continues_after if oldest.takeover else oldest.number - 1) > index:
        raise MissingRecords(
            "OUTPUT_MISSING",
            f"{partition} {f'begins at index {oldest.number}' if oldest else 'is empty'}, but the consumer has read "
            f"only up to index {index}, and no other site has the entries in between; to accept their loss, start "
            "without this partition's position",
        )


def _first_unknown(position: Position, partition: OutputPartition) -> Label | None:
    """Return the first record that lies after the position, or in a later epoch."""
    return partition.first_where(lambda label: label.epoch > position.epoch or label.number > position.index)


def first_unread_entry(position: Position, partition: OutputPartition) -> Label | None:
    """Return the first record that lies after the position or in a later epoch, and is no takeover filler."""
    label = _first_unknown(position, partition)
    while label is not None and label.takeover is not None:
        label = partition.first_after(label.number)
    return label


def _substitute(others: Iterable[OutputPartition], anchor: Label, position: Position) -> OutputPartition | None:
    """Return a partition that has the anchor's entry and earlier records.

    An anchor before the position may be an entry that a failover kept. The old site has it too, but only a site at
    which it has the same epoch can say what became of the position.
    """
    for other in others:
        if other.oldest is None or other.oldest.number >= anchor.number:
            continue
        found = other.first_after(anchor.number - 1)
        if found and found.is_same_entry(anchor) and (found.epoch == anchor.epoch or anchor.number > position.index):
            return other
    return None
