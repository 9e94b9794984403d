"""A real Temporal development server with one worker."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.lab.stack.tcp_ports import choose_ports
from support.servers.environments import clean_variables, conda_programs, programs_of
from support.systems.daemons import Daemons


class Temporal:
    """url: of its HTTP API."""

    def __init__(self, daemons: Daemons) -> None:
        self._program = conda_programs("temporalio-cli", "1.7.0") / "temporal"
        grpc, http = choose_ports(2)
        self._address = f"127.0.0.1:{grpc}"
        self.url = f"http://127.0.0.1:{http}"
        listen = ["--ip=127.0.0.1", f"--port={grpc}", f"--http-port={http}"]
        server = [self._program, "server", "start-dev", "--headless", *listen]
        daemons.start("temporal", server, lambda: not self._try("list").returncode)
        worker = Path(__file__).with_name("temporal_worker.py")
        daemons.start("worker", [programs_of("temporal") / "python", worker, self._address])

    def workflow(self, *words: str) -> str:
        """The output of a command below `temporal workflow`."""
        done = self._try(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def start(self, ident: str, mode: str, *options: str) -> str:
        """Start a workflow, and return the ID of its run."""
        what = ["--type=Report", "--task-queue=reports", f"--workflow-id={ident}", f"--input={json.dumps(mode)}"]
        return json.loads(self.workflow("start", *what, "--output=json", *options))["runId"]

    def _try(self, *words: str) -> subprocess.CompletedProcess[str]:
        command = [self._program, "workflow", *words, f"--address={self._address}"]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


@pytest.fixture(scope="session")
def temporal(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Temporal]:
    daemons = Daemons(tmp_path_factory.mktemp("temporal"), clean_variables())
    try:
        yield Temporal(daemons)
    finally:
        daemons.close()
