"""Histories of our own, written after the documents of the API: each run ends as its table says."""

from __future__ import annotations

import json
from collections import Counter
from typing import Any

import pytest

from finality.core.event import Event
from finality.sources.base import Reading, SourceSettings
from finality.sources.temporal import Temporal
from support.records.mapped_files import DATA
from support.records.reduce_events import State, reduce_events
from support.records.sourced import MappingResult, delivery_orders, events_of, map_record, read_table

FOLDER = DATA / "temporal"
SOURCE = Temporal(SourceSettings())
LINES = list(SOURCE.read(FOLDER / "histories.ndjson.gz"))
TRUTH = read_table(FOLDER / "expected.tsv")
PLAIN: list[dict[str, Any]] = json.loads(LINES[0].value)["events"]


def key(run: str) -> str:
    return f"default/temporal/default/workflow/{run}"


def states(readings: list[Reading]) -> dict[str, State]:
    return reduce_events(events_of(map_record(SOURCE, reading) for reading in readings))


def mapped(history: list[dict[str, Any]]) -> MappingResult:
    return map_record(SOURCE, Reading(json.dumps({"events": history}).encode()))


def last(row: dict[str, str]) -> Event:
    return map_record(SOURCE, LINES[int(row["line"]) - 1]).events[-1]


def test_synthetic_runs_reach_expected_states_in_any_order() -> None:
    truth = {key(row["run_id"]): row["expected"] for row in TRUTH if row["run_id"]}
    assert Counter(truth.values()) == {"SUCCEEDED": 10, "FAILED": 4, "ACTIVE": 3, "CANCELLED": 2, "CONTINUED": 2}
    for how, readings in delivery_orders(LINES):
        found = states(readings)
        assert {job: state.table_phase for job, state in found.items()} == truth, how
        assert not any(state.conflict for state in found.values()), how


@pytest.mark.parametrize("row", [row for row in TRUTH if row["run_id"]], ids=lambda row: row["shows"])
def test_what_happened_within_a_run_is_counted_and_ends_nothing(row: dict[str, str]) -> None:
    metrics = {
        "events": "history_events",
        "activities_scheduled": "activities_scheduled",
        "activities_completed": "activities_completed",
        "activities_timed_out": "activities_timed_out",
        "workflow_task_failed": "workflow_tasks_failed",
        "workflow_task_timed_out": "workflow_tasks_timed_out",
        "cancel_requested": "cancel_requests",
    }
    event = last(row)
    assert {column: event.metrics[name] for column, name in metrics.items()} == {name: row[name] for name in metrics}
    assert event.revision == row["events"]
    assert not (event.start and event.end) or int(event.start) <= int(event.end)


def test_history_without_run_id_is_rejected_without_affecting_others() -> None:
    assert [map_record(SOURCE, reading).code for reading in LINES] == ["", "NO_ID", *[""] * (len(LINES) - 2)]


def test_truncated_history_has_the_phase_of_its_last_event() -> None:
    asked = json.loads(LINES[9].value)["events"]
    phases = [mapped(asked[:end]).events[-1].phase for end in range(1, len(asked) + 1)]
    assert phases == ["RUNNING"] * 4 + ["CANCELLING"] * 4 + ["SUCCEEDED"]


def test_a_page_from_the_middle_and_two_events_of_one_number_are_refused() -> None:
    assert mapped(PLAIN[3:]).code == "NO_START"
    assert mapped([]).code == "NO_EVENTS"
    assert mapped([*PLAIN, PLAIN[3]]).events == mapped(PLAIN).events
    assert mapped([*PLAIN, PLAIN[3] | {"eventType": "TimerFired"}]).code == "BAD_FIELD"


def test_unknown_event_type_is_counted_and_not_terminal() -> None:
    given = mapped([*PLAIN[:5], {"eventId": "6", "eventType": "EVENT_TYPE_WORKFLOW_EXECUTION_EVAPORATED"}])
    assert given.unknown == ("event:WorkflowExecutionEvaporated",)
    assert given.events[-1].phase == "RUNNING"
    assert given.events[-1].revision == "6"


def test_a_reset_supersedes_the_history_that_it_copies_whatever_the_numbers() -> None:
    old = LINES[20]
    new = LINES[21]
    assert int(map_record(SOURCE, old).events[-1].revision) > int(map_record(SOURCE, new).events[-1].revision)
    for readings in ([old, new], [new, old]):
        assert [state.phase for state in states(readings).values()] == ["FAILED"]
