"""One history gives the same events in every form in which servers, pages and SDKs write it."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest

from finality.core.event import Event
from finality.sources.base import Reading, SourceSettings
from finality.sources.registry import build, detect
from finality.sources.temporal import Temporal
from support.records.sourced import events_of, map_record, map_records

SOURCE = Temporal(SourceSettings())
Events = list[dict[str, Any]]


def history(close: str = "WorkflowExecutionTimedOut", run: str = "r1", **attributes: Any) -> Events:
    """Started, one workflow task, a failed activity, an end."""
    started = {"workflowType": {"name": "Import"}, "taskQueue": {"name": "cron"}, "originalExecutionRunId": run}
    started |= {"retryPolicy": {"maximumAttempts": 3}, "parentWorkflowExecution": {"runId": "p"}, "attempt": 2}
    rows = (
        ("WorkflowExecutionStarted", started),
        ("WorkflowTaskScheduled", {}),
        ("ActivityTaskFailed", {"failure": {"message": "x"}}),
        (close, attributes),
    )
    return [
        {
            "eventId": str(number),
            "eventTime": f"2026-12-20T02:00:0{number}Z",
            "eventType": word,
            f"{word[:1].lower()}{word[1:]}EventAttributes": about,
        }
        for number, (word, about) in enumerate(rows, 1)
    ]


def mapped(document: object) -> tuple[Event, ...]:
    given = map_record(SOURCE, Reading(json.dumps(document).encode()))
    assert given.code == ""
    assert given.unknown == ()
    return given.events


def snake(word: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", word).lower()


def snaked(value: Any) -> Any:
    if isinstance(value, dict):
        return {snake(name): snaked(inner) for name, inner in value.items()}
    return value


def respelled(change: Any) -> Events:
    return [event | {"eventType": change(event["eventType"])} for event in history()]


def with_attributes_as(name: str) -> Events:
    return [{name if key.endswith("Attributes") else key: value for key, value in event.items()} for event in history()]


NUMBERS = {"WorkflowExecutionStarted": 1, "WorkflowTaskScheduled": 5, "ActivityTaskFailed": 13}
FORMS: dict[str, object] = {
    "with a prefix": {"events": respelled(lambda word: f"EVENT_TYPE_{snake(word).upper()}")},
    "without it": {"events": respelled(lambda word: snake(word).upper())},
    "as numbers": {"events": respelled(lambda word: NUMBERS.get(word, 4))},
    "field names of protobuf": {"events": snaked(history())},
    "attributes": {"events": with_attributes_as("attributes")},
    "details": with_attributes_as("details"),
    "in a history": {"history": {"events": history()}},
    "a bare list": history(),
    "the newest first": history()[::-1],
    "numbers as ids": [event | {"eventId": int(event["eventId"])} for event in history()],
}


@pytest.mark.parametrize("document", FORMS.values(), ids=FORMS)
def test_every_history_format_is_detected_and_gives_the_same_events(document: object) -> None:
    assert mapped(document) == mapped({"events": history()})
    found = detect(json.dumps(document).encode(), (), build().values())
    assert found is not None
    assert found.name == "temporal"


def test_later_events_inherit_attributes_of_the_start_event() -> None:
    last = mapped({"events": history()})[-1]
    assert last.phase == "FAILED"
    assert last.reason == "TIMEOUT"
    assert last.attempt == 2
    assert last.max_attempts == 3
    assert last.name == "Import"
    assert last.labels["task_queue"] == "cron"
    assert last.parent.rpartition("/")[2] == "p"


@pytest.mark.parametrize("turn", [1, -1], ids=["oldest first", "newest first"])
@pytest.mark.parametrize("indent", [None, 2], ids=["one line", "many lines"])
def test_a_file_that_is_a_bare_list_of_events_is_one_history(tmp_path: Path, turn: int, indent: int | None) -> None:
    (tmp_path / "events.json").write_text(json.dumps(history()[::turn], indent=indent))
    (given,) = map_records(SOURCE, tmp_path / "events.json")
    assert given.events == mapped({"events": history()})


def test_events_of_several_runs_one_a_line_are_as_many_histories(tmp_path: Path) -> None:
    runs = [history(run="a"), history(run="b")[::-1], history(run="c")[::-1], history(run="d")]
    lines = [json.dumps(event) for run in runs for event in run]
    (tmp_path / "events").write_text("\n".join([*lines, json.dumps({"events": history(run="e")})]))
    given = map_records(SOURCE, tmp_path / "events")
    assert [one.events[-1].job.rpartition("/")[2] for one in given] == ["a", "b", "c", "d", "e"]
    assert {one.events[-1].phase for one in given} == {"FAILED"}


def test_single_event_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "events").write_text(json.dumps(history()[1]))
    assert [one.code for one in map_records(SOURCE, tmp_path / "events")] == ["NO_START"]
    assert map_record(SOURCE, Reading(json.dumps(history()[0]).encode())).code == "NO_EVENTS"


FAILED = {"message": "table is locked", "applicationFailureInfo": {"type": "wrapError"}}
CRON: dict[str, tuple[dict[str, Any], str, str]] = {
    "failed": ({"failure": FAILED}, "FAILED", "ERROR"),
    "timed out": ({"failure": {"timeoutFailureInfo": {}}}, "FAILED", "TIMEOUT"),
    "cancelled": ({"failure": {"canceledFailureInfo": {}}}, "CANCELLED", ""),
    "completed": ({"lastCompletionResult": {"payloads": []}}, "SUCCEEDED", ""),
}


@pytest.mark.parametrize("initiator", ["CronSchedule", "CONTINUE_AS_NEW_INITIATOR_CRON_SCHEDULE", "CRON_SCHEDULE", 3])
@pytest.mark.parametrize(("attributes", "phase", "reason"), CRON.values(), ids=CRON)
def test_continued_cron_run_gets_its_phase_from_its_failure_field(
    initiator: object, attributes: dict[str, Any], phase: str, reason: str
) -> None:
    close = history("WorkflowExecutionContinuedAsNew", initiator=initiator, newExecutionRunId="r2", **attributes)
    last = mapped(close)[-1]
    assert last.phase == phase
    assert last.reason == reason


@pytest.mark.parametrize(
    ("initiator", "reason"),
    [("Workflow", ""), ("CONTINUE_AS_NEW_INITIATOR_WORKFLOW", ""), (None, ""), ("Retry", "RETRY"), (2, "RETRY")],
)
def test_continue_as_new_maps_to_continued(initiator: object, reason: str) -> None:
    close = history("WorkflowExecutionContinuedAsNew", initiator=initiator, newExecutionRunId="r2", failure=FAILED)
    last = mapped(close)[-1]
    assert last.phase == "CONTINUED"
    assert last.reason == reason


@pytest.mark.parametrize("close", ["WorkflowExecutionFailed", "WorkflowExecutionTimedOut"])
@pytest.mark.parametrize("state", ["InProgress", "RETRY_STATE_IN_PROGRESS", "IN_PROGRESS", 1])
def test_a_failure_that_is_tried_again_is_continued_in_every_spelling(close: str, state: object) -> None:
    last = mapped(history(close, retryState=state, newExecutionRunId="r2"))[-1]
    assert last.phase == "CONTINUED"
    assert last.reason == "RETRY"
    plain = mapped(history(close, retryState="RETRY_STATE_RETRY_POLICY_NOT_SET", newExecutionRunId="r2"))[-1]
    assert plain.phase == "FAILED"


def test_long_history_is_read_to_its_last_event() -> None:
    timers = [{"eventId": n, "eventType": "TimerFired", "eventTime": "2026-12-20T02:00:02Z"} for n in range(4, 20_000)]
    long = [*history()[:3], *timers, history()[3] | {"eventId": "20000"}]
    assert mapped({"events": long})[-1].revision == "20000"
    assert events_of([map_record(SOURCE, Reading(json.dumps(long[:-1]).encode()))])[-1].phase == "RUNNING"
