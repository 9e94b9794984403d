"""A right report is accepted; whatever is changed in one is named, with both values."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from copy import deepcopy
from pathlib import Path
from typing import Any

import jsonschema_rs
import pytest

from finality.lab.simulation.signers import signers_of
from finality.verify.drill_report import check_report
from support.command import faults_of, finality
from support.histories.drill_folder import SIGNER, DrillFolder
from support.histories.drilled import build_drill
from support.tree import ROOT

OTHER = signers_of(["mallory"])["mallory"]
# What no raw record tells: only the signature covers it.
STATED = [(name,) for name in ("format", "id", "scenario", "version", "key", "ground", "files")]
WANTED = [("goals", "figure"), ("goals", "wanted")]


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> tuple[DrillFolder, dict[str, Any]]:
    folder, figures = build_drill(tmp_path_factory.mktemp("drill") / "report")
    return folder, folder.sign(figures)


@pytest.fixture
def mine(whole: tuple[DrillFolder, dict[str, Any]], tmp_path: Path) -> DrillFolder:
    """A signed report to be changed."""
    return DrillFolder(Path(shutil.copytree(whole[0].path, tmp_path / "report")))


def named(folder: DrillFolder, key: str = SIGNER.key) -> list[str]:
    document = check_report(folder.path, key)
    assert faults_of("drills-verify", document) == []
    assert document["ok"] == (document["differences"] == [])
    return [row["what"] for row in document["differences"]]


def test_valid_report_is_accepted(whole: tuple[DrillFolder, dict[str, Any]]) -> None:
    folder, report = whole
    schema = json.loads((ROOT / "schemas" / "drill-report.json").read_text("utf-8"))
    assert [str(fault) for fault in jsonschema_rs.validator_for(schema).iter_errors(report)] == []
    document = check_report(folder.path, SIGNER.key)
    expected = {"ok": True, "report": report["id"], "format": 3, "verdict": "met", "key": SIGNER.key, "differences": []}
    assert document == expected


def in_format_2(report):
    """Return the report that release 1.3 wrote for the same drill."""
    report = deepcopy(report) | {"format": 2}
    del report["pause_ms"], report["unexpected_takeovers"]
    report["goals"] = [row for row in report["goals"] if row["figure"] != "unexpected_takeovers"]
    for row, recovery_ms in zip(report["takeovers"], (920, 780), strict=True):
        del row["started_by"], row["pause_ms"], row["published_ms"], row["partitions"][0]["published_ms"]
        row["recovery_ms"] = recovery_ms
    return report


def test_report_of_format_2_is_checked_by_its_own_rules_and_gets_a_warning(whole, mine):
    report = mine.sign(in_format_2(whole[1]))
    done = finality("drills", "verify", mine.path, "--key", SIGNER.key, folder=mine.path)
    assert done.code == 0, done
    assert "before outcomes were published" in done.err
    mine.sign(report | {"format": 3, "pause_ms": None, "unexpected_takeovers": 0})
    assert "takeovers[0].recovery_ms" in named(mine)


def test_report_of_format_1_is_checked_by_its_own_rules_and_gets_a_warning(whole, mine):
    report = in_format_2(whole[1]) | {"format": 1}
    for row, times in zip(report["takeovers"], ((10, 900, 910), (None, 710, 720)), strict=True):
        row["command_at"] = row.pop("epoch_at")
        del row["recovery_ms"], row["stranded"], row["stranded_ms"]
        row["fault_ms"], row["led_ms"], row["certified_ms"] = times
        row["partitions"][0] |= {name: row[name] for name in ("led_ms", "certified_ms")}
    report["goals"][0]["found"] = 910
    mine.sign(report)
    done = finality("drills", "verify", mine.path, "--key", SIGNER.key, folder=mine.path)
    assert done.code == 0, done
    assert "omit the command's start-up and checks" in done.err
    mine.sign(report | {"format": 2})
    assert "takeovers[0].certified_ms" in named(mine)


def leaves(value: Any, path: tuple[Any, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """Paths of all single values."""
    rows = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for name, inner in rows:
        yield from leaves(inner, (*path, name))
    if not isinstance(value, dict | list):
        yield path


def text_of(path: tuple[Any, ...]) -> str:
    return "".join([f"[{part}]" if isinstance(part, int) else f".{part}" for part in path]).removeprefix(".")


def other(value: Any) -> Any:
    """Something else of the same type."""
    if isinstance(value, bool):
        return not value
    return value + "x" if isinstance(value, str) else (value or 0) + 1


def test_each_changed_metric_is_reported_with_both_values(
    whole: tuple[DrillFolder, dict[str, Any]], mine: DrillFolder
) -> None:
    """One of each kind is changed by somebody who has the private key, so only the raw records can tell."""
    report = whole[1]
    kinds: dict[tuple[str, ...], tuple[Any, ...]] = {}
    for path in leaves(report):
        kind = tuple([part for part in path if isinstance(part, str)])
        if kind[:1] not in STATED and kind not in WANTED:
            kinds.setdefault(kind, path)
    assert len(kinds) > 40
    for path in kinds.values():
        changed = deepcopy(report)
        place = changed
        for part in path[:-1]:
            place = place[part]
        found = place[path[-1]]
        place[path[-1]] = other(found)
        mine.sign(changed)
        differences = check_report(mine.path, SIGNER.key)["differences"]
        assert differences == [{"what": text_of(path), "said": other(found), "found": found}]


def test_missing_and_extra_rows_are_reported(whole: tuple[DrillFolder, dict[str, Any]], mine: DrillFolder) -> None:
    report = deepcopy(whole[1])
    last = report["takeovers"].pop()
    mine.sign(report)
    assert check_report(mine.path, SIGNER.key)["differences"] == [{"what": "takeovers[1]", "said": None, "found": last}]
    report = deepcopy(whole[1])
    report["seconds"]["mars"] = {"events": [], "certified": []}
    mine.sign(report)
    assert named(mine) == ["seconds.mars"]


def test_mandatory_goal_cannot_be_lowered_or_omitted(
    whole: tuple[DrillFolder, dict[str, Any]], mine: DrillFolder
) -> None:
    report = deepcopy(whole[1])
    assert report["goals"][2]["figure"] == "unexpected_takeovers"
    report["goals"][2]["wanted"] = 7
    mine.sign(report)
    assert named(mine) == ["goals[2].wanted"]
    report["goals"][2:3] = []
    mine.sign(report)
    assert "goals[8]" in named(mine)


def test_report_metadata_must_match_its_journal(whole: tuple[DrillFolder, dict[str, Any]], mine: DrillFolder) -> None:
    """Of the real namespace fewer goals are asked for, and records may begin later."""
    for name, value in (("real", True), ("since", {"dr": [40]})):
        report = deepcopy(whole[1])
        report["ground"][name] = value
        mine.sign(report)
        assert named(mine)[0].startswith(f"ground.{name}")


def test_changed_byte_in_any_raw_file_is_reported_with_the_file_name(mine: DrillFolder) -> None:
    names = sorted(path.relative_to(mine.path).as_posix() for path in mine.path.glob("raw/**/*.*") if path.is_file())
    assert len(names) == 14
    for name in names:
        path = mine.path / name
        sound = path.read_bytes()
        path.write_bytes(sound[:-9] + bytes([sound[-9] ^ 1]) + sound[-8:])
        assert named(mine) == [name]
        path.write_bytes(sound)
    assert named(mine) == []


def test_missing_and_extra_files_are_reported(mine: DrillFolder) -> None:
    gone = mine.path / "raw/dr/log.ndjson.gz"
    extra = mine.path / "raw/dr/log.g7.ndjson.gz"
    gone.rename(extra)
    first, second = check_report(mine.path, SIGNER.key)["differences"]
    assert first["what"] == "raw/dr/log.g7.ndjson.gz"
    assert first["said"] is None
    assert second["what"] == "raw/dr/log.ndjson.gz"
    assert second["found"] is None
    assert second["said"] == first["found"]


def test_wrong_key_and_mismatched_signature_are_reported(mine: DrillFolder) -> None:
    assert named(mine, OTHER.key) == ["signature"]
    report = mine.path / "report.json"
    signature = mine.path / "report.json.sig"
    sound = report.read_bytes()
    report.write_bytes(sound.replace(b'"lost":0', b'"lost":3'))
    assert named(mine) == ["signature", "lost"]
    report.write_bytes(sound.replace(b'"version":"1"', b'"version":"2"'))
    assert named(mine) == ["signature"]
    report.write_bytes(sound)
    signature.write_text(OTHER.sign(b"finality/drill/1" + sound).hex())
    assert named(mine) == ["signature"]
    assert named(mine, OTHER.key) == ["key"], "it names somebody else than who signed"
    signature.unlink()
    assert named(mine) == ["signature"]


def test_duplicate_json_key_is_detected(mine: DrillFolder) -> None:
    """Readers differ in which of them they believe."""
    report = mine.path / "report.json"
    packed = report.read_bytes().replace(b'"lost":0', b'"lost":9,"lost":0')
    report.write_bytes(packed)
    (mine.path / "report.json.sig").write_text(SIGNER.sign(b"finality/drill/1" + packed).hex())
    assert named(mine) == ["report.json"]
