"""Reads all certified entries of one job. The index only says where to look, so its lag does not change the result."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import chain, dropwhile, takewhile
from typing import NamedTuple

from finality.core.errors import IntegrityFault, Retry
from finality.core.log.accept_blocks import Block, decode_log_record
from finality.core.log.read_entries import CertifiedEntry, entries_of
from finality.core.results.checkpoint import Checkpoint, decode_checkpoint
from finality.index.database import Database
from finality.index.entry_blocks import MANY, decode_blocks
from finality.index.past_entries import complete_since
from finality.index.read_index import IndexReader
from finality.index.write_index import backfills_in
from finality.kafka.client.read_to_end import end_offsets, read_to_end, start_offsets
from finality.kafka.read_backwards import blocks_before
from finality.site.jobs import certified_entries, entries_left
from finality.site.log_reader import view_of
from finality.site.open_site import OpenSite


class _IndexedJob(NamedTuple):
    """`number` is the index of the job's latest entry, and `offsets` is the result of `decode_blocks`."""

    partition: int
    number: int
    offsets: str | None


class _Snapshot(NamedTuple):
    """What the index knows about a job. `marks` has the positions of the partitions that need no backfill."""

    job: _IndexedJob | None
    marks: dict[int, bytes]
    has_every_job: bool


_NO_INDEX = _Snapshot(None, {}, False)


def history_of(
    site: OpenSite, index: IndexReader | None, key: str, order: list[int]
) -> tuple[int, list[CertifiedEntry]]:
    """Return a job's partition and its certified entries, oldest first.

    `index` must follow this site's log. Without one, the retained log is scanned. `order` lists the partitions to
    search, the most likely first. Events that were rejected before the job's first entry are left out.
    """
    known = _NO_INDEX
    if index is not None and not site.is_mirrored:
        with suppress(Retry):
            known = index.ask(_snapshot, key)
    for partition in order if known.job is None else [known.job.partition]:
        entries = _located(site, partition, key, known)
        if entries is None:
            entries = entries_about(key, entries_left(site, partition))
        if history := list(dropwhile(lambda entry: entry.decoded()["kind"] == "rejected", entries)):
            return partition, history
    return order[0], []


def _snapshot(base: Database, key: str) -> _Snapshot:
    sql = "select partition, number, blocks from jobs join entries using (id) where key = ?"
    row = base.execute(sql, (key,)).fetchone()
    job = None if row is None else _IndexedJob(row[0], row[1], decode_blocks(row[2], row[1]))
    unfinished = backfills_in(base)
    marks = base.execute("select partition, mark from marks").fetchall()
    return _Snapshot(job, {one: mark for one, mark in marks if one not in unfinished}, not complete_since(base))


def _located(site: OpenSite, partition: int, key: str, known: _Snapshot) -> list[CertifiedEntry] | None:
    """Return a job's entries in a partition, or None if the index cannot say where they are."""
    job = known.job
    mark = decode_checkpoint(known.marks.get(partition, b""), view_of(site, partition).tip.stream)
    if mark is None or not (job.offsets if job is not None else known.has_every_job):
        return None
    if end_offsets(site.kafka, site.names.topic("log"), (partition,))[partition] < mark.offset:
        return None  # The log has lost records that the index has read.
    indexed = _in_blocks(site, partition, mark, job.offsets or "") if job is not None else ()
    try:
        entries = entries_about(key, chain(indexed, certified_entries(site, partition, mark)))
    except IntegrityFault:  # Retention has overtaken the index.
        return None
    return entries if job is None or any(entry.number == job.number for entry in entries) else None


def _in_blocks(site: OpenSite, partition: int, mark: Checkpoint, stored: str) -> Iterator[CertifiedEntry]:
    """Yield the entries of the blocks at the stored offsets that the log retains."""
    topic = site.names.topic("log")
    offsets = list(map(int, stored.split()))
    if offsets[0] == MANY:
        entries = chain.from_iterable(blocks_before(site.kafka, topic, partition, mark.offset, mark.tip))
        yield from takewhile(lambda entry: entry.offset >= offsets[1], entries)
        return
    first = start_offsets(site.kafka, topic, (partition,))[partition]
    for offset in offsets:
        for record in read_to_end(site.kafka, topic, partition, offset, upto=offset + 1) if offset >= first else ():
            if isinstance(block := decode_log_record(record.value), Block):
                yield from entries_of(block, mark.tip.stream, offset)


def entries_about(key: str, entries: Iterable[CertifiedEntry]) -> list[CertifiedEntry]:
    """Return the entries that name a job, in index order.

    The NO_SUCH_JOB entries with which the other partitions respond to a command do not count.
    """
    name = f'"job":"{key}"'.encode()
    found = {}
    for entry in entries:
        if name in entry.entry:
            fields = entry.decoded()  # Labels can be named `job` and `error` too.
            if fields.get("job") == key and fields.get("error") != "NO_SUCH_JOB":
                found[entry.number] = entry
    return [found[number] for number in sorted(found)]
