"""Finds the record of one output partition that matches a committed offset in another.

One site certifies all entries of an epoch, so two records of the same epoch belong to the same history. The search
goes back epoch by epoch until both partitions agree, which is never beyond a fork. It ignores takeover fillers, because
a site that has lost its role can publish one with the new epoch.
"""

from __future__ import annotations

from finality.consumer.output_partition import Label, OutputPartition


def last_shared(source: OutputPartition, last_read: Label, target: OutputPartition) -> Label | None:
    """Return the last record of `target` that a reader of `source` up to `last_read` has certainly seen."""
    read: Label | None = last_read
    while read is not None:
        found = _last_up_to(target, read)
        if found is None or found.epoch == read.epoch:
            return found
        read = _last_up_to(source, found)
    return None


def _last_up_to(partition: OutputPartition, limit: Label) -> Label | None:
    later = partition.first_where(lambda label: label.epoch > limit.epoch or label.number > limit.number)
    return partition.last_entry_before(later.offset if later else partition.seen_end)
