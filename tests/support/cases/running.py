"""Processes of a test: the product's command and the launcher, with what they print, and waiting on conditions.

Nothing here sleeps for a fixed time to hope that something has happened: `until` asks again and again, and says what
it waited for when its generous time is over.
"""

from __future__ import annotations

import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from support.forking.product import COMMAND, LAUNCHER, start
from support.waiting import until

__all__ = ["Running", "finality", "launch"]


class Running:
    """A process whose output goes to a file. name: for messages; folder, variables: this process's by default.

    The product's command and the launcher are forked, unless `fresh` asks for a new Python.
    """

    def __init__(
        self,
        name: str,
        command: list[str],
        log: Path,
        folder: Path | None = None,
        variables: dict[str, str] | None = None,
        fresh: bool = False,
    ) -> None:
        self.name = name
        self.log = log
        with log.open("wb") as output:
            self._process = start(command, output.fileno(), output.fileno(), folder, variables, fresh)

    @property
    def pid(self) -> int:
        """Process id."""
        return self._process.pid

    @property
    def code(self) -> int | None:
        """Exit code (-9 after SIGKILL), None while it runs."""
        return self._process.poll()

    @property
    def said(self) -> str:
        """All that it has printed so far."""
        return self.log.read_text(errors="replace")

    def says(self, line: str, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Wait until it has printed a line that begins so."""

        def found() -> bool:
            code = self.code  # Read this first: the process may print the line and exit between the two reads.
            there = any(row.startswith(line) for row in self.said.splitlines())
            assert there or code is None, f"{self} ended with {code}"
            return there

        until(found, lambda: f"{line!r} of {self}", meanwhile)

    def ends(self, code: int, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Wait for its end, which must be this one."""
        until(lambda: self.code is not None, lambda: f"the end of {self}", meanwhile)
        assert self.code == code, f"{self} ended with {self.code}"

    def stands_still(self, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Wait until SIGSTOP has stopped it."""
        ask = ["ps", "-o", "state=", "-p", str(self.pid)]
        until(
            lambda: subprocess.run(ask, check=False, capture_output=True).stdout.startswith(b"T"),
            lambda: f"the stop of {self}",
            meanwhile,
        )

    def signal(self, number: signal.Signals) -> None:
        """Send a signal, if it still runs."""
        self._process.send_signal(number)

    def kill(self) -> None:
        """SIGKILL, and wait for the end."""
        self.signal(signal.SIGKILL)
        self._process.wait()

    def stop(self) -> None:
        """SIGTERM, and wait for the end; SIGKILL when it takes too long."""
        self.signal(signal.SIGTERM)
        self.signal(signal.SIGCONT)
        try:
            self._process.wait(30)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(f"{self} did not end within 30 s of SIGTERM") from None

    def __str__(self) -> str:
        return f"{self.name} (its last words: {self.said[-600:]!r})"


def launch(log: Path, service: str, config: Path, *words: str) -> Running:
    """A service under the launcher, see `launch.py`."""
    command = [*LAUNCHER, service, "--config", str(config), *words]
    return Running(service, command, log)


def finality(log: Path, config: Path, *words: str, fresh: bool = False) -> Running:
    """The product's own command."""
    return Running(" ".join(words[:2]), [*COMMAND, "--config", str(config), *words], log, fresh=fresh)
