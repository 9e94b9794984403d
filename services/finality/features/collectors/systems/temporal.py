"""Lists Temporal's workflow runs and fetches their histories through the server's HTTP API.

A history can hold 50 MB of inputs and results. The record keeps only the fields that the source reads, so users' data
stays in Temporal and the record fits into Kafka.

The HTTP API cannot address a workflow whose ID contains a slash, retention deletes histories, and a history can exceed
the limits of a response. The record of such a run is built from its entry in the listing, and marked as partial so that
the source counts no events.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any
from urllib.parse import quote

import msgspec

from finality.features.collectors.api import MAX_PAGES, Api, NotFound, TooLarge
from finality.features.collectors.systems.base import JsonObject, ListedRun, RawRecord, Window, iso_time, json_record
from finality.options import CollectorOptions
from finality.sources.reading.payload import object_at, text_at
from finality.sources.reading.times import iso
from finality.sources.temporal import predecessor_of

_READ = frozenset(
    (
        *("originalExecutionRunId", "firstExecutionRunId", "continuedExecutionRunId", "newExecutionRunId", "newRunId"),
        *("workflowId", "workflowType", "taskQueue", "attempt", "retryPolicy", "retryState", "initiator"),
        *("parentWorkflowExecution", "rootWorkflowExecution", "cronSchedule", "firstWorkflowTaskBackoff"),
    )
)
_SLOT = "TemporalScheduledStartTime"
_STATES = ("STARTED", "COMPLETED", "FAILED", "TIMED_OUT", "CANCELED", "TERMINATED", "CONTINUED_AS_NEW", "PAUSED")
_EXECUTION = "EVENT_TYPE_WORKFLOW_EXECUTION_"
_DETAILED = frozenset(_EXECUTION + state for state in (*_STATES, "UNPAUSED", "CANCEL_REQUESTED"))
_UNADDRESSABLE = re.compile(r"/|(?:^|\\)\.\.?(?:\\|$)")  # also dot segments, which the allow-list refuses
_MAX_RECORD = 900_000
_MAX_TEXT = 2_000
_TIMER_DELAY_S = 5  # The server schedules a waiting run's first task within this time after its backoff.


class _Paged(msgspec.Struct, rename="camel"):
    next_page_token: str | None = None


class _Execution(msgspec.Struct, rename="camel"):
    workflow_id: str
    run_id: str


class _Listed(msgspec.Struct, rename="camel"):
    execution: _Execution
    status: str
    type: JsonObject = {}
    start_time: str = ""
    execution_time: str = ""
    close_time: str = ""
    first_run_id: str = ""
    history_length: str = "2"
    task_queue: str = ""
    parent_execution: JsonObject = {}
    root_execution: JsonObject = {}
    search_attributes: JsonObject = {}

    @property
    def backoff_ns(self) -> int:
        """How long the run waits after its creation."""
        created_ns = int(iso(self.start_time)[0] or 0)
        return max(int(iso(self.execution_time)[0] or 0) - created_ns, 0) if created_ns else 0


class _Listing(_Paged):
    executions: list[_Listed] = []


class _Events(msgspec.Struct):
    events: list[JsonObject] = []


class _History(_Paged, kw_only=True):
    history: _Events


class Temporal:
    """Polls Temporal; see `System`. It reports a run when it starts and when it closes."""

    max_window_s = 3_600
    lists_late = True

    def __init__(self, options: CollectorOptions, api: Api) -> None:
        self._namespaces = options.watch or ("default",)
        self._api = api

    def runs(self, window: Window) -> Iterator[ListedRun]:
        """Yield the workflow runs that closed in the window, or that were created or due in it and are open."""
        between = f'BETWEEN "{iso_time(window.start)}" AND "{iso_time(window.end)}"'
        due = f'ExecutionTime BETWEEN "{iso_time(window.start - _TIMER_DELAY_S)}" AND "{iso_time(window.end)}"'
        for namespace in self._namespaces:
            path = f"api/v1/namespaces/{quote(namespace, safe='')}/workflows"
            for query in (f'(StartTime {between} OR {due}) AND ExecutionStatus = "Running"', f"CloseTime {between}"):
                for page in self._pages(path, {"query": query, "pageSize": 500}, _Listing):
                    for row in page.executions:
                        due_s = int(iso(row.execution_time)[0] or 0) // 10**9 + _TIMER_DELAY_S
                        is_waiting = bool(row.backoff_ns) and not row.close_time and due_s > window.end
                        version = f"{row.status} waiting" if is_waiting else row.status
                        yield ListedRun(row.execution.run_id, version, partial(self._history, path, row, is_waiting))

    def _history(self, workflows: str, row: _Listed, is_waiting: bool) -> list[RawRecord]:
        """Return a run's record. A waiting run has none unless it is a successor, because its deadline would start."""
        run = row.execution
        if not _UNADDRESSABLE.search(run.workflow_id):
            path = f"{workflows}/{quote(run.workflow_id, safe='')}/history"
            pages = self._pages(path, {"execution.runId": run.run_id, "maximumPageSize": 256}, _History)
            with suppress(NotFound, TooLarge):
                events = [_reduced(event) for page in pages for event in page.history.events]
                started = object_at(events[0], "workflowExecutionStartedEventAttributes") if events else {}
                return [] if is_waiting and not predecessor_of(started) else [_fitted(events)]
        return [] if is_waiting and row.backoff_ns >= 10**9 else [_summary(row)]

    def _pages[P: _Paged](self, path: str, query: Mapping[str, object], shape: type[P]) -> Iterator[P]:
        token: dict[str, str] = {}
        for _ in range(MAX_PAGES):
            page = self._api.get(path, {**query, **token}, shape)
            yield page
            if not page.next_page_token:
                return
            token = {"nextPageToken": page.next_page_token}
        raise TooLarge(f"{path} has more than {MAX_PAGES} pages")


