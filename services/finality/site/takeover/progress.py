"""Tracks a takeover's progress in each partition, from the certified logs alone.

| phase | condition in a partition |
| --- | --- |
| certified | The old site's log has the command's entry (switchover only). |
| copied | The new site's log has it too (switchover only). |
| led | A voter of the new site is the partition leader. |
| serving | That leader has certified a block. An idle partition does so only with its next entry. |
"""

from __future__ import annotations

from collections.abc import Iterable

from finality.core.interfaces import ActiveSite, RecordReader
from finality.core.log.accept_blocks import Block, LogTip, accept_log, decode_log_record
from finality.core.log.accept_input import Home
from finality.core.records import COPY, Record
from finality.site.open_site import OpenSite
from finality.site.status import tails_of

__all__ = ["PHASES", "FollowedLog", "Reached"]

PHASES = ("certified", "copied", "led", "serving")
_BATCH = 2_000


class Reached:
    """The progress of one partition. `at` maps `passed`, `led` and `serving` to the time of their record, in ms."""

    def __init__(self, tip: LogTip, home: Home, target: ActiveSite) -> None:
        self._tip = tip
        self._home = home
        self._target = target
        self.at: dict[str, int] = {}
        if self._is_passed(tip):
            self.at["passed"] = 0  # It happened before the records that were read.

    def look_back(self, records: Iterable[Record]) -> None:
        """Find the time of each takeover phase in log records that were written before tracking began."""
        if "passed" in self.at:
            for record in records:
                self._note(record)

    def read(self, record: Record) -> None:
        """Process the next log record."""
        copied = any(name == COPY for name, _ in record.headers)
        answer = accept_log(record.value, self._tip, self._home, copied)
        if isinstance(answer, str):
            return
        self._tip = answer
        if self._is_passed(answer):
            self.at.setdefault("passed", record.timestamp)
            self._note(record)

    def _is_passed(self, tip: LogTip) -> bool:
        return tip.epoch >= self._target.epoch

    def _note(self, record: Record) -> None:
        """Record the phases that a record proves, if the new site wrote it in the new epoch."""
        row = decode_log_record(record.value)
        if row is None or row.epoch < self._target.epoch or any(name == COPY for name, _ in record.headers):
            return
        self.at.setdefault("led", record.timestamp)
        if isinstance(row, Block):
            self.at.setdefault("serving", record.timestamp)


class FollowedLog:
    """Follows all partitions of a site's log, starting shortly before its end."""

    def __init__(self, site: OpenSite, target: ActiveSite) -> None:
        self.rows: dict[int, Reached] = {}
        starts = {}
        for partition, (tip, records) in tails_of(site).items():
            self.rows[partition] = Reached(tip, site.home, target)
            self.rows[partition].look_back(records)
            starts[partition] = records[-1].offset + 1 if records else 0
        self._reader: RecordReader = site.reader("log", starts)

    def step(self, wait_s: float) -> None:
        """Read new records, waiting at most `wait_s`."""
        for record in self._reader.poll(_BATCH, wait_s):
            self.rows[record.partition].read(record)

    def close(self) -> None:
        """Close the connection."""
        self._reader.close()
