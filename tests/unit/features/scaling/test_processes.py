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


def test_there_are_as_many_as_are_asked_for(folder: Path) -> None:
    fleet = workers(folder)
    fleet.keep(3)
    assert fleet.there() == 3
    first = pids(folder)
    fleet.keep(1)
    assert fleet.there() == 1
    until(lambda: len(pids(folder)) == 1, "the end of two", fleet.there)
    assert pids(folder) < first
    fleet.keep(2)
    assert len(pids(folder)) == 2


def test_who_comes_back_finds_them_at_work(folder: Path) -> None:
    first = workers(folder)
    first.keep(2)
    known = pids(folder)
    first.close()
    second = workers(folder)
    assert second.there() == 2
    second.keep(2)
    assert pids(folder) == known
    second.keep(0)
    until(lambda: not pids(folder), "their end", second.there)


def test_an_id_that_was_given_anew_is_not_taken_for_a_worker(folder: Path) -> None:
    folder.mkdir()
    (folder / f"{os.getpid()}.worker").write_text("1")
    (folder / "strange.worker").write_text("")
    fleet = workers(folder)
    assert fleet.there() == 0
    fleet.keep(0)
    assert list(folder.iterdir()) == []


def test_one_that_does_not_listen_is_ended_after_its_grace(folder: Path) -> None:
    fleet = workers(folder, DEAF, grace_s=0.5)
    fleet.keep(1)
    until((folder.parent / "deaf").exists, "it to be deaf")
    fleet.keep(0)
    assert len(pids(folder)) == 1
    until(lambda: not pids(folder), "its end", lambda: fleet.keep(0))


def test_one_that_ended_is_replaced_and_one_that_fails_at_once_gets_pauses(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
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
        until(lambda: failing.there() == 0, "the end of the worker")
        now += pause_s - 0.25
        failing.keep(1)
        assert failing.there() == 0
        assert len(count.read_text()) == tries
        now += 0.25


def test_what_cannot_be_run_is_said_and_tried_again(folder: Path) -> None:
    fleet = Processes("etl", ["/no/such/program"], folder, folder.parent, 1)
    fleet.keep(2)
    assert fleet.there() == 0
    with pytest.raises(UsageError, match="does not exist"), suppress(OSError):
        Processes("etl", ["true"], folder, folder / "nowhere", 1)
