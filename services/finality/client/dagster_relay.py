"""Forwards the runs and steps in a Dagster instance's event log to Finality's HTTP intake, for the `dagster` preset.

Run this beside Dagster's daemon, with DAGSTER_HOME, FINALITY_URL and FINALITY_TOKEN set:

    python -m finality.client.dagster_relay

Configuration, metadata and stack traces are not forwarded. While Finality is unreachable, events stay in Dagster.
"""

from __future__ import annotations

import logging
import signal
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from importlib import import_module
from typing import Any

from finality.client.relaying import MAX_TEXT, EventBuffer, poster, relay_parser, stop_if_incompatible
from finality.core.errors import UsageError
from finality.features.scripts.arguments import seconds

_LOG = logging.getLogger("finality.dagster_relay")
_RUN = ("ENQUEUED", "STARTING", "START", "CANCELING", "CANCELED", "SUCCESS", "FAILURE")
_STEP = ("START", "RESTARTED", "UP_FOR_RETRY", "SKIPPED", "SUCCESS", "FAILURE")
_EVENTS = (*(f"RUN_{name}" for name in _RUN), *(f"STEP_{name}" for name in _STEP))
_TAGS = {
    "partition": "dagster/partition",
    "schedule": "dagster/schedule_name",
    "sensor": "dagster/sensor_name",
    "backfill": "dagster/backfill",
    "scheduled_at": ".dagster/scheduled_execution_time",
}
_OVERLAP = timedelta(minutes=5)  # for slow transactions, and for clocks that differ
_PAGE = 500
_POLL_S = 2.0


@dataclass
class _Position:
    """The read position in one Dagster run's event log. `starts` counts the attempts of each step."""

    cursor: str | None = None
    status: object = None
    retried_run: str | None = None
    starts: Counter[str] = field(default_factory=Counter)


class _EventLog:
    """Reads new events from Dagster's event log, run by run, because its default storage has one database per run."""

    def __init__(self, dagster: Any, instance: Any, since: datetime) -> None:
        self._dagster = dagster
        self._instance = instance
        self._since = since
        self._names = {dagster.DagsterEventType[name]: name for name in _EVENTS}
        self._positions: dict[str, _Position] = {}

    def records(self) -> Iterator[dict[str, Any]]:
        """The new events of all runs that are open or have changed."""
        began = datetime.now(UTC)
        seen = set()
        active = [self._dagster.DagsterRunStatus[name] for name in ("STARTED", "CANCELING")]
        for terms in ({"statuses": active}, {"updated_after": self._since}):
            for run in self._runs(self._dagster.RunsFilter(**terms)):
                if run.status.name == "NOT_STARTED":  # Reading it would race with Dagster to create its database.
                    continue
                seen.add(run.run_id)
                position = self._positions.setdefault(run.run_id, _Position())
                if run.status in active or run.status != position.status:
                    yield from self._records_of(run, position)
                    position.status = run.status
        self._positions = {run_id: self._positions[run_id] for run_id in seen}
        self._since = began - _OVERLAP

    def _runs(self, wanted: Any) -> Iterator[Any]:
        cursor = None
        while runs := self._instance.get_runs(wanted, cursor=cursor, limit=_PAGE):
            yield from runs
            cursor = runs[-1].run_id

    def _records_of(self, run: Any, position: _Position) -> Iterator[dict[str, Any]]:
        shared = {"run_id": run.run_id, "job": run.job_name} | {name: run.tags.get(tag) for name, tag in _TAGS.items()}
        if position.cursor is None:
            position.retried_run = self._retried_run(run)
        shared["parent_run_id"] = position.retried_run
        while True:
            page = self._instance.get_records_for_run(run.run_id, position.cursor, set(self._names), _PAGE)
            position.cursor = page.cursor
            for entry in (row.event_log_entry for row in page.records):
                name = self._names[entry.dagster_event.event_type]
                step = entry.step_key
                at = datetime.fromtimestamp(entry.timestamp, UTC).isoformat()
                record = shared | {"dagster_event": name, "timestamp": at}
                if name.startswith("STEP_"):
                    position.starts[step] += name in ("STEP_START", "STEP_RESTARTED")
                    record |= {"step": step, "attempt": max(position.starts[step], 1)}
                if name.endswith(("FAILURE", "RETRY")):
                    record["error"] = _error_of(entry.dagster_event)
                yield record
            if not page.has_more:
                return

    def _retried_run(self, run: Any) -> str | None:
        """Return the ID of a run's parent, unless the run leaves out a step that the parent has not completed."""
        parent_id: str | None = run.parent_run_id
        if parent_id is None or run.step_keys_to_execute is None or run.tags.get("dagster/is_resume_retry") == "true":
            return parent_id
        parent = self._instance.get_run_by_id(parent_id)
        if parent is None or parent.execution_plan_snapshot_id is None:
            return None
        planned = self._instance.get_execution_plan_snapshot(parent.execution_plan_snapshot_id).step_keys_to_execute
        steps = self._instance.get_run_step_stats(parent_id)
        done = {step.step_key for step in steps if step.status and step.status.name in ("SUCCESS", "SKIPPED")}
        remaining = set(planned) - done
        return parent_id if remaining and remaining.issubset(run.step_keys_to_execute) else None


