"""Internal. Lists Temporal's workflow runs and fetches their histories through the server's HTTP API.

A history can hold 50 MB of inputs and results. The record keeps only the fields that the source reads, so users' data
stays in Temporal and the record fits into Kafka.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any, TypeVar
from urllib.parse import quote

import msgspec

from finality.collectors.api import MAX_PAGES, Api, NotFound
from finality.collectors.systems.base import Box, RawRecord, Run, Window, iso_time, json_record
from finality.core.errors import DependencyError
from finality.options import CollectorOptions
from finality.runtime.service_log import SERVICE_LOG
from finality.sources.reading.payload import object_at, text_at

__all__ = ["Temporal"]

_READ = frozenset(
    (
        *("originalExecutionRunId", "firstExecutionRunId", "continuedExecutionRunId", "newExecutionRunId", "newRunId"),
        *("workflowId", "workflowType", "taskQueue", "attempt", "retryPolicy", "retryState", "initiator"),
        *("parentWorkflowExecution", "rootWorkflowExecution"),
    )
)
_SLOT = "TemporalScheduledStartTime"
_STATES = ("STARTED", "COMPLETED", "FAILED", "TIMED_OUT", "CANCELED", "TERMINATED", "CONTINUED_AS_NEW", "PAUSED")
_DETAILED = frozenset(f"EVENT_TYPE_WORKFLOW_EXECUTION_{state}" for state in (*_STATES, "UNPAUSED", "CANCEL_REQUESTED"))
_PROBLEMS = ("_FAILED", "_TIMED_OUT", "_CANCELED")
_MAX_RECORD = 900_000
_MAX_TEXT = 2_000


class _Paged(msgspec.Struct, rename="camel"):
    next_page_token: str | None = None


class _Execution(msgspec.Struct, rename="camel"):
    workflow_id: str
    run_id: str


class _Listed(msgspec.Struct):
    execution: _Execution
    status: str


class _Listing(_Paged):
    executions: list[_Listed] = []


class _Events(msgspec.Struct):
    events: list[Box] = []


class _History(_Paged, kw_only=True):
    history: _Events


_P = TypeVar("_P", bound=_Paged)


class Temporal:
    """A `System`. It reports a run when it starts and when it closes."""

    max_window_s = 3_600
    lists_late = True

    def __init__(self, options: CollectorOptions, api: Api) -> None:
        self._namespaces = options.watch or ("default",)
        self._api = api

    def runs(self, window: Window) -> Iterator[Run]:
        """See `System`."""
        between = f'BETWEEN "{iso_time(window.start)}" AND "{iso_time(window.end)}"'
        for namespace in self._namespaces:
            path = f"api/v1/namespaces/{quote(namespace, safe='')}/workflows"
            for query in (f'StartTime {between} AND ExecutionStatus = "Running"', f"CloseTime {between}"):
                for page in self._pages(path, {"query": query, "pageSize": 500}, _Listing):
                    for row in page.executions:
                        yield Run(row.execution.run_id, row.status, partial(self._history, path, row.execution))

    def _history(self, workflows: str, run: _Execution) -> list[RawRecord]:
        # The server decodes the path before it routes the request, and then decodes the workflow ID again.
        path = f"{workflows}/{quote(quote(run.workflow_id, safe='').replace('.', '%2E'), safe='')}/history"
        pages = self._pages(path, {"execution.runId": run.run_id, "maximumPageSize": 256}, _History)
        try:
            events = [_reduced(event) for page in pages for event in page.history.events]
        except NotFound:
            SERVICE_LOG.event("run_deleted", f"Temporal no longer has the history of run {run.run_id}", "warning")
            return []
        return [_fitted(events)]

    def _pages(self, path: str, query: Mapping[str, object], shape: type[_P]) -> Iterator[_P]:
        token: dict[str, str] = {}
        for _ in range(MAX_PAGES):
            page = self._api.get(path, {**query, **token}, shape)
            yield page
            if not page.next_page_token:
                return
            token = {"nextPageToken": page.next_page_token}
        raise DependencyError(f"{path} has more than {MAX_PAGES} pages")


def _reduced(event: Box) -> Box:
    """An event without payloads. Only changes of the run's state, and resets, keep any attributes."""
    kept = {name: event.get(name) for name in ("eventId", "eventType", "eventTime")}
    name = next((name for name in event if name.endswith("EventAttributes")), "")
    about = object_at(event, name)
    if text_at(event, "eventType") not in _DETAILED and not about.get("newRunId"):
        return kept
    attributes: dict[str, Any] = {field: value for field, value in about.items() if field in _READ}
    attributes["reason"] = text_at(about, "reason")[:_MAX_TEXT]
    if failure := object_at(about, "failure"):
        kinds: Box = {kind: {} for kind in failure if kind.endswith("FailureInfo")}
        attributes["failure"] = {"message": text_at(failure, "message")[:_MAX_TEXT], **kinds}
    if slot := object_at(about, "searchAttributes", "indexedFields").get(_SLOT):
        attributes["searchAttributes"] = {"indexedFields": {_SLOT: slot}}
    return kept | {name: attributes}


def _fitted(events: list[Box]) -> RawRecord:
    """The history as one record. A very long one loses its routine events, and then its counted failures."""
    record = json_record({"events": events})
    for counted in (_PROBLEMS, ()):
        if len(record.value) > _MAX_RECORD:
            kept = [row for row in events[:-1] if len(row) > 3 or text_at(row, "eventType").endswith(counted)]
            record = json_record({"events": [*kept[:5_000], events[-1]]})
    return record
