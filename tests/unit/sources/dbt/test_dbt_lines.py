"""dbt's log: every node and command of our own sample ends as its tables say, each status becomes its phase."""

from __future__ import annotations

import json
from typing import Any
from urllib.parse import quote

import pytest

from finality.core.errors import Rejected
from finality.sources.base import SourceSettings
from finality.sources.dbt.log_lines import Dbt
from finality.sources.reading.times import iso
from support.records.mapped_files import DATA, event_orderings, map_file
from support.records.reduce_events import reduce_events
from support.records.sourced import read_table

FOLDER = DATA / "dbt"
NODE = "default/dbt/default/node/"
INVOCATION = "default/dbt/default/invocation/"


@pytest.fixture(scope="module")
def source() -> Dbt:
    return Dbt(SourceSettings())


def test_synthetic_nodes_and_commands_reach_expected_states_in_any_order(source: Dbt) -> None:
    nodes = {
        NODE + quote(f"{row['invocation_id']}/{row['unique_id']}", safe=""): row
        for row in read_table(FOLDER / "nodes.expected.tsv")
    }
    expected = {job: row["expected"] for job, row in nodes.items()}
    expected |= {
        INVOCATION + row["invocation_id"]: row["command_expected"]
        for row in read_table(FOLDER / "streams.expected.tsv")
    }
    mapped = map_file(source, FOLDER / "structured-logs.jsonl.gz")
    assert len(expected) == 39 + 12
    assert mapped.rejected == {}
    assert mapped.unknown == {}
    for order, events in event_orderings(mapped.events):
        states = reduce_events(events)
        assert {job: state.table_phase for job, state in states.items()} == expected, order
    for job, row in nodes.items():
        state = states[job]
        assert (state.start, state.end) == tuple(
            iso(row[f"node_{name}_at"] + "Z")[0] for name in ("started", "finished")
        )
        assert state.word == row["native_status"]
        assert state.attempts == 1
        assert state.metrics["failures"] == row["num_failures"]


def test_nodes_name_their_command_as_parent_and_their_type_as_label(source: Dbt) -> None:
    events = [event for event in map_file(source, FOLDER / "structured-logs.jsonl.gz").events if "/node/" in event.job]
    assert {event.parent for event in events} == {event.root for event in events}
    assert {event.labels["resource"] for event in events} == {
        *("model", "seed", "snapshot", "test", "unit_test", "function"),
    }


def finished(status: Any) -> bytes:
    return json.dumps(
        {
            "info": {"name": "NodeFinished", "invocation_id": "i", "ts": "2026-01-01T00:00:00Z"},
            "data": {"node_info": {"unique_id": "model.a.b"}, "run_result": {"status": status}},
        }
    ).encode()


@pytest.mark.parametrize(
    ("status", "phase", "reason"),
    [
        ("success", "SUCCEEDED", ""),
        ("pass", "SUCCEEDED", ""),
        ("warn", "SUCCEEDED", "WARNING"),
        ("error", "FAILED", "ERROR"),
        ("runtime error", "FAILED", "ERROR"),
        ("fail", "FAILED", "TEST_FAILED"),
        ("skipped", "SKIPPED", ""),
        ("partial success", "FAILED", "PARTIAL_SUCCESS"),
        ("no-op", "SKIPPED", "NO_OP"),
    ],
)
def test_each_result_status_becomes_its_phase(source: Dbt, status: str, phase: str, reason: str) -> None:
    (event,) = source.map(finished(status), ()).events
    assert event.phase == phase
    assert event.reason == reason
    assert event.word == status


@pytest.mark.parametrize("status", ["exploded", "None", "", None, 5])
def test_unknown_final_status_is_inconclusive_and_counted(source: Dbt, status: Any) -> None:
    mapped = source.map(finished(status), ())
    assert mapped.events[0].phase == "INCONCLUSIVE"
    assert len(mapped.unknown) == 1


def test_a_command_completed_without_success_is_inconclusive(source: Dbt) -> None:
    line = {"info": {"name": "CommandCompleted", "invocation_id": "i", "ts": ""}, "data": {"success": "true"}}
    mapped = source.map(json.dumps(line).encode(), ())
    assert mapped.events[0].phase == "INCONCLUSIVE"
    assert mapped.unknown == ("success missing",)


@pytest.mark.parametrize(
    ("line", "code"),
    [
        (b"10:00:00  Running with dbt=1.11.0", "BAD_JSON"),
        (b"{}", "NOT_DBT"),
        (b'{"info":{"name":"NodeFinished"}}', "NO_ID"),
        (b'{"info":{"name":"CommandCompleted"}}', "NO_ID"),
        (b"[]", "NOT_AN_OBJECT"),
    ],
)
def test_a_line_that_breaks_the_format_is_rejected(source: Dbt, line: bytes, code: str) -> None:
    with pytest.raises(Rejected) as refusal:
        source.map(line, ())
    assert refusal.value.code == code
