"""Reads from the input log when an attempt failed, if a further attempt began before the run had an outcome.

No certified entry has that time, so the index dates the failure by its report. If the report was late, a success that
started in the meantime would not recover it.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import islice

import msgspec

from finality.core.errors import IntegrityFault
from finality.core.event import ENDED, is_time
from finality.core.interfaces import Clock
from finality.core.log.packs import single_records
from finality.core.log.ticks import read_tick
from finality.core.records import EVENT, KIND, TICK, Record
from finality.index.earlier_attempt_results import EarlierResult
from finality.index.read_index import Row
from finality.index.runs import Run
from finality.index.series_members import is_placeholder_key
from finality.kafka.client.read_to_end import offsets_at
from finality.site.open_site import OpenSite

__all__ = ["FailureTimes", "InputSince", "Report", "input_since", "report_in", "undated_failure"]

InputSince = Callable[[int, int], Iterable[Record]]  # by partition and time in ns
_MINUTE_NS = 60 * 10**9
_READS_PER_MINUTE = 30  # A read blocks the validator, so a mass cancellation must not cause one for each run.
_MAX_RECORDS = 20_000
_MAX_CACHED = 1_000


class Report(msgspec.Struct, gc=False):
    """The fields of an event that describe how an attempt ended."""

    job: str = ""
    phase: str = ""
    at: str = ""
    end: str = ""
    attempt: int = 0
    message: str = ""


_decode = msgspec.json.Decoder(Report).decode


def report_in(record: Record) -> Report | None:
    """Return the event in a single record of the input log, or None if it has none."""
    try:
        return _decode(record.value or b"") if (KIND, EVENT) in record.headers else None
    except (msgspec.MsgspecError, UnicodeDecodeError):
        return None


def input_since(site: OpenSite, partition: int, since_ns: int) -> Iterator[Record]:
    """Return the records of a partition of the input log from a time on."""
    starts = offsets_at(site.kafka, site.names.topic("input"), (partition,), max(0, since_ns // 10**6))
    return site.records("input", partition, starts[partition])


def undated_failure(run: Run) -> EarlierResult | None:
    """Return the earlier failure that makes a run a miss, if the index knows only when it was reported."""
    failure = run.standing_failure
    if failure is None or failure.outcome or failure.limit_ns or is_placeholder_key(run.job):
        return None
    return failure if failure.phase in ENDED and failure.end != str(failure.missed_ns) else None


class FailureTimes:
    """Looks up the reported ends of undated failures, and caches them."""

    def __init__(self, read: InputSince, clock: Clock) -> None:
        self._read = read
        self._clock = clock
        self._reads: deque[int] = deque(maxlen=_READS_PER_MINUTE)
        self._ends: dict[tuple[str, int], int] = {}

    def corrected(self, row: Row, missed_ms: int) -> int:
        """Return the time of a run's miss in ms. It is `missed_ms` unless the input log proves an earlier one."""
        failure = undated_failure(row.run)
        if failure is None:
            return missed_ms
        key = (row.run.job, failure.time_ns)
        if key not in self._ends and self._may_read():
            if len(self._ends) >= _MAX_CACHED:
                del self._ends[next(iter(self._ends))]
            with suppress(IntegrityFault):  # Retention has just deleted the records.
                records = self._read(row.partition, failure.time_ns - _MINUTE_NS)
                self._ends[key] = _reported_end(records, row.run, failure)
        return min(missed_ms, self._ends.get(key, 0) // 10**6 or missed_ms)

    def _may_read(self) -> bool:
        now = self._clock.monotonic_ns()
        if len(self._reads) == _READS_PER_MINUTE and now - self._reads[0] < _MINUTE_NS:
            return False
        self._reads.append(now)
        return True


def _reported_end(records: Iterable[Record], run: Run, failure: EarlierResult) -> int:
    """Return the latest time of the failure's reports up to the tick after its entry, in ns, or 0 if it is unknown."""
    job = run.reruns[: failure.reruns][-1] if failure.reruns and run.reruns else run.job
    times = []
    for record in islice(single_records(records), _MAX_RECORDS):
        if (report := report_in(record)) and (report.job, report.phase) == (job, failure.phase):
            times.append(report.end or report.at)
        elif (KIND, TICK) in record.headers and (tick := read_tick(record.value)) and int(tick.at) > failure.time_ns:
            end = max(map(int, times), default=0) if all(map(is_time, times)) else 0
            return end if end >= int(failure.start or 0) else 0
    return 0
