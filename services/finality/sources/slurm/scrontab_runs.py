"""Distinguishes the runs of a `scrontab` job, which all share one job ID.

No column marks such a job. Slurm resubmits it at the moment when a run ends, so a new run is recognized from the
preceding row. The first run keeps the plain ID, and each later one is marked with its submit time.

A completion message that contains the batch script needs no preceding message, because `scrontab` marks its scripts.
Slurm moves every new submission of such a job to the next scheduled time, so each submission is a run.

A row begins a new run if it was submitted within five seconds of the previous run's end and became eligible later, on a
whole minute. The previous row must have completed, failed or been cancelled. A wait of exactly 121 seconds counts as a
requeue, unless that row completed or the job is known to recur. Without the column `Eligible`, a row that was submitted
in those five seconds begins a run if the previous row completed, or if that row failed and the job is known to recur or
waited more than five minutes. Up to 200,000 other jobs may lie between two runs. In a file, messages without a script
are compared like rows.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime
from typing import Any, NamedTuple

from finality.core.errors import Rejected
from finality.formats.text_files import decode_record
from finality.sources.base import Headers, Reading
from finality.sources.reading.payload import json_object, text_at
from finality.sources.slurm.jobcomp_messages import is_message, row_of
from finality.sources.slurm.rows import cells_of, titles_of

RUN_HEADER = "fn-slurm-run"
RESUBMISSION_S = 5
_SCRIPT_HEAD = "#!/bin/sh\n# This job was submitted through scrontab\n"
_MAX_JOBS = 200_000
_REQUEUE_DELAY_S = 300  # A job that a person requeues usually starts again within this time.
_REQUEUE_HOLD_S = 121  # By default, a requeued job is eligible this much later, which may be on a whole minute.
_FAILURES = ("FAILED", "TIMEOUT", "OUT_OF_ME")  # Fixed-width output cuts the last name.


class _Last(NamedTuple):
    submit: int
    end: int
    state: str
    run: str


class RecurringRuns:
    """Assigns rows to runs. It expects each job's rows in submit order, and keeps the latest row of 200,000 jobs."""

    def __init__(self) -> None:
        self._last: OrderedDict[tuple[str, str], _Last] = OrderedDict()

    def run_of(self, row: Mapping[str, str]) -> str:
        """The submission time of the run that a row belongs to, as printed, or "" for a job's first run."""
        number, _, step = (row.get("JobID") or row.get("JobIDRaw", "")).partition(".")
        job = (row.get("Cluster", ""), number)
        submit = _seconds(row.get("Submit", ""))
        last = self._last.get(job)
        if step:
            return last.run if last else ""
        if not submit or (last and submit < last.submit):
            return ""
        run = last.run if last else ""
        if last and submit > last.submit and _is_next_run(last, row, submit):
            run = row["Submit"].strip()
        self._last[job] = _Last(submit, _seconds(row.get("End", "")), row.get("State", ""), run)
        self._last.move_to_end(job)
        if len(self._last) > _MAX_JOBS:
            self._last.popitem(last=False)
        return run


def with_runs(readings: Iterable[Reading]) -> Iterator[Reading]:
    """The rows or messages of a file, with `RUN_HEADER` on those of a recurring job's later runs."""
    runs = RecurringRuns()
    for reading in readings:
        try:
            run = "" if reading.fault else runs.run_of(_row_in(reading))
        except Rejected:
            run = ""  # The source reports the row when it maps it.
        yield reading._replace(headers=(*reading.headers, (RUN_HEADER, run.encode()))) if run else reading


def _row_in(reading: Reading) -> Mapping[str, str]:
    if is_message(reading.value):
        return row_of(json_object(reading.value)) or {}
    return cells_of(decode_record(reading.value), titles_of(reading.headers))


def scripted_run(message: dict[str, Any]) -> str:
    """The submission time in a completion message whose script comes from `scrontab`, or ""."""
    return text_at(message, "@submit") if text_at(message, "script").startswith(_SCRIPT_HEAD) else ""


def run_in(headers: Headers) -> str:
    """The value of `RUN_HEADER`, or ""."""
    return next(((value or b"")[:64].decode("ascii", "replace") for name, value in headers if name == RUN_HEADER), "")


def has_cron_start(row: Mapping[str, str]) -> bool:
    """Return whether the job became eligible exactly on a minute boundary after waiting, as `scrontab` runs do."""
    eligible = _seconds(row.get("Eligible", ""))
    return eligible > _seconds(row.get("Submit", "")) > 0 and eligible % 60 == 0


def _is_next_run(last: _Last, row: Mapping[str, str], submit: int) -> bool:
    """Return whether the row is the next scheduled run.

    After a failure it could be a retry, so more evidence is needed.
    """
    if not 0 <= submit - last.end <= RESUBMISSION_S:
        return False
    if eligible := _seconds(row.get("Eligible", "")):
        if eligible - submit == _REQUEUE_HOLD_S and not last.run and last.state != "COMPLETED":
            return False
        return has_cron_start(row) and last.state.startswith(("COMPLETED", "CANCELLED", *_FAILURES))
    has_waited = _seconds(row.get("Start", "")) - submit > _REQUEUE_DELAY_S
    return last.state == "COMPLETED" or (last.state.startswith(_FAILURES) and (bool(last.run) or has_waited))


def _seconds(text: str) -> int:
    """Convert a printed time to seconds, ignoring its time zone. Return 0 if it is not a time."""
    text = text.strip()
    if text.isascii() and text.isdigit():
        return int(text[:12])
    try:
        return int(datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp())
    except ValueError:
        return 0
