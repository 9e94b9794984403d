"""What dbt has only compiled is no run. The samples are the real output of dbt for a project with a broken model."""

from __future__ import annotations

import gzip
import json
from pathlib import Path
from typing import Any

import pytest

from finality.cli.sources import check_files
from finality.core.event import Event
from finality.features.contracts.dry_run import Rehearsal
from finality.sources.base import SourceSettings
from finality.sources.dbt.idle_commands import idle_command
from finality.sources.dbt.log_lines import Dbt
from finality.sources.reading import split_records
from support.contract_documents import contract
from support.records.folded import folded
from support.records.mapped_files import DATA

SOURCE = Dbt(SourceSettings())
COMMANDS = json.loads(gzip.decompress((DATA / "dbt" / "commands.json.gz").read_bytes()))
IDLE = ("docs generate", "compile", "show", "ls", "parse")


def streamed(lines: list[dict[str, Any]]) -> list[Event]:
    """Map each line alone, as ingest does."""
    return [event for line in lines for event in SOURCE.map(json.dumps(line).encode(), ()).events]


def at_level_info(command: str) -> list[dict[str, Any]]:
    return [line for line in COMMANDS[command]["log"] if line["info"]["level"] != "debug"]


def checked(folder: Path, records: list[dict[str, Any]]) -> dict[str, Any]:
    (folder / "dbt.json").write_text("\n".join(map(json.dumps, records)))
    return check_files([folder / "dbt.json"])


def endings(found: dict[str, Any]) -> set[tuple[str, str]]:
    return {(job["series"], job["phase"]) for job in found["jobs"]}


def outcomes(series: str, events: list[Event]) -> list[str]:
    rehearsal = Rehearsal([contract({"selector": {"series": series}})])
    for event in events:
        rehearsal.fold(event)
    rehearsal.finish()
    assert rehearsal.rejected == 0
    return [row["outcome"] for row in rehearsal.results()]


@pytest.mark.parametrize("command", IDLE)
def test_an_idle_command_has_no_nodes_and_a_series_of_its_own(tmp_path: Path, command: str) -> None:
    log = COMMANDS[command]["log"]
    assert endings(checked(tmp_path, log)) == {(f"dbt {command}", "SUCCEEDED")}
    assert [job.phase for job in folded(streamed(log)).values()] == ["SUCCEEDED"]
    assert {event.series for event in streamed(log)} == {"", f"dbt {command}"}
    assert {event.series for event in streamed(at_level_info(command))} == {""}


@pytest.mark.parametrize("series", ["dbt", "model.shop.refunds", "test.shop.always_fails"])
def test_only_the_build_counts_among_the_commands_of_one_job(series: str) -> None:
    idle = [line for command in IDLE for line in COMMANDS[command]["log"]]
    artifacts = [COMMANDS[command]["results"] for command in IDLE[:3]]
    for build in (COMMANDS["build"]["log"], at_level_info("build")):
        assert outcomes(series, streamed([*build, *idle, *artifacts])) == ["VIOLATED"]


def test_a_build_keeps_every_node_that_it_ran_in_its_log_and_in_its_artifact(tmp_path: Path) -> None:
    found = checked(tmp_path, COMMANDS["build"]["log"])
    assert found["by_phase"] == {"FAILED": 3, "SKIPPED": 1, "SUCCEEDED": 7}
    assert endings(found) == endings(checked(tmp_path, [COMMANDS["build"]["results"]]))
    assert found["unknown_words"] == {}


@pytest.mark.parametrize("command", ["docs generate", "compile", "show"])
def test_idle_command_artifact_gives_no_run_and_reports_why(tmp_path: Path, command: str) -> None:
    found = checked(tmp_path, [COMMANDS[command]["results"]])
    assert found["jobs"] == []
    assert list(found["unknown_words"]) == [f"nodes of dbt {command} were not run, and do not count"]


