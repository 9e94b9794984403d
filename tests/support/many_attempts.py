"""One run with thousands of failed attempts, as a crash loop reports it. It also runs on the last release."""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path

from finality.core.hashing import encode
from finality.core.log.genesis import FOLD_VERSION
from finality.core.log.read_entries import CertifiedEntry
from finality.core.records import EVENT, TICK
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter, change_of
from support.api.written_runs import T0, Versions
from support.histories.small_partition import Partition

JOB = "default/canonical/prod/run/crash-loop"
_BATCH = 100
_MS = 10**6


def fold_attempts(count: int) -> list[bytes]:
    """Fold the start and the failure of each attempt, and return the entries. All but the first amend the run."""
    fold = Partition(None, FOLD_VERSION).fold
    records = [(TICK, encode({"at": str(T0 + 60_000 * _MS)}))]
    for number in range(count):
        event = {"job": JOB, "series": "retried", "attempt": number + 1}
        started = event | {"phase": "RUNNING", "at": str(T0 + 2 * number * _MS)}
        failed = event | {"phase": "FAILED", "at": str(T0 + (2 * number + 1) * _MS), "message": f"error {number}"}
        records += [(EVENT, json.dumps(one).encode()) for one in (started, failed)]
        if number == 0:
            records.append((TICK, encode({"at": str(T0 + 120_000 * _MS)})))
    steps = (fold.step(position, kind, None, value, ()) for position, (kind, value) in enumerate(records, 2))
    return [row.entry for made in steps for row in made]


def index_entries(file: Path, entries: list[bytes]) -> None:
    """Write the entries to a new index, a hundred at a time."""
    certified = (CertifiedEntry(number, number, 0, one, b"", b"", 0, 1, 1, ()) for number, one in enumerate(entries, 1))
    with closing(IndexWriter(open_tables(file, "attempts"), Versions([]))) as writer:
        changes = [change for one in certified if (change := change_of(one, 0, T0 // _MS + 120_000)) is not None]
        for first in range(0, len(changes), _BATCH):
            writer.write(changes[first : first + _BATCH], {})
