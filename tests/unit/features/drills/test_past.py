"""The trend of drills: what got worse is marked, what cannot be read is said."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from finality.features.drills.past_reports import past_drills
from support.command import faults_of, finality


def report(
    folder: Path,
    number: int,
    certified: int | None,
    missed: int = 0,
    name: str = "planned",
    *,
    real: bool = False,
    rate: int = 500,
    report_format: int = 3,
) -> None:
    path = folder / f"{number:03}-{name}"
    path.mkdir(parents=True)
    rows = [{"certified_ms": certified, "missed": missed}, {"certified_ms": 1, "missed": 0}]
    takeovers = [{**row, "recovery_ms": row["certified_ms"], "stranded": row["missed"]} for row in rows]
    document = {
        "began": number,
        "scenario": {"name": name, "rate": rate},
        "format": report_format,
        "verdict": "met",
        "takeovers": takeovers,
    }
    document["ground"] = {"real": real}
    (path / "report.json").write_text(json.dumps(document))


def test_a_large_regression_from_earlier_drills_is_flagged(tmp_path: Path) -> None:
    for number, certified in enumerate([900, 100, 110, 90, 150, 166]):
        report(tmp_path, number, certified)
    report(tmp_path, 10, 5_000, name="other")
    report(tmp_path, 11, None)
    rows = past_drills(tmp_path)
    assert [row["worse"] for row in rows] == [[], [], [], [], [], ["recovery_ms", "certified_ms"], [], []]
    assert rows[-1]["certified_ms"] is None


def test_real_drills_are_compared_with_real_ones_only(tmp_path: Path) -> None:
    for number, (certified, real) in enumerate([(100, False), (900, True), (110, False), (950, True), (1_900, True)]):
        report(tmp_path, number, certified, real=real)
    rows = past_drills(tmp_path)
    assert [(row["real"], row["worse"]) for row in rows] == [
        *[(False, []), (True, []), (False, []), (True, [])],
        (True, ["recovery_ms", "certified_ms"]),
    ]


def test_drills_at_different_rates_are_not_compared(tmp_path):
    for number, (certified, rate) in enumerate([(100, 200), (900, 5_000)]):
        report(tmp_path, number, certified, rate=rate)
    assert [row["worse"] for row in past_drills(tmp_path)] == [[], []]


def test_the_recovery_time_of_format_2_is_neither_listed_nor_compared(tmp_path):
    report(tmp_path, 1, 100, report_format=2)
    report(tmp_path, 2, 900)
    old, new = past_drills(tmp_path)
    assert old["recovery_ms"] is None
    assert new["recovery_ms"] == 900
    assert new["worse"] == ["certified_ms"]
    assert "their recovery time is unknown" in finality("drills", "list", "--out", tmp_path, folder=tmp_path).err


@pytest.mark.parametrize(("kind", "fault_ms", "stranded"), [("forced", 17_839, 280), ("planned", None, 3)])
def test_understated_figures_of_format_1_are_not_listed(tmp_path, kind, fault_ms, stranded):
    report(tmp_path, 1, 431)
    (path,) = tmp_path.glob("*/report.json")
    takeover = {"kind": kind, "fault_ms": fault_ms, "certified_ms": 431, "missed": 3, "unread": 277}
    path.write_text(json.dumps(json.loads(path.read_text()) | {"format": 1, "takeovers": [takeover]}))
    (row,) = past_drills(tmp_path)
    assert row["recovery_ms"] is None
    assert row["stranded"] == stranded
    assert row["certified_ms"] is None


def test_an_unreadable_report_is_listed_as_unreadable(tmp_path: Path) -> None:
    (tmp_path / "x").mkdir()
    (tmp_path / "x" / "report.json").write_text("{")
    assert past_drills(tmp_path)[0]["verdict"] == "unreadable"


def test_the_list_has_the_shape_of_its_schema(tmp_path: Path) -> None:
    report(tmp_path, 1, 100)
    done = finality("drills", "list", "--out", tmp_path, "--json", folder=tmp_path)
    assert done.code == 0
    assert faults_of("drills-list", done.document) == []
    assert [row["certified_ms"] for row in done.document["drills"]] == [100]
