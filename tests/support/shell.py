"""An interactive-style shell for tests that follow the documentation line by line."""

from __future__ import annotations

import os
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path

TIMEOUT_S = 300


class Shell:
    """One shell that receives lines as a user would type them."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._log = folder / "shell.log"
        clean = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
        with self._log.open("wb") as log:
            self._process = subprocess.Popen(
                ["bash"], cwd=folder, env=clean, stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True
            )
        self._line_count = 0

    def run(self, line: str) -> int:
        """Run a line, and return its exit code once the shell is ready for the next one."""
        self._line_count += 1
        mark = self.folder / f"line-{self._line_count}"
        assert self._process.stdin is not None
        self._process.stdin.write(f"{line}\necho $? > {mark}.new; mv {mark}.new {mark}\n".encode())
        self._process.stdin.flush()
        deadline = time.monotonic() + TIMEOUT_S
        while not mark.exists():
            assert time.monotonic() < deadline, f"{line}: no end\n{self.output()}"
            assert self._process.poll() is None, self.output()
            time.sleep(0.05)
        return int(mark.read_text())

    def output(self) -> str:
        """The shell's output so far."""
        return self._log.read_text(errors="replace")

    def close(self) -> None:
        """Stop the shell and everything that it started in the background."""
        with suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGTERM)
        try:
            self._process.communicate(timeout=60)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
