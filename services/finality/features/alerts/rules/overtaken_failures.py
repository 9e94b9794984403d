"""Finds the failure of a run whose retry was reported first and then cancelled (ADR 63).

The state machine certifies only the latest attempt, so such a run looks merely cancelled. The validator finds the
failure in the input log and reports its time as a metric. The amendment that follows makes the run a miss.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from finality.core.batch_size import Portion
from finality.core.errors import IntegrityFault, Retry
from finality.core.event import is_time
from finality.core.interfaces import Clock, RecordReader
from finality.core.jobs.entry_flags import HISTORY
from finality.core.log.packs import single_records
from finality.core.records import Record
from finality.features.across_runs.open_upstream_watch import OpenInput
from finality.features.alerts.rules.failure_times import Report, report_in
from finality.index.earlier_attempt_results import FAILED_AT
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader, Row
from finality.index.runs import Run
from finality.index.series_members import DAY, is_placeholder_key

__all__ = ["OvertakenFailures"]

_BATCH = 2_000
_MAX_WATCHED = 10_000
_MAX_RELOADED = 1_000
_SKEW_NS = 60 * 10**9
_REWIND_NS = 10 * 10**9  # The minimum interval between two restarts of the reader.


class OvertakenFailures:
    """Reads the input log from up to a day before a retry was cancelled until a day after. It persists nothing."""

    def __init__(
        self, jobs: IndexReader, open_input: OpenInput, send: Callable[[list[dict[str, Any]]], object], clock: Clock
    ) -> None:
        self._jobs = jobs
        self._open_input = open_input
        self._send = send
        self._clock = clock
        self._new: deque[Row] = deque(maxlen=_MAX_WATCHED)
        self._watched: dict[str, tuple[int, int]] = {}  # the first and last time at which each job's report counts
        self._read_until: dict[int, int] = {}  # by partition
        self._unsent: dict[str, dict[str, Any]] = {}
        self._reader: RecordReader | None = None
        self._portion = Portion(_BATCH)
        self._opened = 0
        self._is_loaded = False

    def notice(self, row: Row) -> None:
        """Watch the job of an entry if it may hide a failure. Any thread may call this."""
        if _may_hide_failure(row.run):
            self._new.append(row)

    def step(self) -> None:
        """Read one batch of the input log without blocking, and report the failures in it."""
        now = self._clock.wall_ns()
        if not self._is_loaded:
            self._reload(now)
        if now >= self._opened + _REWIND_NS:
            self._follow_watches(now)
        for record in single_records(self._poll()):
            self._take(record)
        if self._unsent:
            self._send(list(self._unsent.values()))
            self._unsent.clear()

    def close(self) -> None:
        """Release the connection."""
        if self._reader is not None:
            self._reader.close()
        self._reader = None

    def _reload(self, now: int) -> None:
        with suppress(Retry):
            for row in self._jobs.page(JobQuery(outcome="CANCELLED", since=now - DAY), _MAX_RELOADED)[0]:
                self.notice(row)
        self._is_loaded = True

    def _follow_watches(self, now: int) -> None:
        """Rewind for new jobs, but only after the reader has caught up, so that they cannot starve the earlier ones."""
        has_caught_up = all(time >= self._opened - _SKEW_NS for time in self._read_until.values())
        while self._new and has_caught_up:
            row = self._new.popleft()
            since = max(min(row.run.appeared, now), now - DAY) - _SKEW_NS
            self._watched.pop(row.run.job, None)
            self._watched[row.run.job] = (since, now + DAY)
            self._read_until[row.partition] = min(since, self._read_until.get(row.partition, since))
            self.close()
        while self._watched:
            job, (_, until) = next(iter(self._watched.items()))
            if now < until and len(self._watched) <= _MAX_WATCHED:
                break
            del self._watched[job]
        if not self._watched:
            self.close()
            self._read_until.clear()
        elif self._reader is None:
            self._reader = self._open_input(self._read_until.keys(), max(0, min(self._read_until.values())))
            self._opened = now

    def _poll(self) -> list[Record]:
        """Return those of the next records that may have a failure."""
        if self._reader is None:
            return []
        try:
            records = self._reader.poll(self._portion.count, 0)
        except IntegrityFault:  # Retention has overtaken the reader.
            self.close()
            return []
        self._portion.learn(records)
        for record in records:
            self._read_until[record.partition] = max(self._read_until[record.partition], record.timestamp * 10**6)
        return [record for record in records if b'"FAILED"' in (record.value or b"")]

    def _take(self, record: Record) -> None:
        report = report_in(record)
        if report is None or report.phase != "FAILED" or report.job not in self._watched:
            return
        row = self._jobs.job(report.job)
        since, _ = self._watched[report.job]
        if row is None or not _may_hide_failure(row.run) or record.timestamp * 10**6 < since:
            return
        if event := _failure_event(row.run, report):
            self._unsent[report.job] = event


def _failure_event(run: Run, report: Report) -> dict[str, Any] | None:
    """Build the event that adds a failure to its run, or return None if the cancellation has corrected that report."""
    reported = report.end or report.at
    failed = int(reported) if is_time(reported) else 0
    is_earlier = report.attempt < (run.attempts or 1) if report.attempt else 0 < failed <= run.start_ns
    if not is_earlier:
        return None
    failed_ms = max(0, failed or run.start_ns or run.ended or 0) // 10**6
    event: dict[str, Any] = {"job": run.job, "metrics": {FAILED_AT: str(failed_ms)}}
    # An entry shows a message only if it belongs to the latest attempt.
    if report.message and report.attempt:
        event |= {"message": report.message, "attempt": run.attempts}
    elif report.message and run.end:
        event |= {"message": report.message, "phase": "CANCELLED", "at": run.end}
    return event


def _may_hide_failure(run: Run) -> bool:
    """Whether a run was cancelled in a further attempt, and no entry shows that it had failed or succeeded."""
    if run.outcome != "CANCELLED" or (run.attempts or 1) == 1 or run.standing_failure or run.is_repeating:
        return False
    if not run.stored or HISTORY in run.marks or FAILED_AT in run.metrics or is_placeholder_key(run.job):
        return False
    has_succeeded = run.earlier is not None and run.earlier.outcome == "SATISFIED"
    return not (has_succeeded or run.is_rerun or "FAILED" in run.expected.get("phase", "FAILED"))
