"""The same accounts in every form in which `sacct` prints them, and people save them, give the same answers."""

from __future__ import annotations

from pathlib import Path

import pytest

from finality.sources.base import SourceSettings
from finality.sources.slurm.accounting import Slurm
from support.records.reduce_events import State, reduce_events
from support.records.sourced import MappingResult, events_of, map_records

IN_UTC = Slurm(SourceSettings(zone="UTC"))
NAMES = ("JobID", "JobName", "State", "ExitCode", "Submit", "Start", "End")
ROWS = (
    ("61", "train", "COMPLETED", "0:0", "2026-06-01T09:59:00", "2026-06-01T10:00:00", "2026-06-01T10:05:00"),
    ("61.batch", "batch", "COMPLETED", "0:0", "2026-06-01T10:00:00", "2026-06-01T10:00:00", "2026-06-01T10:05:00"),
    ("62", "eval", "OUT_OF_MEMORY", "0:125", "2026-06-01T09:59:00", "2026-06-01T10:00:00", "2026-06-01T10:01:00"),
    ("63", "tidy", "CANCELLED by 1004", "0:0", "2026-06-01T09:59:00", "2026-06-01T10:00:00", "2026-06-01T10:02:00"),
    ("64", "wait", "PENDING", "0:0", "2026-06-01T10:10:00", "Unknown", "Unknown"),
)
ENDS = {"61": "SUCCEEDED", "61.batch": "SUCCEEDED", "62": "FAILED", "63": "CANCELLED", "64": "PENDING"}


def table(separator: str, end: str = "", line_end: str = "\n") -> str:
    return "".join(separator.join(row) + end + line_end for row in (NAMES, *ROWS))


def states(tmp_path: Path, text: str | bytes, source: Slurm = IN_UTC) -> dict[str, State]:
    """State of each job by its id; every row must have been taken."""
    path = tmp_path / "jobs.txt"
    path.write_bytes(text if isinstance(text, bytes) else text.encode())
    given = map_records(source, path)
    assert [one.code for one in given if one.code] == []
    return {job.rpartition("/")[2]: state for job, state in reduce_events(events_of(given)).items()}


def phases(found: dict[str, State]) -> dict[str, str]:
    return {job: state.phase for job, state in found.items()}


@pytest.mark.parametrize("end", ["", "|"], ids=["parsable2", "parsable"])
@pytest.mark.parametrize("separator", ["|", ",", "\t", ";", "^", "||", ", ", "@@", "\x1f"])
def test_any_delimiter_with_and_without_one_at_the_end(tmp_path: Path, separator: str, end: str) -> None:
    found = states(tmp_path, table(separator, separator if end else ""))
    assert found == states(tmp_path, table("|"))
    assert phases(found) == ENDS


def test_a_table_whose_last_column_is_the_state_ends_its_rows_with_a_bar(tmp_path: Path) -> None:
    found = states(
        tmp_path, "JobID|Elapsed|State|\n7|00:10:00|COMPLETED|\n8|00:00:20|CANCELLED by 7|\n9|1|NODE_FAIL|\n"
    )
    assert phases(found) == {"7": "SUCCEEDED", "8": "CANCELLED", "9": "FAILED"}


def test_header_padding_and_blank_lines_are_ignored(tmp_path: Path) -> None:
    titles = "|".join(NAMES)
    text = table("|").replace(titles, titles.replace("|", " |")).replace("\n62|", "\n   \n62|")
    assert states(tmp_path, text) == states(tmp_path, table("|"))


def test_column_headers_ignore_case_and_width_suffixes(tmp_path: Path) -> None:
    text = table("|").replace("JobID|JobName", "jobid%20|JOBNAME%-30")
    assert states(tmp_path, text) == states(tmp_path, table("|"))


def test_second_table_in_a_file_uses_its_own_header(tmp_path: Path) -> None:
    found = states(tmp_path, "JobID|State\n1|FAILED\nState,JobID\nCOMPLETED,2\n")
    assert phases(found) == {"1": "FAILED", "2": "SUCCEEDED"}


def test_a_table_saved_by_pandas_or_a_spreadsheet(tmp_path: Path) -> None:
    indexed = ",JobID,State,NNodes\n0,1,FAILED,1.0\n1,2,COMPLETED,2.0\n"
    assert phases(states(tmp_path, indexed)) == {"1": "FAILED", "2": "SUCCEEDED"}
    quoted = '"JobID","JobName","State"\n"1","a, b","FAILED"\n2,"say ""hi""",COMPLETED\n'
    assert phases(states(tmp_path, quoted)) == {"1": "FAILED", "2": "SUCCEEDED"}


