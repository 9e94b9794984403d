"""A forked command behaves like a newly started one, and the fork server leaves no process behind."""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.command import finality
from support.forking.client import Forked, ForkServer, can_fork


@pytest.fixture
def server() -> Iterator[ForkServer]:
    made = ForkServer()
    yield made
    made.close()


def run(server: ForkServer, folder: Path, program: str, *preload: str, **variables: str) -> Forked:
    (folder / "program.py").write_text(program)
    with (folder / "out").open("wb") as out:
        files = {"out": out.fileno(), "err": out.fileno()}
        return server.start("program", ["a b"], preload=preload, folder=folder, environment=variables, **files)


@pytest.mark.slow
@pytest.mark.parametrize("words", [("--version",), ("sources", "check", "absent.ndjson"), ("no-such-command",)])
def test_a_forked_command_has_the_output_and_exit_code_of_a_new_one(words: tuple[str, ...], tmp_path: Path) -> None:
    assert finality(*words, folder=tmp_path) == finality(*words, folder=tmp_path, fresh=True)


def test_a_process_has_its_own_arguments_folder_and_environment(server: ForkServer, tmp_path: Path) -> None:
    program = "import os, sys\nprint(sys.argv[1:], os.getcwd(), dict(os.environ), os.getpid())\nsys.exit(7)"
    process = run(server, tmp_path, program, FINALITY_X="1")
    assert process.wait(60) == 7
    assert (tmp_path / "out").read_text() == f"['a b'] {tmp_path.resolve()} {{'FINALITY_X': '1'}} {process.pid}\n"


def test_a_signal_reaches_the_process_and_becomes_its_exit_code(server: ForkServer, tmp_path: Path) -> None:
    process = run(server, tmp_path, "import time\ntime.sleep(600)")
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(0.05)
    assert process.poll() is None
    process.kill()
    assert process.wait(60) == -signal.SIGKILL


def test_closing_the_server_kills_its_processes(server: ForkServer, tmp_path: Path) -> None:
    process = run(server, tmp_path, "import time\ntime.sleep(600)")
    server.close()
    with pytest.raises(ProcessLookupError):
        os.kill(process.pid, 0)


def test_the_server_does_not_fork_after_an_import_started_a_thread(server: ForkServer, tmp_path: Path) -> None:
    with pytest.raises(ChildProcessError, match="started a thread"):
        run(server, tmp_path, "", "support.forking.threaded_import")
    assert run(server, tmp_path, "").wait(60) == 0


def test_a_variable_that_python_reads_at_startup_requires_a_new_process(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("FINALITY_TEST_FORK", raising=False)
    assert can_fork({**os.environ, "FINALITY_CONFIG": "other.toml"})
    assert not can_fork({**os.environ, "PYTHONHASHSEED": "12345"})


def test_a_process_can_spawn_workers(server: ForkServer, tmp_path: Path) -> None:
    """`finality verify` refolds in such workers."""
    program = (
        "import multiprocessing\n"
        "if __name__ == '__main__':\n"
        "    with multiprocessing.get_context('spawn').Pool(1) as pool:\n"
        "        print(pool.map(abs, [-1, -2]))\n"
    )
    assert run(server, tmp_path, program).wait(120) == 0
    assert (tmp_path / "out").read_text() == "[1, 2]\n"
