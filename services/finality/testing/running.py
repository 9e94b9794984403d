"""Finality's services as processes, in a namespace of their own, for as long as a test wants them."""

from __future__ import annotations

import json
import os
import secrets
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from finality.core.errors import DependencyError, Failed, FinalityError, UsageError
from finality.testing.servers import Servers, Where, servers_of

__all__ = ["RunningFinality", "running_finality"]

_SERVICES = ("reconciler", "ingest")
_SECONDS = 120.0
_ERRORS: tuple[type[FinalityError], ...] = (UsageError, DependencyError)


class RunningFinality:
    """One site. servers: its Kafka and Redis. config: its configuration file, for commands of your own."""

    def __init__(self, servers: Servers, folder: Path) -> None:
        self.servers = servers
        self.namespace = f"test-{secrets.token_hex(4)}"
        self.config = folder / "finality.toml"
        self._folder = folder
        self._files = 0
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        lines = [
            f'namespace = "{self.namespace}"',
            "[sites.primary]",
            f'kafka = {{"bootstrap.servers" = "{servers.kafka}"}}',
            f'redis = {{url = "{servers.redis}"}}',
        ]
        self.config.write_text("\n".join(lines) + "\n")

    def command(self, *words: str) -> str:
        """What a command answers, such as `command("jobs", "list", "--json")`.

        Raises with what it said: `UsageError` (exit 2), `DependencyError` (exit 3), otherwise `Failed`.
        """
        done = subprocess.run(
            self._words(*words), env=_environment(), capture_output=True, text=True, check=False, timeout=_SECONDS * 2
        )
        if done.returncode:
            kind = next((error for error in _ERRORS if error.exit_code == done.returncode), Failed)
            raise kind(f"finality {' '.join(words)}: {done.stderr.strip()[-500:]}")
        return done.stdout

    def apply(self, contract: str) -> None:
        """Let a contract rule; its YAML."""
        self._insist("contracts", "apply", str(self._file(contract, "yaml")), "--wait", str(_SECONDS))

    def send(self, *records: Mapping[str, Any], source: str = "canonical") -> None:
        """Send records as their source would; by default events of Finality's own format."""
        lines = "".join(json.dumps(record) + "\n" for record in records)
        self.command("replay", "--source", source, str(self._file(lines, "ndjson")))

    def outcome(self, job: str, timeout_s: float = _SECONDS) -> str:
        """How a job ended, as soon as it is decided.

        Raises `DependencyError` when it is not within the time, `Failed` when a service has ended.
        """
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            found = self.outcomes().get(job)
            if found not in ("", "OPEN", None):
                return str(found)
            time.sleep(0.2)
        raise DependencyError(f"{job} has no outcome after {timeout_s:g} s")

    def outcomes(self) -> dict[str, str | None]:
        """How all jobs stand that are known by now. Raises `Failed` when a service has ended."""
        for name, process in self._running.items():
            if process.poll() is not None:
                said = self._log(name).read_text("utf-8", "replace").strip()
                raise Failed(f"{name} exited with {process.returncode}: {said[-500:]}")
        jobs = json.loads(self._insist("jobs", "list", "--limit", "0", "--json"))["jobs"]
        return {row["key"]: row["outcome"] for row in jobs}

    @contextmanager
    def services(self) -> Iterator[None]:
        """Topics, and the services while the block lasts."""
        self._insist("setup", "apply", "--partitions", "1")
        with ExitStack() as stack:
            for name in _SERVICES:
                with self._log(name).open("wb") as output:
                    self._running[name] = subprocess.Popen(
                        self._words("run", name),
                        env=_environment(),
                        stdout=output,
                        stderr=output,
                        stdin=subprocess.DEVNULL,
                    )
                stack.callback(self.end, name)
            yield

    def end(self, service: str) -> None:
        """End `ingest` or `reconciler`, as a stopped container would."""
        process = self._running[service]
        process.terminate()
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()

    def _insist(self, *words: str) -> str:
        """The answer of a command that may be run twice, asked again while a busy server gives none."""
        deadline = time.monotonic() + _SECONDS
        while True:
            try:
                return self.command(*words)
            except DependencyError:
                if time.monotonic() > deadline:
                    raise
            time.sleep(0.2)

    def _log(self, service: str) -> Path:
        return self._folder / f"{service}.log"

    def _words(self, *words: str) -> list[str]:
        return [sys.executable, "-m", "finality", "--config", str(self.config), *words]

    def _file(self, text: str, kind: str) -> Path:
        self._files += 1
        path = self._folder / f"{self._files}.{kind}"
        path.write_text(text, "utf-8")
        return path


def _environment() -> dict[str, str]:
    """Without settings that are meant for the program under test."""
    return {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}


@contextmanager
def running_finality(kafka: str = "", redis: str = "", where: Where = "") -> Iterator[RunningFinality]:
    """A site that runs until the block ends. The servers come from where `servers_of` finds them."""
    with tempfile.TemporaryDirectory(prefix="finality-testing-") as folder, servers_of(kafka, redis, where) as servers:
        site = RunningFinality(servers, Path(folder))
        with site.services():
            yield site
