"""Figures of drills in which something went wrong, or of which little is left."""

from __future__ import annotations

import gzip
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from finality.verify.drill_report.compare_outcomes import Jobs
from finality.verify.drill_report.measurements import compute
from finality.verify.drill_report.read_report_folder import Folder
from support.histories.drill_folder import DrillFolder
from support.histories.drilled import EVENTS, START_MS, build_drill

Rows = list[Any]


@pytest.fixture
def drill(tmp_path: Path) -> DrillFolder:
    return build_drill(tmp_path / "report")[0]


def figures(drill: DrillFolder, **wanted: int) -> dict[str, Any]:
    folder = Folder(drill.path)
    folder.list_raw()
    return compute(folder, [{"figure": name, "wanted": value} for name, value in wanted.items()])


def change(drill: DrillFolder, name: str, edit: Callable[[Rows], object]) -> None:
    """Write the rows of a raw file again."""
    packed = (drill.path / "raw" / name).read_bytes()
    text = gzip.decompress(packed) if name.endswith(".gz") else packed
    rows = [json.loads(line) for line in text.splitlines()]
    edit(rows)
    drill.rows(name, rows)


def test_uningested_source_record_counts_as_lost(drill: DrillFolder) -> None:
    at = START_MS + 100
    change(drill, "primary/raw.a.ndjson.gz", lambda rows: rows.append([0, EVENTS, at, None, "{}", []]))
    found = figures(drill)
    assert found["lost"] == 1
    assert found["load"]["records"] == EVENTS + 1
    assert found["verdict"] == "missed"
    assert [row["unread"] for row in found["takeovers"]] == [2, 0], "it was there when the other site took over"


def test_jobs_with_unexpected_states_are_listed(drill: DrillFolder) -> None:
    def edit(rows: Rows) -> None:
        rows[3][1:] = ["FAILED", "VIOLATED"]
        rows[4][1:] = ["", ""]
        rows[5][0] = "t/s/i/run/new"

    change(drill, "jobs.ndjson.gz", edit)
    found = figures(drill)
    right = "SUCCEEDED SATISFIED"
    assert found["wrong"] == 4
    assert [tuple(row.values()) for row in found["wrong_jobs"]] == [
        ("t/s/i/run/3", "FAILED VIOLATED", right),
        ("t/s/i/run/4", "open", right),
        ("t/s/i/run/5", "", right),
        ("t/s/i/run/new", right, ""),
    ]


def test_a_log_that_does_not_follow_from_its_input_is_not_equal(drill: DrillFolder) -> None:
    def edit(rows: Rows) -> None:
        rows[5][4] = rows[5][4].replace("SUCCEEDED", "FAILED")

    change(drill, "primary/input.g2.ndjson.gz", edit)
    found = figures(drill)
    assert (found["equal"], found["wrong"], found["verdict"]) == (False, 0, "missed")


def test_diverged_site_is_not_equal_unless_it_is_an_archive(drill: DrillFolder) -> None:
    """Without its second generation, the newest log at `primary` is the fork that it was left with."""
    for name in ("input.g2", "log.g2"):
        (drill.path / f"raw/primary/{name}.ndjson.gz").unlink()
    for site in ("primary", "dr"):
        change(drill, f"{site}/control.ndjson.gz", lambda rows: rows.pop())
    found = figures(drill)
    assert (found["leads"], found["equal"]) == ({"site": "dr", "generation": 1}, True)
    assert found["partitions"][0]["shared"] == 15, "outcomes of the events 0 to 11, and three digests"
    assert found["lost"] == 1, "the last event came later"
    change(drill, "dr/control.ndjson.gz", lambda rows: rows[1][5].pop())
    found = figures(drill)
    assert (found["takeovers"][0]["kind"], found["equal"]) == ("planned", False)


def test_missing_site_leaves_dependent_metrics_unknown(drill: DrillFolder) -> None:
    for path in (drill.path / "raw/dr").iterdir():
        path.unlink()
    found = figures(drill, missed=10, fault_ms=10)
    there, back = found["takeovers"]
    assert [there[name] for name in ("fault_ms", "led_ms", "missed", "missed_ms", "unread")] == [
        2,
        None,
        None,
        None,
        1,
    ]
    assert [back[name] for name in ("led_ms", "missed", "unread")] == [770, None, None]
    assert [there[name] for name in ("recovery_ms", "stranded", "stranded_ms")] == [None] * 3
    assert found["lost"] is None
    assert found["equal"] is None
    assert found["doubled"] == 0
    assert found["wrong"] == 0
    assert found["partitions"][0]["shared"] is None
    assert list(found["seconds"]) == ["primary"]
    assert there["partitions"] == []
    goals = {row["figure"]: (row["found"], row["met"]) for row in found["goals"]}
    assert (goals["missed"], goals["lost"]) == ((None, False),) * 2
    assert goals["fault_ms"] == (2, True)  # of the only takeover that had a fault before it


def test_aborted_drill_is_evaluated_from_its_journal_alone(tmp_path: Path) -> None:
    drill = DrillFolder(tmp_path)
    around = {"do": "around", "site": "dr", "seen": 1}
    drill.journal(
        [
            {"at": START_MS, "do": "begin"},
            {"at": START_MS, **around, "when": "before"},
            {"at": START_MS + 5, "do": "left", "site": "dr", "names": ["drill.input"]},
            {"at": START_MS + 9, "do": "end", "trouble": "no broker answers"},
        ]
    )
    found = figures(drill, led_ms=5)
    assert found["verdict"] == "broken"
    assert found["trouble"] == "no broker answers"
    assert found["leads"] == {"site": "", "generation": 0}
    assert found["takeovers"] == []
    assert found["partitions"] == []
    assert [found[name] for name in ("lost", "doubled", "wrong", "equal")] == [None] * 4
    assert (found["untouched"], found["clean"]) == (False, False)
    assert [row["met"] for row in found["goals"]] == [False, True, *[False] * 6]  # There was no unexpected takeover.


def test_two_outcomes_count_as_duplicate_but_an_amendment_does_not() -> None:
    jobs = Jobs()
    for kind, job in (("delta", "a"), ("outcome", "a"), ("outcome", "b"), ("amendment", "b"), ("outcome", "a")):
        jobs.take(json.dumps({"job": job, "kind": kind, "outcome": "SATISFIED", "phase": "SUCCEEDED"}).encode())
    assert jobs.doubled == {"a"}
