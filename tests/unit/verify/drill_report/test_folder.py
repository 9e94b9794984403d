"""A folder that a stranger made: what is no report has one clear line, and nothing outside of it is opened."""

from __future__ import annotations

import gzip
import json
import os
import shutil
from pathlib import Path
from typing import Any

import pytest

from finality.core.errors import Failed, FinalityError, UsageError
from finality.verify.drill_report import check_report, read_report_folder, read_site_logs
from support.histories.drill_folder import SIGNER, DrillFolder
from support.histories.drilled import START_MS, build_drill

LOG = "raw/dr/log.ndjson.gz"


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> DrillFolder:
    made, figures = build_drill(tmp_path_factory.mktemp("drill") / "report")
    made.sign(figures)
    return made


@pytest.fixture
def mine(whole: DrillFolder, tmp_path: Path) -> DrillFolder:
    return DrillFolder(Path(shutil.copytree(whole.path, tmp_path / "report")))


def _report(drill: DrillFolder) -> dict[str, Any]:
    document: dict[str, Any] = json.loads((drill.path / "report.json").read_bytes())
    return document


def refused(path: Path, error: type[FinalityError], says: str, key: str = SIGNER.key) -> None:
    with pytest.raises(error) as refusal:
        check_report(path, key)
    assert says in str(refusal.value)
    assert "\n" not in str(refusal.value)


def test_invalid_report_folder_is_rejected(mine: DrillFolder, tmp_path: Path) -> None:
    refused(tmp_path / "nowhere", UsageError, "is not a folder")
    refused(tmp_path, UsageError, "has no report.json")
    refused(mine.path, UsageError, "64 lower-case hex digits", key="key.pub")
    report = mine.path / "report.json"
    sound = report.read_bytes()
    for packed, says in (
        (b"", "is not valid JSON"),
        (b"[" * 100_000, "is not valid JSON"),
        (b"[]", "in format 1"),
        (sound.replace(b'"format":3', b'"format":4'), "in format 1, 2 or 3"),
        (sound.replace(b'"lost":0,', b""), "'lost'"),
        (sound.replace(b'"lost":0,', b'"lost":0,"more":1,'), "'more'"),
        (sound.replace(b'"wanted":5', b'"wanted":"5"'), "'goals'"),
        (b" " * (read_report_folder.MAX_REPORT_BYTES + 1), "is larger than"),
    ):
        report.write_bytes(packed)
        refused(mine.path, UsageError, says)


def test_verification_fails_without_raw_records(mine: DrillFolder) -> None:
    raw = mine.path / "raw"
    raw.rename(mine.path / "other")
    refused(mine.path, Failed, "raw is missing")
    raw.mkdir()
    refused(mine.path, Failed, "raw is empty")
    shutil.copytree(mine.path / "other", raw, dirs_exist_ok=True)
    (raw / "journal.ndjson").unlink()
    mine.sign_again()
    refused(mine.path, Failed, "raw/journal.ndjson is missing")


@pytest.mark.parametrize(
    ("name", "text", "says"),
    [
        (LOG, "[0,0,1,null,null,[]]\n{", "line 2: is not valid JSON"),
        (LOG, '[0,0,1,null,"\u20ac",[]]\n', "line 1: is not a record"),
        (LOG, "[0,0,1,null,null,[[1,null]]]\n", "line 1: is not a record"),
        (LOG, "[0,true,1,null,null,[]]\n", "line 1: is not a record"),
        (
            LOG,
            "[0,4,1,null,null,[]]\n[0,4,1,null,null,[]]\n",
            "line 2: partition 0, offset 4 is out of order after (0, 4)",
        ),
        (LOG, "[0,0,1,null,null,[]]\n[1,0,1,null,null,[]]\n", "partition 1 is not in the genesis"),
        ("raw/dr/control.ndjson.gz", '[0,0,1,null,"{}",[["fn-kind","genesis"]]]\n', "is not a genesis"),
        ("raw/jobs.ndjson.gz", '["a","b"]\n', "line 1: is not a row [job, phase, outcome]"),
        ("raw/journal.ndjson", '{"at":"now","do":"begin"}\n', "line 1: is not a valid journal line"),
        ("raw/journal.ndjson", '{"at":5,"do":"begin"}\n', "has no 'begin', or no 'end'"),
        (
            "raw/journal.ndjson",
            f'{{"at":5,"do":"begin"}}\n{{"at":{START_MS},"do":"end","trouble":""}}\n',
            "longer than",
        ),
    ],
)
def test_malformed_signed_records_are_reported_with_line_number(
    mine: DrillFolder, name: str, text: str, says: str
) -> None:
    packed = text.encode()
    (mine.path / name).write_bytes(gzip.compress(packed) if name.endswith(".gz") else packed)
    mine.sign_again()
    refused(mine.path, Failed, says)