def test_an_artifact_too_large_to_repeat_its_arguments_still_names_its_command(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(split_records, "_REPEATED", 0)
    assert checked(tmp_path, [COMMANDS["docs generate"]["results"]])["jobs"] == []
    assert checked(tmp_path, [COMMANDS["build --empty"]["results"]])["by_phase"] == {"FAILED": 2}
    assert checked(tmp_path, [COMMANDS["build"]["results"]])["by_phase"]["SUCCEEDED"] == 7


def test_a_dry_run_without_rows_keeps_only_its_failures(tmp_path: Path) -> None:
    empty = COMMANDS["build --empty"]
    for records in (empty["log"], [empty["results"]]):
        assert endings(checked(tmp_path, records)) == {("dbt", "FAILED"), ("model.shop.refunds", "FAILED")}


def test_a_command_that_selects_nothing_is_skipped(tmp_path: Path) -> None:
    for log in (COMMANDS["run --select nothing"]["log"], at_level_info("run --select nothing")):
        assert endings(checked(tmp_path, log)) == {("dbt", "SKIPPED")}


def test_an_operation_is_work(tmp_path: Path) -> None:
    operation = COMMANDS["run-operation"]
    found = checked(tmp_path, [*operation["log"], operation["results"]])
    assert endings(found) == {("dbt", "SUCCEEDED"), ("macro.shop.hello", "SUCCEEDED")}


def test_an_idle_command_that_fails_counts_for_the_other_commands() -> None:
    *lines, last = [line for line in COMMANDS["parse"]["log"] if line["info"]["name"].startswith(("Main", "Command"))]
    assert outcomes("dbt", streamed([*lines, last | {"data": last["data"] | {"success": False}}])) == ["VIOLATED"]


def test_a_build_that_hangs_at_level_info_is_already_in_its_series() -> None:
    lines = at_level_info("build")
    first = next(at for at, line in enumerate(lines) if line["info"]["name"] == "LogStartLine")
    assert outcomes("dbt", streamed(lines[: first + 1])) == ["OPEN"]


def test_a_file_of_dbt_2_whose_result_lines_look_like_work_follows_each_invocations_arguments(tmp_path: Path) -> None:
    def line(invocation: str, name: str, **data: Any) -> dict[str, Any]:
        return {"info": {"name": name, "invocation_id": invocation, "ts": "2026-05-04T02:00:00Z"}, "data": data}

    lines = [line(name, "MainReportArgs", args={"invocation_command": f"dbt {name}"}) for name in ("compile", "run")]
    for name in ("compile", "run"):
        node = {"unique_id": f"model.{name}", "node_status": "success"}
        lines += [line(name, "LogModelResult", node_info=node), line(name, "CommandCompleted", success=True)]
    assert {series for series, _ in endings(checked(tmp_path, lines))} == {"dbt", "dbt compile", "model.run"}


@pytest.mark.parametrize(
    ("written", "command"),
    [
        ("dbt --log-level debug build", ""),
        ("dbt --log-level-file debug --log-format debug --project-dir docs run", ""),
        ("dbt --log-level=debug compile", "compile"),
        ("dbt --debug --target test compile --select test", "compile"),
        ("dbt build --select docs", ""),
        ("dbt debug", "debug"),
        ("dbt list", "ls"),
        ("dbt run --empty", "--empty"),
        ("dbt tasks clean docs", ""),
    ],
)
def test_the_command_is_found_among_the_options(written: str, command: str) -> None:
    assert idle_command({"data": {"args": {"invocation_command": written}}}) == command


def test_an_artifact_without_runs_gives_a_reason_that_is_no_unknown_value(tmp_path: Path) -> None:
    found = checked(tmp_path, [COMMANDS["build"]["results"] | {"results": []}, COMMANDS["compile"]["results"]])
    assert "artifacts without nodes do not count" in found["unknown_words"]
    assert found["jobs"] == []
    assert found["records"]["unknown"] == 0
