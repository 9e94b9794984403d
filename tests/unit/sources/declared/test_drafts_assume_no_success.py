"""A draft of `sources suggest` gives a success only where the samples state one, and shows what it has decided."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from finality.sources.suggesting.suggest import suggest_source
from support.records.declared_sources import jobs_of, source_in

FIRST = 1_777_860_000
NO_FAILURE = "no sample shows a failure"


def runs(*fields: dict[str, Any]) -> list[dict[str, Any]]:
    return [{"id": f"r{hour}", "ts": FIRST + hour * 3_600, **own} for hour, own in enumerate(fields)]


def phases(draft: str, records: list[dict[str, Any]], folder: Path) -> list[str]:
    return [job["phase"] for job in jobs_of(source_in(draft), records, folder).values()]


def table_of(draft: str) -> list[list[str]]:
    return [line.split()[1:] for line in draft.splitlines() if line.startswith("#   ")]


@pytest.mark.parametrize("word", ["DONE", "complete", "Completed", "job.finished"])
@pytest.mark.parametrize("other", [{"state": "running"}, {"state": "failed", "error": "no disk"}])
def test_ambiguous_final_status_is_inconclusive_until_draft_is_edited(tmp_path, word, other) -> None:
    records = runs({"state": word}, other)
    draft = suggest_source(records)
    assert phases(draft, records, tmp_path)[0] == "INCONCLUSIVE"
    assert (NO_FAILURE in draft) == (other["state"] == "running")
    edited = draft.replace(": INCONCLUSIVE  # CHECK", ": SUCCEEDED  # CHECK")
    assert phases(edited, records, tmp_path)[0] == "SUCCEEDED"


@pytest.mark.parametrize("fields", [{"error": "none"}, {"result": "completed"}, {"cleanup": {"status": "ok"}}])
def test_a_field_that_has_never_shown_a_failure_proves_no_success(tmp_path, fields) -> None:
    records = runs({"state": "done", **fields}, {"state": "done", **fields})
    assert phases(suggest_source(records), records, tmp_path) == ["INCONCLUSIVE"] * 2


@pytest.mark.parametrize(
    "nested",
    [
        lambda word: {"result": {"name": word}},
        lambda word: {"details": {"summary": {"outcome": word}}},
        lambda word: {"verdict": word},
        lambda word: {"report": {"exit": {"kind": word}}},
    ],
)
def test_result_field_decides_the_phase_at_any_depth(tmp_path, nested) -> None:
    ended = [{"state": "COMPLETED", **nested(word)} for word in ("SUCCESSFUL", "FAILED", "SUCCESSFUL", "CANCELED")]
    records = runs(*ended, {"state": "RUNNING"})
    jobs = jobs_of(source_in(suggest_source(records)), records, tmp_path).values()
    assert [job["phase"] for job in jobs] == ["SUCCEEDED", "FAILED", "SUCCEEDED", "CANCELLED", "RUNNING"]
    assert {job["series"] for job in jobs} == {""}


@pytest.mark.parametrize(
    ("fields", "named"),
    [
        (lambda word: {"previous": {"result": word}}, "previous.result"),
        (lambda word: {"upload": word, "backup": word}, "upload, backup"),
        (lambda word: {"result": {"ok": "green", "failed": "red"}[word]}, "result"),
    ],
)
def test_uncertain_result_field_is_flagged_and_not_used(tmp_path, fields, named) -> None:
    records = runs(*({"state": "done", **fields(word)} for word in ("ok", "failed")))
    draft = suggest_source(records)
    assert f"# CHECK: {named} may give a run's result" in draft
    assert phases(draft, records, tmp_path) == ["INCONCLUSIVE"] * 2


def test_a_good_result_does_not_overrule_a_state_that_is_open_or_failed(tmp_path) -> None:
    records = runs(*({"state": state, "result": "success"} for state in ("finished", "running", "failed")))
    assert phases(suggest_source(records), records, tmp_path) == ["SUCCEEDED", "RUNNING", "FAILED"]


def test_the_table_has_each_status_with_its_count_its_phase_and_a_run() -> None:
    records = runs(*({"status": word, "ended": "04/05/2026 02:00"} for word in ("odd\nx: 1", "ok", "error", "ok")))
    assert table_of(suggest_source(records)) == [
        ["status", "count", "phase", "example"],
        ["ok", "2", "SUCCEEDED", "r1"],
        ["odd?x:", "1", "1", "UNKNOWN", "r0"],
        ["error", "1", "FAILED", "r2"],
    ]


@pytest.mark.parametrize(
    ("record", "row"),
    [
        ({"type": "task-succeeded", "uuid": "a", "timestamp": FIRST}, ["task-succeeded", "1", "SUCCEEDED", "a"]),
        (
            {"workflow_run": {"id": 7, "status": "completed", "conclusion": "success"}},
            ["completed/success", "1", "SUCCEEDED", "7"],
        ),
        ({"id": "a", "exit_code": 0}, ["0", "1", "SUCCEEDED", "a"]),
    ],
)
def test_a_preset_a_built_in_source_and_an_exit_code_get_the_table_too(record, row) -> None:
    draft = suggest_source([record])
    assert table_of(draft)[1:] == [row]
    assert NO_FAILURE in draft


@pytest.mark.parametrize("open_runs", [1, 2, 4])
@pytest.mark.parametrize("ending", ["success", "completed", "warning"])
def test_draft_does_not_use_recurring_job_id_as_run_id(open_runs, ending) -> None:
    records = runs(*[{"status": "running"}] * 2, *[{"status": ending}] * 4, *[{"status": "running"}] * open_runs)
    for hour, record in enumerate(records):
        record["jobId"] = f"job-{hour % 2}"
        record["started"] = record.pop("ts")
        record["ended"] = None if record["status"] == "running" else record["started"] + 600
    assert "\n  id: id  # CHECK: in the samples, jobId alone names several runs." in suggest_source(records)


@pytest.mark.parametrize("state", [{"state": "COMPLETED"}, {"state": "SUCCESS"}, {}])
@pytest.mark.parametrize(
    ("good", "bad", "named"),
    [
        ({"mail": {"result": "success"}, "exit_code": 0}, {"exit_code": 1}, "exit_code"),
        ({"result": "SUCCESS", "rc": 0}, {"rc": -9}, "rc"),
        ({"exit_code": 0, "success": True}, {"success": False}, "success"),
        ({"exit_code": 0, "error_message": ""}, {"error_message": "no disk"}, "error_message"),
        ({"exit_code": 0}, {"error": {"code": 5}}, "error.code"),
        ({"ok": "Y", "timed_out": False}, {"timed_out": True}, "timed_out"),
        ({"exit_code": 0}, {"wasKilled": True}, "wasKilled"),
        ({"exit_code": 0, "signal": 0}, {"signal": 9}, "signal"),
        ({"tidy": {"rc": 0}, "work": {"rc": 0}}, {"work": {"rc": 1}}, "work.rc"),
    ],
)
def test_a_failure_in_any_field_is_no_success(tmp_path, state, good, bad, named) -> None:
    records = runs(state | good, state | good | bad)
    draft = suggest_source(records)
    assert phases(draft, records, tmp_path) == ["INCONCLUSIVE"] * 2
    assert f"show a failure only in {named}." in draft
    assert NO_FAILURE not in draft


@pytest.mark.parametrize(
    ("fields", "named"),
    [
        ({"tidy": {"rc": 0}, "work": {"rc": 0}}, "tidy.rc, work.rc"),
        ({"exit_code": 0, "success": True}, "exit_code, success"),
        ({"mail": {"result": "success"}, "exit_code": 0}, "mail.result, exit_code"),
    ],
)
def test_an_arbitrary_choice_between_results_gives_no_success(tmp_path, fields, named) -> None:
    records = runs(*[{"state": "done", **fields}] * 2)
    draft = suggest_source(records)
    assert phases(draft, records, tmp_path) == ["INCONCLUSIVE"] * 2
    assert f"each of {named} may give" in draft


@pytest.mark.parametrize(
    ("good", "bad"),
    [
        ({"exit_code": 0, "success": True}, {"exit_code": 1, "success": False, "error": "no disk"}),
        ({"tidy": {"rc": 0}, "rc": 0}, {"tidy": {"rc": 0}, "rc": 1}),
        ({"result": "ok", "rc": 0, "allow_failure": True, "on_error": "stop", "last_error": "x"}, {"result": "failed"}),
    ],
)
def test_fields_that_agree_or_are_not_the_runs_result_leave_the_success(tmp_path, good, bad) -> None:
    records = runs({"state": "done", **good}, {"state": "done", **bad})
    assert phases(suggest_source(records), records, tmp_path) == ["SUCCEEDED", "FAILED"]


@pytest.mark.parametrize("fields", [{"state": "ENDED"}, {"state": "COMPLETED", "outcome": "NORMAL"}])
def test_an_unknown_status_is_not_proposed_as_running(fields) -> None:
    draft = suggest_source(runs(fields, {"state": "COMPLETED", "outcome": "TIMEOUT"}))
    assert ": PHASE  # CHECK: choose the phase" in draft
    assert "RUNNING" not in draft
