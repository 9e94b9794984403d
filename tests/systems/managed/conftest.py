"""One set of servers for the whole suite, and the commands and services that use them."""

import subprocess
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from serve.served import OPTIONS, Served
from support.cases.running import Running
from support.command import CommandResult
from systems.managed.managed_servers import ManagedServers


@pytest.fixture(scope="session")
def servers():
    with (
        tempfile.TemporaryDirectory(prefix="finality-managed-") as folder,
        closing(ManagedServers(Path(folder))) as running,
    ):
        yield running


@pytest.fixture
def command(servers, tmp_path):
    def run(config, *words):
        line = [*servers.command, "--config", config, *words]
        done = subprocess.run(
            line, env=servers.variables, cwd=tmp_path, capture_output=True, text=True, timeout=400, check=False
        )
        return CommandResult(done.returncode, done.stdout, done.stderr)

    return run


@pytest.fixture
def serve(servers, tmp_path):
    with ExitStack() as running:

        def start(config, site, *words):
            line = [*servers.command, "--config", str(config), "serve", *OPTIONS, "--site", site, *words]
            log = tmp_path / f"{site}-{len(list(tmp_path.glob('*.log')))}.log"
            process = Running(site, line, log, tmp_path, servers.variables, fresh=True)
            running.callback(process.kill)
            return Served(process)

        yield start
    servers.tokens.outage.unlink(missing_ok=True)
    servers.tokens.delay_s = 0
