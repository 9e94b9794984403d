"""An error of a dry run never shows the server's temporary folder, not even the tail of a shortened path."""

from __future__ import annotations

import tempfile
from pathlib import Path

import msgspec
import pytest

from finality.api.analysis.dry_runs import _rehearse
from finality.api.documents import RehearsalAsked
from finality.core.errors import UsageError
from finality.sources.event_rules import RuleSettings

EVENTS = {
    "empty": ("", ""),
    "unknown format": ("no source reads this\n", ""),
    "every record rejected": ('{"phase": "SUCCEEDED"}\n', "canonical"),
    "zip archive": ("PK\x03\x04", "canonical"),
}


@pytest.mark.parametrize("length", [1, 100])
@pytest.mark.parametrize(("events", "source"), EVENTS.values(), ids=EVENTS)
def test_dry_run_error_hides_the_temporary_path(
    events: str, source: str, length: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / ("x" * length) / "private folder"
    folder.mkdir(parents=True)
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    asked = msgspec.convert({"contract": "", "events": events, "source": source}, RehearsalAsked)
    with pytest.raises(UsageError) as raised:
        _rehearse([], asked, RuleSettings())
    message = str(raised.value)
    assert message.startswith("events")
    assert "private folder" not in message
    assert "/events" not in message
