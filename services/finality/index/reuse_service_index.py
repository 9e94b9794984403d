"""Finds the job index that a running service keeps, so that a command need not build another."""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from math import inf
from typing import Any

from finality.core.errors import Retry
from finality.core.log.accept_blocks import LogTip
from finality.core.results.checkpoint import decode_checkpoint
from finality.index.database import Database
from finality.index.entry_blocks import has_blocks_column
from finality.index.follow_log import log_identity
from finality.index.read_index import IndexReader
from finality.index.tables import READABLE_FORMS
from finality.index.verdict_table import has_verdict_table
from finality.index.write_index import backfills_in
from finality.kafka.client.read_to_end import end_offsets
from finality.site.log_reader import view_of
from finality.site.open_site import OpenSite

_STALLED_S = 15.0


def await_index(
    site: OpenSite, jobs: IndexReader, progress: Callable[[int], None] = lambda missing: None, limit_s: float = inf
) -> bool:
    """Wait until an index has everything that the log has now. `progress` gets the number of missing records.

    Returns False if this process cannot read it, if it is the index of another log, if it stops advancing, or after
    `limit_s` seconds.
    """
    with suppress(OSError, sqlite3.Error, Retry):
        return follows_log(site, jobs) and _catches_up(site, jobs, progress, time.monotonic() + limit_s)
    return False


def follows_log(site: OpenSite, jobs: IndexReader) -> bool:
    """Whether this process can read an index, and it is the index of the site's log."""
    with suppress(OSError, sqlite3.Error, Retry):
        facts = jobs.ask(_table, "name, text from facts where name in ('form', 'history')")
        is_readable = facts.get("form") in READABLE_FORMS and jobs.ask(has_verdict_table)
        return is_readable and jobs.ask(has_blocks_column) and facts.get("history") == log_identity(site)
    return False


def indexed_tips(site: OpenSite, base: Database) -> list[LogTip]:
    """The last entry that the index has read in each partition."""
    marks = _table(base, "partition, mark from marks")
    tips = []
    for partition in range(site.genesis.partitions):
        first = view_of(site, partition).tip
        mark = decode_checkpoint(marks.get(partition, b""), first.stream)
        tips.append(mark.tip if mark else first)
    return tips


def missing_records(site: OpenSite, jobs: IndexReader, ends: Mapping[int, int]) -> int:
    """How many records before these end offsets of the log the index has not stored yet."""
    marks = jobs.ask(_table, "partition, mark from marks")
    total = 0
    for partition, end in ends.items():
        mark = decode_checkpoint(marks.get(partition, b""), view_of(site, partition).tip.stream)
        total += max(0, end - (mark.offset if mark else 0))
    return total


def _table(base: Database, columns: str) -> dict[Any, Any]:
    return dict(base.execute(f"select {columns}").fetchall())


def _catches_up(site: OpenSite, jobs: IndexReader, progress: Callable[[int], None], until: float) -> bool:
    ends = end_offsets(site.kafka, site.names.topic("log"), range(site.genesis.partitions))
    previous = None
    advanced = time.monotonic()
    while time.monotonic() - advanced < _STALLED_S:
        missing = missing_records(site, jobs, ends)
        backfills = jobs.ask(backfills_in)
        if not missing and not backfills:
            return True
        if time.monotonic() >= until:
            break
        if previous != (missing, backfills):
            previous = (missing, backfills)
            advanced = time.monotonic()
        progress(missing)
        time.sleep(0.1)
    return False
