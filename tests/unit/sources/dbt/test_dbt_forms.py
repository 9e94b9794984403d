"""dbt at any level of its log, and its artifacts, say the same of each node as the whole log does."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.sources.base import SourceSettings
from finality.sources.dbt.log_lines import Dbt
from finality.sources.registry import build, detect
from support.records.mapped_files import DATA, event_orderings, map_file
from support.records.reduce_events import State, reduce_events

SOURCE = Dbt(SourceSettings())
LOG = DATA / "producers" / "dbt-log.jsonl.gz"  # one node failed, one was skipped
LINES = [json.loads(reading.value) for reading in SOURCE.read(LOG)]


def told(lines: list[dict[str, Any]]) -> dict[str, State]:
    """States by unique id, "" for the command; the same in any order."""
    events = [event for line in lines for event in SOURCE.map(json.dumps(line).encode(), ()).events]
    found = [reduce_events(mixed) for _, mixed in event_orderings(events)]
    assert all(one == found[0] for one in found)
    return {job.partition("%2F")[2]: state for job, state in found[0].items()}


def line(name: str, level: str = "info", node: dict[str, Any] | None = None, **data: Any) -> dict[str, Any]:
    info = {"name": name, "level": level, "invocation_id": "i", "ts": "2026-01-01T00:00:00.5Z"}
    return {"info": info, "data": data | ({"node_info": {"unique_id": "model.a.b"} | node} if node else {})}


def test_info_and_debug_logs_give_the_same_final_states() -> None:
    brief = [line for line in LINES if line["info"]["level"] != "debug"]
    assert len(brief) < len(LINES) / 4
    whole = told(LINES)
    short = told(brief)
    assert {job: (state.phase, state.reason) for job, state in short.items()} == {
        job: (state.phase, state.reason) for job, state in whole.items()
    }
    assert {state.phase for state in short.values()} == {"SUCCEEDED", "FAILED", "SKIPPED"}


@pytest.mark.parametrize(
    ("name", "status", "node_status", "phase"),
    [
        ("LogModelResult", "CREATE VIEW", "success", "SUCCEEDED"),
        ("LogModelResult", "SELECT 5", "None", "SUCCEEDED"),
        ("LogModelResult", "error", "error", "FAILED"),
        ("LogTestResult", "warn", "warn", "SUCCEEDED"),
        ("LogTestResult", "fail", "fail", "FAILED"),
        ("LogSnapshotResult", "success", "success", "SUCCEEDED"),
        ("LogSeedResult", "error", "error", "FAILED"),
        ("LogFreshnessResult", "runtime error", "runtime error", "FAILED"),
        ("LogFunctionResult", "success", "success", "SUCCEEDED"),
        ("LogNodeResult", "reused", "reused", "SUCCEEDED"),
        ("LogNodeNoOpResult", "no-op", "no-op", "SKIPPED"),
        ("LogHookEndLine", "cancelled", "cancelled", "CANCELLED"),
        ("LogHookEndLine", "?", "?", "INCONCLUSIVE"),
        ("SkippingDetails", "", "started", "SKIPPED"),
    ],
)
def test_the_result_line_of_each_kind_of_node_ends_it(name: str, status: str, node_status: str, phase: str) -> None:
    (state,) = told(
        [line("LogStartLine", node={}), line(name, status=status, node={"node_status": node_status})]
    ).values()
    assert state.phase == phase


def test_old_result_line_without_node_is_ignored() -> None:
    assert told([line("LogModelResult", status="success")]) == {}


@pytest.mark.parametrize(
    ("name", "data", "phase"),
    [
        ("EndOfRunSummary", {"num_errors": 0, "num_warnings": 3}, "SUCCEEDED"),
        ("EndOfRunSummary", {"num_errors": 2}, "FAILED"),
        ("EndOfRunSummary", {"num_errors": 0, "num_partial_success": 1}, "FAILED"),
        ("EndOfRunSummary", {"num_errors": 1, "keyboard_interrupt": True}, "CANCELLED"),
        ("MainKeyboardInterrupt", {}, "CANCELLED"),
        ("MainEncounteredError", {"exc": "no such profile"}, "FAILED"),
    ],
)
def test_a_command_ends_at_level_info(name: str, data: dict[str, Any], phase: str) -> None:
    begun = line("MainReportVersion")
    ended = line(name, **data)
    ended["info"]["ts"] = "2026-01-01T00:00:01Z"
    assert told([begun, ended])[""].phase == phase


def test_interrupted_command_is_cancelled_despite_success_false() -> None:
    last = line("CommandCompleted", "debug", success=False)
    last["info"]["ts"] = "2026-01-01T00:00:09Z"
    assert told([line("MainReportVersion"), line("MainKeyboardInterrupt"), last])[""].phase == "CANCELLED"


def artifact(*results: dict[str, Any], kind: str = "run-results/v6") -> dict[str, Any]:
    metadata = {
        "dbt_schema_version": f"https://schemas.getdbt.com/dbt/{kind}.json",
        "generated_at": "2026-12-20T02:00:05.000000Z",
        "invocation_id": "i",
    }
    return {"metadata": metadata, "results": list(results), "elapsed_time": 5.1, "args": {"which": "run"}}


def result(name: str, status: str, **more: Any) -> dict[str, Any]:
    timing = [
        {"name": "compile", "started_at": "2026-12-20T02:00:01.5Z", "completed_at": "2026-12-20T02:00:02Z"},
        {"name": "execute", "started_at": "2026-12-20T02:00:02Z", "completed_at": "2026-12-20T02:00:04.5Z"},
    ]
    return {"unique_id": name, "status": status, "timing": timing, "execution_time": 3.0, "failures": None} | more


def test_artifact_gives_node_results_under_the_same_ids_as_the_log() -> None:
    document = artifact(
        result("model.shop.items", "success", adapter_response={"rows_affected": 7}),
        result("test.shop.unique.1", "fail", failures=4),
        result("model.shop.revenue", "skipped", timing=[]),
        result("model.shop.new", "exploded"),
        {"status": "success"},
    )
    found = detect(json.dumps(document).encode(), (), build().values())
    assert found is not None
    assert found.name == "dbt"
    states = told([document])
    assert {job: state.phase for job, state in states.items()} == {
        "": "FAILED",
        "model.shop.items": "SUCCEEDED",
        "test.shop.unique.1": "FAILED",
        "model.shop.revenue": "SKIPPED",
        "model.shop.new": "INCONCLUSIVE",
    }
    items = states["model.shop.items"]
    assert int(items.end) - int(items.start) == 3 * 10**9
    assert items.metrics == {"execution_time_s": "3.0", "rows_affected": "7"}
    assert states["test.shop.unique.1"].metrics["failures"] == "4"


def test_successful_artifact_gives_no_event_for_the_command() -> None:
    assert set(told([artifact(result("model.a.b", "success"))])) == {"model.a.b"}


def test_the_freshness_of_sources_is_read_alike() -> None:
    broken = {"unique_id": "source.a.b.d", "error": "no such table", "status": "runtime error"}
    states = told([artifact(result("source.a.b.c", "warn"), broken, kind="sources/v3")])
    assert states["source.a.b.c"].reason == "WARNING"
    assert states["source.a.b.d"].phase == "FAILED"


@pytest.mark.parametrize(
    ("status", "phase", "reason"),
    [
        ("Pass", "SUCCEEDED", ""),
        ("Warn", "SUCCEEDED", "WARNING"),
        ("Error", "FAILED", "ERROR"),
        ("RuntimeError", "FAILED", "ERROR"),
        ("PARTIAL_SUCCESS", "FAILED", "PARTIAL_SUCCESS"),
        ("NoOp", "SKIPPED", "NO_OP"),
    ],
)
def test_a_status_is_known_in_any_case_and_with_any_separator(status, phase, reason) -> None:
    document = artifact(result("model.a.b", status, timing=[]), kind="sources/v3")
    finished = line("NodeFinished", node={"node_status": status}, run_result={"status": status})
    for record in (document, finished):
        state = told([record])["model.a.b"]
        assert state.phase == phase
        assert state.reason == reason
        assert state.word == status
        assert SOURCE.map(json.dumps(record).encode(), ()).unknown == ()


def test_log_and_artifact_of_one_command_agree() -> None:
    whole = told(LINES)
    nodes = [result(job, state.word) for job, state in whole.items() if job]
    document = artifact(*nodes)
    document["metadata"]["invocation_id"] = LINES[0]["info"]["invocation_id"]
    both = told([*LINES, document])
    assert {job: state.phase for job, state in both.items()} == {job: state.phase for job, state in whole.items()}
    assert map_file(SOURCE, LOG).unknown == {}
