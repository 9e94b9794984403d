"""Two different endings are a conflict if only a missing time or attempt number would rank one below the other."""

from __future__ import annotations

import json

import pytest

from finality.cli.sources import check_files
from finality.features.contracts.dry_run import Rehearsal
from finality.sources.files import FileRecords
from support.contract_documents import contract

EARLY = {"updated_at": "2021-03-25T09:37:43Z"}
LATE = {"updated_at": "2021-03-25T09:38:16Z"}


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize(
    ("cancelled", "failed", "phase"),
    [
        (EARLY, {"run_attempt": 1}, "CONFLICT"),
        (EARLY | {"run_attempt": 1}, {"run_attempt": 1}, "CONFLICT"),
        (EARLY | {"run_attempt": 1}, {}, "CONFLICT"),
        ({}, {"run_attempt": 1}, "CONFLICT"),
        (EARLY, LATE, "FAILED"),
        (EARLY | {"run_attempt": 1}, {"run_attempt": 2}, "FAILED"),
        (EARLY, {"run_attempt": 1, "conclusion": "cancelled"}, "CANCELLED"),
    ],
)
def test_endings_conflict_unless_their_records_order_them(tmp_path, cancelled, failed, phase, step):
    run = {"id": 7, "name": "ci", "status": "completed"}
    runs = [run | {"conclusion": "cancelled"} | cancelled, run | {"conclusion": "failure"} | failed]
    file = tmp_path / "runs.ndjson"
    file.write_text("\n".join(json.dumps({"workflow_run": one}) for one in runs[::step]))
    found = check_files([file])
    assert found["by_phase"] == {phase: 1}
    assert ("warnings" in found) == (phase == "CONFLICT")
    rehearsal = Rehearsal([contract({"selector": {"job": "ci"}})])
    rehearsal.read(FileRecords([file]), lambda *_: None)
    (result,) = rehearsal.results()
    assert ("CONFLICT" in result["marks"]) == bool(rehearsal.warnings()) == (phase == "CONFLICT")
