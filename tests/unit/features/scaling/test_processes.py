"""Local workers: as many as are asked for, in peace to their end, and found again by who comes back."""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from finality.core.errors import UsageError
from finality.features.scaling import local_workers
from finality.features.scaling.local_workers import Processes, stop_workers, workers_in
from support.waiting import until

POLITE = "import signal, sys, time; signal.signal(15, lambda *_: sys.exit(0)); print('up'); time.sleep(600)"
DEAF = "import signal, time; signal.signal(15, signal.SIG_IGN); open('deaf', 'w').close(); time.sleep(600)"


@pytest.fixture
def folder(tmp_path: Path) -> Iterator[Path]:
    yield tmp_path / "state"
    stop_workers(tmp_path / "state", 0)


def workers(folder: Path, program: str = POLITE, grace_s: float = 30.0) -> Processes:
    return Processes("etl", [sys.executable, "-c", program], folder, folder.parent, grace_s)


def pids(folder: Path) -> set[int]:
    return {worker.pid for worker in workers_in(folder)}


def test_the_worker_count_follows_the_requested_size(folder: Path) -> None:
    fleet = workers(folder)
    fleet.keep(3)
    assert fleet.observed() == 3
    first = pids(folder)
    fleet.keep(1)
    assert fleet.observed() == 1
    until(lambda: len(pids(folder)) == 1, "the end of two", fleet.observed)
    assert pids(folder) < first
    fleet.keep(2)
    assert len(pids(folder)) == 2


def test_running_workers_are_adopted_after_a_restart(folder: Path) -> None:
    first = workers(folder)
    first.keep(2)
    known = pids(folder)
    first.close()
    second = workers(folder)
    assert second.observed() == 2
    second.keep(2)
    assert pids(folder) == known
    second.keep(0)
    until(lambda: not pids(folder), "their end", second.observed)


def test_a_reused_pid_is_not_mistaken_for_a_worker(folder: Path) -> None:
    folder.mkdir()
    (folder / f"{os.getpid()}.worker").write_text("1")
    (folder / "strange.worker").write_text("")
    fleet = workers(folder)
    assert fleet.observed() == 0
    fleet.keep(0)
    assert list(folder.iterdir()) == []


def test_a_worker_that_ignores_sigterm_is_killed_after_the_grace_period(folder: Path) -> None:
    fleet = workers(folder, DEAF, grace_s=0.5)
    fleet.keep(1)
    until((folder.parent / "deaf").exists, "it to be deaf")
    fleet.keep(0)
    assert len(pids(folder)) == 1
    until(lambda: not pids(folder), "its end", lambda: fleet.keep(0))


def test_a_dead_worker_is_replaced_and_a_crash_loop_backs_off(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fleet = workers(folder)
    fleet.keep(2)
    (first, *_) = pids(folder)
    os.kill(first, signal.SIGKILL)
    until(lambda: len(pids(folder) - {first}) == 2, "another one", lambda: fleet.keep(2))

    now = 0.0
    monkeypatch.setattr(
        local_workers, "time", SimpleNamespace(monotonic=lambda: now, time=lambda: now, sleep=time.sleep)
    )
    count = folder.parent / "count"
    bad = folder.parent / "bad"
    ends_once_recorded = f"echo >> {count}; until [ -e {bad}/$$.worker ]; do sleep 0.01; done"
    failing = Processes("bad", ["sh", "-c", ends_once_recorded], bad, folder.parent, 1)
    for tries, pause_s in enumerate((1, 2, 4), 1):
        failing.keep(1)
        until(lambda: failing.observed() == 0, "the end of the worker")
        now += pause_s - 0.25
        failing.keep(1)
        assert failing.observed() == 0
        assert len(count.read_text()) == tries
        now += 0.25


def test_a_missing_program_starts_no_worker_and_a_missing_folder_is_rejected(folder: Path) -> None:
    fleet = Processes("etl", ["/no/such/program"], folder, folder.parent, 1)
    fleet.keep(2)
    assert fleet.observed() == 0
    with pytest.raises(UsageError, match="does not exist"), suppress(OSError):
        Processes("etl", ["true"], folder, folder / "nowhere", 1)
