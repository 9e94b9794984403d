"""Runs that share an ID are separate jobs, and runs with their own titles share a series."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest

from finality.features.collectors.systems.base import Window, iso_time
from finality.features.collectors.systems.slurm import Slurm
from finality.options import CollectorOptions
from finality.sources.registry import source_by_name
from support.records.folded import folded
from support.records.mapped_files import map_file

T = 1_800_000_000
DAY = 86_400
SACCT = """
import sys
given = dict(word[2:].partition("=")[::2] for word in sys.argv[1:])
rows = {rows}
for row in rows if "jobs" in given else rows[-1:]:
    print("".join(str(row.get(name, "")) + given["delimiter"] for name in given["format"].split(",")))
"""


def cron_rows(*states: str) -> list[dict[str, object]]:
    """A daily job that runs for ten minutes, and is submitted again as it ends."""
    same = {"JobID": 88, "JobIDRaw": 88, "Cluster": "birch", "JobName": "copy"}
    return [
        same | {"State": state, "Submit": at - DAY + 611, "Eligible": at, "Start": at + 9, "End": at + 610}
        for at, state in zip(range(T, T + 9 * DAY, DAY), states, strict=False)
    ]


def phases(folder: Path, rows: list[dict[str, object]], without: str = "") -> list[str]:
    names = [name for name in rows[0] if name != without]
    path = folder / "sacct.txt"
    path.write_text("\n".join("|".join(map(str, row)) for row in [names, *([row[n] for n in names] for row in rows)]))
    return [job.phase for job in folded(map_file(source_by_name("slurm"), path).events).values()]


@pytest.mark.parametrize("without", ["", "Eligible"])
def test_each_run_of_a_scrontab_job_is_a_job(tmp_path: Path, without: str) -> None:
    rows = cron_rows("FAILED", "COMPLETED", "TIMEOUT", "COMPLETED")
    assert phases(tmp_path, rows, without) == ["FAILED", "SUCCEEDED", "FAILED", "SUCCEEDED"]


@pytest.mark.parametrize("without", ["", "Eligible"])
@pytest.mark.parametrize("state", ["FAILED", "NODE_FAIL", "REQUEUED"])
def test_a_requeued_job_stays_one_job(tmp_path: Path, state: str, without: str) -> None:
    first, second = cron_rows(state, "COMPLETED")
    second |= {"Eligible": T + 732, "Start": T + 735, "End": T + 900}
    assert phases(tmp_path, [first, second], without) == ["SUCCEEDED"]


def test_a_retry_that_is_eligible_on_a_whole_minute_by_chance_stays_one_job(tmp_path: Path) -> None:
    first, second = cron_rows("FAILED", "COMPLETED")
    second |= {"Submit": T + 659, "Eligible": T + 780, "Start": T + 785, "End": T + 900}
    assert phases(tmp_path, [first | {"End": T + 658}, second]) == ["SUCCEEDED"]


def message_of(row: dict[str, object], **more: str) -> bytes:
    times = {f"@{name.lower()}": iso_time(row[name])[:-1] for name in ("Submit", "Eligible", "Start", "End")}
    return json.dumps({"jobid": 88, "cluster": "birch", "state": row["State"], **times, **more}).encode()


def test_a_file_of_completion_messages_has_the_same_runs_as_the_rows(tmp_path: Path) -> None:
    rows = cron_rows("FAILED", "COMPLETED", "TIMEOUT")
    (tmp_path / "messages").write_bytes(b"\n".join(map(message_of, rows)))
    found = folded(map_file(source_by_name("slurm"), tmp_path / "messages").events)
    assert [key.rpartition("/")[2] for key in found] == ["88", f"88@{T + 611}", f"88@{T + DAY + 611}"]
    assert [job.phase for job in found.values()] == phases(tmp_path, rows)


@pytest.mark.parametrize(
    ("comment", "expected"),
    [("This job was submitted through scrontab", ["FAILED", "SUCCEEDED"]), ("Copies the files", ["SUCCEEDED"])],
)
def test_a_single_completion_message_is_a_run_if_scrontab_wrote_its_script(comment: str, expected: list[str]) -> None:
    messages = [message_of(row, script=f"#!/bin/sh\n# {comment}\ncopy\n") for row in cron_rows("FAILED", "COMPLETED")]
    events = [event for message in messages for event in source_by_name("slurm").map(message, ()).events]
    assert [job.phase for job in folded(events).values()] == expected


def test_the_collector_finds_the_run_before_its_window() -> None:
    script = SACCT.format(rows=cron_rows("COMPLETED", "FAILED"))
    (run,) = Slurm(CollectorOptions("slurm", command=(sys.executable, "-c", script))).runs(
        Window(T + DAY, T + DAY + 900)
    )
    (event,) = [event for record in run.records() for event in source_by_name("slurm").map(*record).events]
    assert event.job == f"default/slurm/birch/job/88@{T + 611}"
    assert event.phase == "FAILED"


@pytest.mark.parametrize(
    ("name", "title", "event", "workflow"),
    [
        ("Deploy 41", "Deploy 41", "workflow_dispatch", "ci.yml"),
        ("Deploy by @kim", "Deploy by @kim", "workflow_dispatch", "ci.yml"),
        ("Test main", "Test main", "push", "ci.yml"),
        ("Nightly", "Nightly", "schedule", "Nightly"),
        ("CI", "Fix the parser", "push", "CI"),
    ],
)
def test_a_title_of_one_github_run_is_no_series(name: str, title: str, event: str, workflow: str) -> None:
    run = {"id": 7, "run_number": 41, "workflow_id": 1, "status": "queued", "path": "ci.yml", "actor": {"login": "kim"}}
    run |= {"name": name, "display_title": title, "event": event, "repository": {"full_name": "a/b"}}
    (found,) = source_by_name("github").map(json.dumps(run).encode(), ()).events
    assert found.series == f"a/b/{workflow}"
    assert found.name == name


def test_the_entries_of_a_large_github_page_stay_runs(tmp_path: Path) -> None:
    runs = [{"id": number, "status": "queued", "head_commit": {"message": "x" * 60_000}} for number in range(1, 86)]
    (tmp_path / "runs.json").write_text(json.dumps({"workflow_runs": runs}))
    assert len(map_file(source_by_name("github"), tmp_path / "runs.json").events) == 85