def _error_of(event: Any) -> str:
    """Return the message of an event's root error.

    Dagster wraps a step's exception in errors that only name the step.
    """
    error = getattr(event.event_specific_data, "error", None)
    while error and error.cause and (error.cls_name or "").startswith(("Dagster", "RetryRequested")):
        error = error.cause
    return str(error.message if error else event.message or "").strip()[:MAX_TEXT]


def _event_log(since_s: float) -> _EventLog:
    try:
        dagster = import_module("dagster")
    except ImportError as error:
        raise UsageError(f"cannot load Dagster: {error}; run this where Dagster's daemon runs") from None
    try:
        instance = dagster.DagsterInstance.get()
    except Exception as error:  # Each storage raises the errors of its own driver.
        reason = str(error).strip().partition("\n")[0][:200]
        raise UsageError(f"cannot open the Dagster instance ({reason}); check DAGSTER_HOME") from None
    return _EventLog(dagster, instance, datetime.now(UTC) - timedelta(seconds=since_s))


def _forward(log: _EventLog, buffer: EventBuffer) -> None:
    """Forward Dagster's events until SIGTERM or SIGINT. Reading waits for sending, so the buffer never overflows."""
    signals: list[int] = []
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda caught, _: signals.append(caught))

    def drain() -> None:
        while not buffer.send() and not signals:
            time.sleep(_POLL_S)

    _LOG.info("reading Dagster's event log")
    while not signals:
        try:
            for record in log.records():
                buffer.add(record)
                if len(buffer.waiting) >= _PAGE:
                    drain()
                if signals:
                    return
        except Exception as error:  # Each storage raises the errors of its own driver.
            stop_if_incompatible(error, "Dagster")
            _LOG.warning("cannot read Dagster's event log (%s); check its database", str(error)[:200])
        drain()
        time.sleep(_POLL_S)


def main(words: Sequence[str] | None = None) -> int:
    """Run the relay. The exit status is 1 if events were left unsent, and 2 for a wrong invocation."""
    parser = relay_parser("dagster")
    parser.add_argument("--since", default="1d", help="also send the runs that changed this recently (default: 1d)")
    chosen = parser.parse_args(words)
    try:
        buffer = EventBuffer(poster(chosen))
        log = _event_log(seconds("--since", chosen.since))
        _forward(log, buffer)
    except UsageError as error:
        parser.exit(2, f"{error}\n")
    return 0 if buffer.send() else 1


if __name__ == "__main__":
    sys.exit(main())