def test_fixed_width_columns_with_truncated_states_are_parsed(tmp_path: Path) -> None:
    text = (
        "JobID           JobName  Partition      State ExitCode \n"
        "------------ ---------- ---------- ---------- -------- \n"
        "7301         hello_wor+       long  COMPLETED      0:0 \n"
        "7302         hello wor+            OUT_OF_ME+    0:125 \n"
        "7303         hello_wor+       long CANCELLED+      0:0 \n"
    )
    found = states(tmp_path, text)
    assert {job: (state.phase, state.reason) for job, state in found.items()} == {
        "7301": ("SUCCEEDED", ""),
        "7302": ("FAILED", "OOM"),
        "7303": ("CANCELLED", "USER"),
    }


def test_truncated_job_id_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "jobs").write_text("JobID             State\n------------ ----------\n12345678_12+  COMPLETED\n")
    assert [one.code for one in map_records(IN_UTC, tmp_path / "jobs")] == ["NO_ID"]


def test_a_text_with_line_breaks_is_one_cell(tmp_path: Path) -> None:
    text = (
        "JobID|State|SubmitLine|Timelimit|ExitCode\n"
        "1|COMPLETED|sbatch run.sh|20:00:00|0:0\n"
        "2|OUT_OF_MEMORY|srun bash -c echo a &&\n\necho b |\n  tee log|20:00:00|0:125\n"
        "3|COMPLETED|sbatch run.sh|20:00:00|0:0\n"
    )
    assert phases(states(tmp_path, text)) == {"1": "SUCCEEDED", "2": "FAILED", "3": "SUCCEEDED"}


@pytest.mark.parametrize("name", ["a|b", "|", "a|FAILED|b", "|||"])
@pytest.mark.parametrize("columns", [("JobName",), ("JobName", "WorkDir"), ("Comment", "JobName")])
def test_a_text_with_the_separator_in_it_moves_no_other_cell(tmp_path: Path, name: str, columns: tuple[str]) -> None:
    titles = "|".join(("JobID", columns[0], "State", *columns[1:], "ExitCode"))
    cells = "|".join(("5", name, "COMPLETED", *("x" for _ in columns[1:]), "0:0"))
    (state,) = states(tmp_path, f"{titles}\n{cells}\n").values()
    assert state.word == "COMPLETED"
    assert state.metrics["exit_code"] == "0"


def test_ambiguous_row_is_rejected_without_affecting_other_rows(tmp_path: Path) -> None:
    (tmp_path / "jobs").write_text("JobID|JobName|State|WorkDir\n1|a|b|?|c\n2|a|FAILED|/\n3|a|FAILED\n")
    assert [one.code for one in map_records(IN_UTC, tmp_path / "jobs")] == ["BAD_COLUMNS", "", "BAD_COLUMNS"]


def test_custom_format_squeue_rows_are_parsed(tmp_path: Path) -> None:
    found = states(
        tmp_path, "JOBID|NAME|ST|SUBMIT_TIME\n1|a|R|2026-06-01T10:00:00\n2|b|PD|2026-06-01T10:00:00\n3|c|F|N/A\n"
    )
    assert phases(found) == {"1": "RUNNING", "2": "PENDING", "3": "FAILED"}


@pytest.mark.parametrize(
    ("state", "phase"),
    [
        ("COMPLETED,COMPLETING", "RUNNING"),
        ("PREEMPTED,REQUEUED", "RETRYING"),
        ("FAILED,LAUNCH_FAILED", "FAILED"),
        ("EXPEDITING", "RETRYING"),
        ("SPECIAL_EX+", "PAUSED"),
        ("OOM", "FAILED"),
        ("CA", "CANCELLED"),
    ],
)
def test_flagged_truncated_and_abbreviated_states_map_to_phases(tmp_path: Path, state: str, phase: str) -> None:
    assert phases(states(tmp_path, f"JobID|State\n1|{state}\n")) == {"1": phase}


TIME_WORDS = {
    "without a zone": ("", "2026-06-01T10:00:00"),
    "SLURM_TIME_FORMAT": ("UTC", "01/06/2026 10:00:00"),
    "clock change": ("Europe/Berlin", "2026-10-25T02:30:00"),
}


@pytest.mark.parametrize(("word", "given"), TIME_WORDS.items(), ids=TIME_WORDS)
def test_times_that_are_unknown_are_reported_once_a_row(tmp_path: Path, word: str, given: tuple[str, str]) -> None:
    zone, time = given
    (tmp_path / "jobs").write_text(f"JobID|State|Submit|Start|End\n1|FAILED|{time}|{time}|{time}\n")
    (one,) = map_records(Slurm(SourceSettings(zone=zone)), tmp_path / "jobs")
    assert one.events[0].phase == "FAILED"
    assert one.events[0].end == ""
    assert len(one.unknown) == 1
    assert word in one.unknown[0]


@pytest.mark.parametrize("time", ["", "Unknown", "None", "N/A"])
def test_times_that_slurm_does_not_know_are_not_reported(tmp_path: Path, time: str) -> None:
    (tmp_path / "jobs").write_text(f"JobID|State|End\n1|RUNNING|{time}\n")
    assert map_records(IN_UTC, tmp_path / "jobs") == [MappingResult(map_records(IN_UTC, tmp_path / "jobs")[0].events)]
