"""A drill report that a release signed can still be verified."""

from __future__ import annotations

import json
import tarfile
from pathlib import Path

import pytest

from support.command import finality

pytestmark = pytest.mark.outside_data


@pytest.fixture
def key(outside_data: Path, tmp_path: Path) -> Path:
    """Unpacks the report of release 7594eb5 into `drill/` and returns the file with its public key."""
    stored = outside_data / "stored" / "7594eb5"
    with tarfile.open(stored / "drill.tgz") as packed:
        packed.extractall(tmp_path, filter="data")
    return stored / "drill.pub"


@pytest.mark.slow
def test_released_drill_report_still_verifies(key: Path, tmp_path: Path) -> None:
    done = finality("drills", "verify", "drill", "--key", key, "--json", folder=tmp_path)
    assert done.code == 0, done
    expected = {"ok": True, "differences": [], "verdict": "met", "report": "20261225T181557-quick"}
    assert {name: done.document[name] for name in expected} == expected
    assert done.document["key"] == key.read_text().strip()


@pytest.mark.slow
def test_a_released_report_that_was_edited_is_rejected(key: Path, tmp_path: Path) -> None:
    report = tmp_path / "drill" / "report.json"
    report.write_text(json.dumps(json.loads(report.read_text()) | {"verdict": "missed"}))
    assert finality("drills", "verify", "drill", "--key", key, folder=tmp_path).code == 4
