"""Supervises a drill's services. They follow their site's role, and a process that exits is restarted.

A site that was killed stays down until it is started. Each process is registered in the drill's folder, so that it is
stopped however the drill ends.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from finality.features.drills.servers import Place
from finality.lab.stack.server_process import ServerProcess

# The delays between two starts of a service that fails.
_AGAIN_S = 3.0
_LONGEST_S = 60.0


def _environment() -> dict[str, str]:
    """Return the environment without the variables that a deployment sets for its own service.

    Only one process can listen at the port in FINALITY_HTTP.
    """
    return {name: value for name, value in os.environ.items() if name != "FINALITY_HTTP"}


class _Kept:
    """A supervised service. `due` is when it is restarted, or 0 while it runs."""

    def __init__(self, process: ServerProcess, words: list[str]) -> None:
        self.process = process
        self.words = words
        self.due = 0.0
        self.pause_s = _AGAIN_S


class Services:
    """The supervisor of a drill's services. Processes are named `SITE.SERVICE.NUMBER`."""

    def __init__(self, place: Place, voters: Sequence[str]) -> None:
        self._place = place
        self._voters = voters
        self._kept: dict[str, _Kept] = {}
        self._down: set[str] = set()

    def begin(self, site: str) -> None:
        """Start a site's services. Each has its own process, so that a scenario can kill or pause it alone."""
        for voter in self._voters:
            self._run(site, "reconciler", "run", "reconciler", "--follow-role", "--replica", voter)
        for service in ("ingest", "copier"):
            self._run(site, service, "run", service, "--follow-role")
        index = str(self._place.folder / f"{site}.sqlite")
        self._run(site, "validator", "serve", "--only", "projector,validator,executor", "--index", index)

    def _run(self, site: str, service: str, *words: str) -> None:
        process = ServerProcess(f"{site}.{service}.{len(self._kept) + 1}", self._place.folder)
        self._kept[process.name] = _Kept(process, [*words, "--site", site])
        self._launch(self._kept[process.name])

    def tend(self) -> None:
        """Restart the services that have exited, after a backoff."""
        now = time.monotonic()
        for name, kept in self._kept.items():
            if name.partition(".")[0] in self._down or kept.process.pid is not None:
                continue
            if not kept.due:
                kept.due = now + kept.pause_s
                kept.pause_s = min(2 * kept.pause_s, _LONGEST_S)
            elif now >= kept.due:
                self._launch(kept)

    def named(self, what: str) -> list[ServerProcess]:
        """The processes of a site, or of a service there."""
        return [kept.process for name, kept in self._kept.items() if f"{name}.".startswith(f"{what}.")]

    def kill(self, what: str) -> None:
        """Send SIGKILL. A whole site stays down, but a single service is restarted."""
        if "." not in what:
            self._down.add(what)
        for process in self.named(what):
            process.kill()

    def start(self, what: str) -> None:
        """Immediately start the stopped processes of a site or service."""
        self._down.discard(what.partition(".")[0])
        for name, kept in self._kept.items():
            if f"{name}.".startswith(f"{what}.") and kept.process.pid is None:
                self._launch(kept)

    def stop(self) -> None:
        """Send SIGTERM to all processes, and stop supervising them."""
        processes = [kept.process for kept in self._kept.values()]
        self._kept.clear()
        for process in processes:
            process.resume()
        for process in processes:
            process.stop()

    def is_down(self, site: str) -> bool:
        """Whether the site was killed and has not been started since."""
        return site in self._down

    def _launch(self, kept: _Kept) -> None:
        kept.due = 0.0
        site = kept.process.name.partition(".")[0]
        command = [sys.executable, "-m", "finality", "--config", str(self._place.config_at(site)), *kept.words]
        kept.process.launch(command, _environment(), Path.cwd())


class Command(ServerProcess):
    """A Finality command that runs in the background during a drill."""

    def __init__(self, place: Place, site: str, *words: str) -> None:
        number = len(list((place.folder / "logs").glob("command-*.log"))) + 1
        super().__init__(f"command-{number}", place.folder)
        command = [sys.executable, "-m", "finality", "--config", str(place.config_at(site)), *words]
        self._told = 0
        self.launch(command, _environment(), Path.cwd())

    def new_lines(self) -> list[str]:
        """Return the complete lines that it has printed since the last call."""
        text = self.log.read_text("utf-8", "replace")
        lines = text[: text.rfind("\n") + 1].splitlines()
        self._told, fresh = len(lines), lines[self._told :]
        return fresh