def _reduced(event: JsonObject) -> JsonObject:
    """An event without payloads. Only changes of the run's state, and resets, keep any attributes."""
    kept = {name: event.get(name) for name in ("eventId", "eventType", "eventTime")}
    name = next((name for name in event if name.endswith("EventAttributes")), "")
    about = object_at(event, name)
    if text_at(event, "eventType") not in _DETAILED and not about.get("newRunId"):
        return kept
    attributes: dict[str, Any] = {field: value for field, value in about.items() if field in _READ}
    attributes["reason"] = text_at(about, "reason")[:_MAX_TEXT]
    if failure := object_at(about, "failure"):
        kinds: JsonObject = {kind: {} for kind in failure if kind.endswith("FailureInfo")}
        attributes["failure"] = {"message": text_at(failure, "message")[:_MAX_TEXT], **kinds}
    if slot := object_at(about, "searchAttributes", "indexedFields").get(_SLOT):
        attributes["searchAttributes"] = {"indexedFields": {_SLOT: slot}}
    return kept | {name: attributes}


def _fitted(events: list[JsonObject]) -> RawRecord:
    """The history as one record. Of a very long one, only the changes of state and the last event remain."""
    record = json_record({"events": events})
    if len(record.value) <= _MAX_RECORD:
        return record
    return json_record({"events": [*(row for row in events[:-1] if len(row) > 3), events[-1]], "partial": True})


def _summary(row: _Listed) -> RawRecord:
    """Build the first and the last event of a run from its entry in the listing."""
    run = row.execution
    word = row.status.removeprefix("WORKFLOW_EXECUTION_STATUS_")
    is_child = bool(row.parent_execution)
    started = {
        "originalExecutionRunId": run.run_id,
        "workflowId": run.workflow_id,
        "workflowType": row.type,
        "taskQueue": {"name": row.task_queue},
        "parentWorkflowExecution": row.parent_execution,
        "rootWorkflowExecution": row.root_execution if is_child else {},
        "searchAttributes": row.search_attributes,
        "firstWorkflowTaskBackoff": f"{row.backoff_ns // 10**9}.{row.backoff_ns % 10**9:09}s",
    }
    if row.first_run_id not in ("", run.run_id) and row.backoff_ns < 10**9:  # The next run of a cron job waits longer.
        started |= {"firstExecutionRunId": row.first_run_id, "initiator": "CONTINUE_AS_NEW_INITIATOR_WORKFLOW"}
    first = {"eventId": 1, "eventType": f"{_EXECUTION}STARTED", "eventTime": row.start_time}
    events = [_reduced(first | {"workflowExecutionStartedEventAttributes": started})]
    if row.close_time:
        events.append({"eventId": row.history_length, "eventType": _EXECUTION + word, "eventTime": row.close_time})
    elif row.backoff_ns:
        events.append({"eventId": 2, "eventType": "WorkflowTaskScheduled", "eventTime": row.execution_time})
    return json_record({"events": events, "partial": True})
