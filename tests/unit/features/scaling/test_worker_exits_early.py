"""A worker that exits before its start time is recorded counts as a failed start, and is replaced."""

from __future__ import annotations

import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from finality.features.scaling import local_workers
from finality.features.scaling.local_workers import Processes
from support.waiting import until


def test_a_worker_that_exits_before_it_is_recorded_is_replaced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    start_time_of = local_workers._began
    now = 0.0

    def start_time_after_exit(pid: int) -> str:
        until(lambda: not start_time_of(pid), "the exit of the worker")
        return start_time_of(pid)

    monkeypatch.setattr(local_workers, "_began", start_time_after_exit)
    monkeypatch.setattr(
        local_workers, "time", SimpleNamespace(monotonic=lambda: now, time=lambda: now, sleep=time.sleep)
    )
    starts = tmp_path / "starts"
    state = tmp_path / "state"
    fleet = Processes("etl", ["sh", "-c", "echo >> starts"], state, tmp_path, 1)

    fleet.keep(1)
    assert fleet.observed() == 0
    assert list(state.iterdir()) == []

    fleet.keep(1)
    assert len(starts.read_text()) == 1, "the next start must wait for the backoff"
    now += 1
    fleet.keep(1)
    assert len(starts.read_text()) == 2