def test_truncated_gzip_file_is_reported(mine: DrillFolder) -> None:
    path = mine.path / LOG
    path.write_bytes(path.read_bytes()[:-20])
    mine.sign_again()
    refused(mine.path, Failed, f"{LOG}, line ")


def test_a_small_file_that_unpacks_to_a_huge_one_is_refused(mine: DrillFolder, monkeypatch: pytest.MonkeyPatch) -> None:
    path = mine.path / LOG
    sound = path.read_bytes()
    path.write_bytes(gzip.compress(b" " * (read_report_folder.MAX_LINE_BYTES + 5)))
    assert path.stat().st_size < 20_000
    mine.sign_again()
    refused(mine.path, UsageError, f"line 1: is longer than the limit of {read_report_folder.MAX_LINE_BYTES} bytes")
    path.write_bytes(sound)
    mine.sign_again()
    assert check_report(mine.path, SIGNER.key)["ok"]
    for limit in ("MAX_LINES", "MAX_BYTES"):
        with monkeypatch.context() as patched:
            patched.setattr(read_report_folder, limit, 50)
            refused(mine.path, UsageError, "the raw files exceed the limit of")
    with monkeypatch.context() as patched:
        patched.setattr(read_site_logs, "MAX_DIGESTED", 30)  # of 4, 8, 12 and 16 records
        refused(
            mine.path,
            UsageError,
            "the input of primary, generation 2 requests digests of more than the limit of 30 items",
        )
    monkeypatch.setattr(read_report_folder, "MAX_FILES", 5)
    refused(mine.path, UsageError, "has more than the limit of 5 files")


def test_links_and_pipes_are_named_and_never_opened(mine: DrillFolder, tmp_path: Path) -> None:
    """What a link leads to is right, byte by byte; it is refused all the same. Opening a pipe would wait for ever."""
    path = mine.path / LOG
    path.rename(tmp_path / "log")
    path.symlink_to(tmp_path / "log")
    os.mkfifo(mine.path / "raw/dr/pipe")
    (mine.path / "raw/mars").symlink_to(mine.path / "raw/dr", target_is_directory=True)
    (mine.path / "raw/dr/deep").mkdir()
    differences = check_report(mine.path, SIGNER.key)["differences"]
    assert {row["what"]: row["found"] for row in differences} == dict.fromkeys(
        ("raw/dr/deep", LOG, "raw/dr/pipe", "raw/mars"), "not a regular file"
    )
    report = mine.path / "report.json"
    report.rename(tmp_path / "report.json")
    report.symlink_to(tmp_path / "report.json")
    refused(mine.path, UsageError, "is a link")


def test_path_listed_in_the_report_is_never_opened(mine: DrillFolder, tmp_path: Path) -> None:
    """Files are those that lie in the folder; one that is only named is missing, wherever its name leads."""
    (tmp_path / "secret").write_text("x")
    report = mine.sign({**_report(mine), "files": {**_report(mine)["files"], "../secret": "0" * 64}})
    [row] = check_report(mine.path, SIGNER.key)["differences"]
    assert row == {"what": "../secret", "said": report["files"]["../secret"], "found": None}
