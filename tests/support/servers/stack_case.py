"""Shared helpers for the tests of the local stack: a working folder, the command, and its running processes."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from finality.lab.stack import stop_stack
from finality.lab.stack.install.jars import JarCache, cache_folders, local_repository
from finality.lab.stack.install.lock import load_lock
from finality.lab.stack.server_process import recorded

TIMEOUT_S = 300.0
TOOL = [sys.executable, "-c", "from finality.cli.main import run; run()", "stack"]
LIMIT_FILE_SIZE = ["/bin/sh", "-c", "trap '' XFSZ; ulimit -f 4; exec \"$@\"", "sh"]  # This limits files to 2 or 4 KiB.


class Folder:
    """A working folder for `finality stack`, with the stacks that run in it."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.stacks = path / ".finality" / "stack"
        self.lines: list[str] = []

    def home(self, name: str = "default") -> Path:
        return self.stacks / name

    def tool(self, *words: str, narrow: bool = False, **changes: str) -> subprocess.Popen[str]:
        environment = {**os.environ, **changes}
        environment.pop("FINALITY_CONFIG", None)
        return subprocess.Popen(
            [*(LIMIT_FILE_SIZE if narrow else ()), *TOOL, *words],
            cwd=self.path,
            env=environment,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    def run(self, *words: str, code: int = 0, narrow: bool = False, **changes: str) -> tuple[str, str]:
        process = self.tool(*words, narrow=narrow, **changes)
        out, err = process.communicate(timeout=TIMEOUT_S)
        assert code == process.returncode, f"{out}\n{err}"
        return out, err

    def failure(self, *words: str, code: int, narrow: bool = False, **changes: str) -> str:
        """Run a command that must fail with one error line, no traceback and no process left. Return that line."""
        _, err = self.run(*words, code=code, narrow=narrow, **changes)
        assert "Traceback" not in err
        last = [line for line in err.splitlines() if line.startswith("finality: ")]
        assert len(last) == 1, err
        assert self.running() == []
        return last[0]

    def running(self, name: str = "default") -> list[str]:
        return [process.name for process in recorded(self.home(name)) if process.pid is not None]

    def until(self, condition: Callable[[], bool], what: str) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while not condition():
            assert time.monotonic() < deadline, f"waited in vain for {what}"
            time.sleep(0.01)


@pytest.fixture
def folder(tmp_path: Path) -> Iterator[Folder]:
    """A new working folder. Any stack in it is stopped and deleted after the test."""
    made = Folder(tmp_path)
    yield made
    for home in made.stacks.glob("*/"):
        stop_stack(home, delete=True)


def alive(pid: int) -> bool:
    """Whether the process with this ID is running. A zombie does not count."""
    state = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], capture_output=True, text=True, check=False).stdout
    return bool(state.strip()) and not state.startswith("Z")


def warm_cache() -> Path:
    """This machine's jar cache, which is filled first if necessary."""
    JarCache(cache_folders(os.environ), load_lock(), local_repository(os.environ), lambda line: None).provide()
    return next(folder for folder in cache_folders(os.environ) if folder.exists())
