"""Builds a temporary job index from the certified log, up to the positions that a report states."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from itertools import islice, takewhile
from pathlib import Path

from finality.core.errors import Failed, IntegrityFault
from finality.core.log.read_entries import LogStart
from finality.features.objectives.documents import LogPosition
from finality.index.contract_version_cache import SplitLabels
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import Change, IndexWriter, change_of
from finality.kafka.read_backwards import blocks_before
from finality.site.log_reader import certify, saved_state, view_of
from finality.site.open_site import OpenSite

__all__ = ["RESTORE_ADVICE", "index_up_to"]

RESTORE_ADVICE = "restore the archive with 'finality archive restore', and verify the report at that site"
_BATCH = 5_000


@contextmanager
def index_up_to(
    site: OpenSite, positions: Sequence[LogPosition], progress: Callable[[int], None]
) -> Iterator[IndexReader]:
    """Provide a temporary index of the log up to these positions. `progress` gets the number of indexed entries.

    Raises `IntegrityFault` (REPORT_DIFFERS) if the log lacks a position, and `Failed` if that position has expired.
    """
    if [one.partition for one in positions] != list(range(site.genesis.partitions)):
        raise IntegrityFault("REPORT_DIFFERS", f"the report lacks one position for each partition of site {site.name}")
    with tempfile.TemporaryDirectory(prefix="finality-report-") as folder:
        path = Path(folder) / "index.sqlite"
        with closing(IndexWriter(open_tables(path, "report"), SplitLabels(site))) as writer:
            for position in positions:
                changes = _changes(site, position, writer.note_loss)
                while batch := list(islice(changes, _BATCH)):
                    writer.write(batch, {})
                    progress(writer.rows)
        with closing(IndexReader(path)) as jobs:
            yield jobs


def _changes(site: OpenSite, position: LogPosition, note_loss: Callable[[int], None]) -> Iterator[Change]:
    """Yield a partition's index changes up to a position, after verifying each block's quorum and hash chain."""
    if not position.index:
        return
    partition, start = position.partition, _oldest_start(site, position.partition)
    records = site.records("log", partition, start.first if start else 0)
    where, is_first = f"entry {position.index} of partition {partition}", True
    for record, entries, _ in certify({partition: view_of(site, partition, start)}, records):
        if entries and is_first and entries[0].number > 1:
            if entries[0].number > position.index:
                raise Failed(f"{where} has expired from the certified log; {RESTORE_ADVICE}")
            note_loss(record.timestamp or time.time_ns() // 10**6)
        is_first = is_first and not entries
        for entry in takewhile(lambda entry: entry.number <= position.index, entries):
            if change := change_of(entry, partition, record.timestamp):
                yield change
            if entry.number == position.index:
                if entry.chain.hex() == position.chain:
                    return
                advice = "the report was changed, is from another installation, or covers entries that a failover lost"
                raise IntegrityFault("REPORT_DIFFERS", f"{where} has another chain hash at site {site.name}; {advice}")
    raise IntegrityFault("REPORT_DIFFERS", f"the log of site {site.name} ends before {where}; try the active site")


def _oldest_start(site: OpenSite, partition: int) -> LogStart | None:
    """Find the oldest verifiable block of a truncated log, by following the chain back from the saved state."""
    if (saved := saved_state(site, partition)) is None:
        return None
    tip, offset = saved.block.before, saved.block.offset
    blocks = blocks_before(site.kafka, site.names.topic("log"), partition, offset, tip)
    return LogStart(tip, offset, frozenset(entries[0].offset for entries in blocks))
