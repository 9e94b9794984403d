"""Cutting and reordering a script's output must not defeat the masks."""

from contextlib import closing

import pytest

from finality.features.scripts.reported_run import MAX_TAIL, ReportedRun
from finality.options import RedactOptions
from finality.sources.event_rules import RuleSettings
from support.api.intake_case import IntakeCase


@pytest.mark.parametrize(
    "output",
    [
        "BEGIN\nhunter2\nEND",
        "password=hunter2\n" + "." * 990,
        "password=hunter2\nBEGIN" + "." * (MAX_TAIL - 18) + "END",
    ],
    ids=["reordered", "cut by the API", "cut by the script"],
)
def test_no_part_of_a_secret_is_stored(output, monkeypatch, tmp_path):
    monkeypatch.setenv("FINALITY_SPOOL", str(tmp_path))
    with closing(IntakeCase(True, RuleSettings(RedactOptions(mask_messages=("(?s)BEGIN.*END",))))) as case:
        run = ReportedRun("backup", pytest.fail, url=case.serve())
        run.begin()
        run.end("FAILED", "ERROR", output, {})
        (message,) = {event.message for event in case.events if event.phase == "FAILED"}
    assert "hunter2" not in message
    assert "***" in message
