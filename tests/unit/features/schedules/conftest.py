"""Connects the schedule checker to a simulated input log."""

from types import SimpleNamespace

import pytest

from finality.features.schedules import checker, input_runs
from support.schedule_site import Site


@pytest.fixture
def site(monkeypatch: pytest.MonkeyPatch) -> Site:
    made = Site()
    monkeypatch.setattr(input_runs, "offsets_at", made.offsets_at)
    monkeypatch.setattr(input_runs, "start_offsets", lambda *_: {0: made.head})
    monkeypatch.setattr(checker, "OwnEvents", lambda _: SimpleNamespace(send=made.sent.extend, close=lambda: None))
    return made
