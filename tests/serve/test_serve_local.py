"""`finality serve --local` as a new user runs it: installed from a wheel with its extras, in an empty folder."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import venv
from pathlib import Path

import pytest

from manual.pages import copy_source
from serve.served import OPTIONS, Served, request
from support.cases.running import Running
from support.servers.environments import LOCKS, STRICT, clean_variables, install
from support.waiting import until

pytestmark = pytest.mark.release
JOB = "acme/canonical/prod/nightly/7"


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    """The `finality` command of a new environment. Its dependencies come from the wheel's metadata."""
    folder = tmp_path_factory.mktemp("wheel")
    copy_source(folder / "source")
    build = ["pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation", "-w", folder, folder / "source"]
    subprocess.run([sys.executable, "-m", *build], check=True, timeout=300)
    (wheel,) = folder.glob("*.whl")
    pins = re.findall(r"^\S+==[^\\]+", (LOCKS / "dev.txt").read_text(), re.M)
    (folder / "pins.txt").write_text("\n".join(pins))
    venv.create(folder / "env", symlinks=True)
    install(folder / "env" / "bin" / "python", *STRICT, "-c", str(folder / "pins.txt"), f"{wheel}[api,stack]")
    return folder / "env" / "bin" / "finality"


def processes_in(folder: Path) -> list[int]:
    """Every process that works in the folder or below it."""
    found = []
    for link in Path("/proc").glob("[0-9]*/cwd"):
        try:
            if link.readlink().is_relative_to(folder):
                found.append(int(link.parent.name))
        except OSError:
            continue
    return found


def test_a_job_survives_ctrl_c_and_a_kill_and_no_process_is_left(program, tmp_path):
    folder = tmp_path / "empty"
    folder.mkdir()
    started = []

    def start(*words):
        command = [str(program), *words, "serve", "--local", *OPTIONS]
        started.append(
            Running("serve", command, tmp_path / f"{len(started)}.log", folder, clean_variables(), fresh=True)
        )
        return Served(started[-1])

    def run(*words):
        return subprocess.run(
            [program, *words], cwd=folder, env=clean_variables(), capture_output=True, text=True, check=False
        )

    try:
        first = start()
        event = f'{{"job": "{JOB}", "phase": "FAILED"}}'
        curl = ["curl", "-fsS", "-H", "Content-Type: application/json", "-d", event]
        subprocess.run([*curl, f"{first.url}/api/v1/events/canonical"], check=True, timeout=60)
        first.shows(JOB, "VIOLATED")
        assert "<title>" in request(first.url)[1]
        assert JOB in run("jobs", "list").stdout, "other commands in the folder find the local site"
        second = run("serve", "--local")
        assert second.returncode == 3
        assert "already running in this folder" in second.stderr
        assert len(processes_in(folder)) >= 3
        first.process.signal(signal.SIGINT)
        first.process.assert_exits(0)
        assert processes_in(folder) == []

        (folder / "own.toml").write_text('[alerts]\nquiet = "5m"\n')
        again = start("--config", "own.toml")
        again.shows(JOB, "VIOLATED")
        assert JOB in run("--config", "own.toml", "jobs", "list").stdout, "Kafka has kept it too"
        again.process.kill()
        until(lambda: not processes_in(folder), "the guard to stop Kafka and Redis")
        assert (folder / ".finality/stack/local/data").is_dir()
    finally:
        for pid in processes_in(folder):
            os.kill(pid, signal.SIGKILL)
