"""Keeps a table of outcomes with `finality.consumer` on a thread, as the manual's example does."""

from __future__ import annotations

import threading
import time
from typing import NamedTuple

from finality.consumer import Batch, Outcome, OutcomeConsumer


class Row(NamedTuple):
    partition: int
    outcome: Outcome
    applied_at_s: float
    was_withdrawable: bool


class Table:
    """The rows and positions that a consumer has stored. `undone` has the rows that it was told to undo."""

    def __init__(self, rows=(), positions=()):
        self.rows: list[Row] = list(rows)
        self.positions: dict[int, str] = dict(positions)
        self.undone: list[Row] = []
        self.undo_count = 0

    def apply(self, batch: Batch) -> None:
        rows = self.rows
        if batch.undo_after is not None:
            self.undo_count += 1
            gone = [row for row in rows if row.partition == batch.partition and row.outcome.index > batch.undo_after]
            self.undone += gone
            rows = [row for row in rows if row not in gone]
        self.rows = rows + [Row(batch.partition, one, time.time(), batch.is_withdrawable) for one in batch.outcomes]
        self.positions[batch.partition] = batch.position

    def jobs(self) -> list[str]:
        """The job of each row that is no amendment, sorted."""
        return sorted(row.outcome.job for row in self.rows if row.outcome.kind == "outcome")


class TableConsumer:
    """Fills `table` until it is closed. `options` are those of `OutcomeConsumer`."""

    def __init__(self, sites, table=None, **options):
        self._table = table or Table()
        self._error = None
        self._consumer = OutcomeConsumer(sites, self._table.positions, **options)
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    @property
    def table(self) -> Table:
        """The table. This raises the error that has ended the consumer, if there was one."""
        if self._error is not None:
            raise self._error
        return self._table

    def jobs(self) -> list[str]:
        return self.table.jobs()

    def status(self):
        return self._consumer.status()

    def close(self) -> None:
        self._is_closed = True
        self._thread.join()

    def _run(self):
        try:
            with self._consumer:
                while not self._is_closed:
                    for batch in self._consumer.poll(0.2):
                        self._table.apply(batch)
        except Exception as error:
            self._error = error
