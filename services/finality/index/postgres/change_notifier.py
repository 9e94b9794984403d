"""Notifies a process that only reads the shared index of the changes that the indexers have written.

The process reads the certified log from the indexers' positions on, and passes each batch to its subscribers once the
database holds it. Its start therefore does not depend on the size of the index.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping

from finality.core.errors import IntegrityFault
from finality.core.results.checkpoint import decode_checkpoint
from finality.core.results.success_rate import Achieved
from finality.index.changes_from_entries import Change, Ended, Mark
from finality.index.database import Database, IndexPending, IndexUnusable
from finality.index.entry_blocks import Blocks
from finality.index.follow_log import LogFollower, NotYet, Other, Tell, log_identity, read_from
from finality.index.postgres.schema import follows
from finality.index.rows import rows_by_key
from finality.index.write_index import backfills_in
from finality.site.log_reader import start_at, view_of
from finality.site.open_site import OpenSite

_PAUSE_S = 0.05
_CHECK_S = 1.0  # While the log is idle, this is how soon a lost or rebuilt index is noticed.
_STALLED_S = 60.0


def watch_site(site: OpenSite, base: Database, tell: Tell, other: Other) -> LogFollower:
    """Create a follower that reports the changes that the indexers write from now on.

    Raises `IndexPending` until the indexers have started, and `DependencyError`.
    """
    try:
        history = log_identity(site)
        is_begun = follows(base, history) and not backfills_in(base)
        marks = dict(base.execute("select partition, mark from marks").fetchall()) if is_begun else {}
        places = {
            partition: decode_checkpoint(marks.get(partition, b""), view_of(site, partition).tip.stream)
            for partition in range(site.genesis.partitions)
        }
        if None in places.values():
            raise IndexPending("the job index in PostgreSQL is waiting for its indexers to start on every partition")
        views, log = read_from(site, {partition: start_at(place) for partition, place in places.items()})
    except BaseException:
        base.close()
        raise
    numbers = {partition: view.tip.index for partition, view in views.items()}
    return LogFollower(_Written(base, history, numbers), views, log, tell, other)


class _Written:
    """Stands in for the index writer in a read-only process: it waits until the indexers have stored each batch.

    `numbers` has the newest entry of each partition that the database is known to hold.
    """

    def __init__(self, base: Database, history: str, numbers: dict[int, int]) -> None:
        self._base = base
        self._history = history
        self._numbers = numbers
        self._advanced = self._checked = time.monotonic()
        self.rows = 0

    def write(
        self, changes: list[Change], marks: Mapping[int, Mark], ended: Mapping[Ended, Achieved], /, *, blocks: Blocks
    ) -> None:
        """Complete the changes as the writer did, and remove those that a later entry has already replaced."""
        if not marks:
            self._advanced = time.monotonic()
            if self._advanced - self._checked > _CHECK_S:
                self._read_positions()
            return
        self._read_positions()
        if any(self._numbers[partition] < mark.number for partition, mark in marks.items()):
            if time.monotonic() - self._advanced > _STALLED_S:
                raise IndexUnusable("the job index in PostgreSQL is not being written; check the indexers")
            time.sleep(_PAUSE_S)
            raise NotYet
        self._advanced, self.rows = time.monotonic(), self.rows + len(changes)
        rows = rows_by_key(self._base, [change.run.job for change in changes])
        changes[:] = [
            change._replace(run=row.run)
            for change, row in zip(changes, rows, strict=True)
            if row is not None and row.number == change.number
        ]

    def open_misses(self) -> list[str]:
        """Return no keys. None are needed, because only the latest entry of each job is passed on."""
        return []

    def mark_overdue(self, partitions: Collection[int], now_ns: int) -> None:
        """Do nothing, because the indexers mark overdue attempts."""

    def prune(self, retention_ms: int, now_ms: int, limit: int) -> int:
        """Do nothing, because the indexers prune old jobs."""
        return 0

    def close(self) -> None:
        """Close the connection."""
        self._base.close()

    def _read_positions(self) -> None:
        sql = "select partition, number from marks where (select text from facts where name = 'history') = ?"
        numbers = dict(self._base.execute(sql, (self._history,)).fetchall())
        if any(numbers.get(partition, -1) < known for partition, known in self._numbers.items()):
            raise IntegrityFault("LOG_SHRUNK", "the indexers have started over")
        self._numbers, self._checked = numbers, time.monotonic()
