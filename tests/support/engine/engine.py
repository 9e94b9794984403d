"""A private container engine for the tests, which is removed afterwards with everything that it created.

It runs in its own namespaces, so it conflicts with no other engine or port on this machine, and its containers can
reach only each other. The kernel kills all of it when its first process exits, and that process dies with the test
process. Its published ports are reachable only through `Engine.inside`.
"""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from support.engine.installing import PATH, compose_home, install_programs
from support.tree import ROOT
from support.waiting import until

PREFIX = "finality-engine-"
CGROUPS = Path("/sys/fs/cgroup")
COMMAND_TIMEOUT_S = 900  # for one shell command on a busy machine
START_STOP_TIMEOUT_S = 240.0
# The exit codes are those of SIGILL, SIGABRT, SIGBUS, SIGFPE and SIGSEGV.
REPORT_EXITS = """
docker events --filter event=die --format '{{.Actor.ID}} {{.Actor.Attributes.image}} {{.Actor.Attributes.exitCode}}' |
while read -r id image code; do
  case $code in 132|134|135|136|139) echo "container $image crashed with exit code $code";; esac
  docker logs "$id" 2>&1 | grep unexpected
done
"""


class Engine:
    """folder: holds all of the engine's data. first: the host's PID of the engine's first process."""

    def __init__(self, folder: Path, config: Path, first: int) -> None:
        self.folder = folder
        self.network = Path(f"/proc/{first}/ns/net")
        self.inside = ("nsenter", f"--net={self.network}")
        self._environment = {
            **os.environ,
            "PATH": PATH,
            "DOCKER_HOST": f"unix://{folder}/docker.sock",
            "DOCKER_CONFIG": str(config),
            "DOCKER_BUILDKIT": "0",  # This avoids the need for the buildx plugin.
            "PARTITIONS": "4",
        }

    def run(self, line: str, **variables: str) -> subprocess.CompletedProcess[str]:
        """Run a shell command in the project's folder, with the names of the local images in its environment."""
        return subprocess.run(
            ["bash", "-c", f". deploy/local-images/env; {line}"],
            cwd=ROOT,
            env={**self._environment, **variables},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=COMMAND_TIMEOUT_S,
            check=False,
        )

    @contextmanager
    def reporting_crashes(self) -> Iterator[None]:
        """Print the signs of a crash whenever a container ends. The crash watch reads the output of every shell."""
        with (self.folder / "ended.log").open("ab") as log:
            shell = subprocess.Popen(
                ["bash"], env=self._environment, stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True
            )
        with shell:
            try:
                shell.stdin.write(REPORT_EXITS.encode())
                shell.stdin.flush()
                yield
            finally:
                os.killpg(shell.pid, signal.SIGKILL)

    def sh(self, line: str, **variables: str) -> str:
        """Run a shell command that must succeed, and return its output."""
        done = self.run(line, **variables)
        assert done.returncode == 0, f"{line}\n{done.stdout[-2000:]}{done.stderr[-2000:]}"
        return done.stdout


@contextmanager
def running_engine() -> Iterator[Engine]:
    """Yield an engine without images. Missing programs are installed first."""
    install_programs()
    config = compose_home()
    _remove_stale_engines()
    folder = Path(tempfile.mkdtemp(prefix=f"{PREFIX}{os.getpid()}-"))
    _raise_cpu_weight(folder.name)
    log = folder / "log"
    apart = ("unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child")
    with log.open("wb") as output:
        process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *apart, Path(__file__).with_name("serve"), folder, folder.name],
            env={**os.environ, "PATH": PATH},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
        )
    children = Path(f"/proc/{process.pid}/task/{process.pid}/children")

    def answers() -> bool:
        assert process.poll() is None, f"no engine can run here: {log.read_text()[-2000:]}"
        return bool(children.read_text()) and engine().run("docker info").returncode == 0

    def engine() -> Engine:
        return Engine(folder, config, int(children.read_text()))

    try:
        until(answers, lambda: f"the engine: {log.read_text()[-2000:]}", timeout_s=START_STOP_TIMEOUT_S)
        yield engine()
    finally:
        process.kill()
        process.wait()
        until(lambda: _try_remove(folder), f"the end of {folder}", timeout_s=START_STOP_TIMEOUT_S)


def _raise_cpu_weight(name: str) -> None:
    """Raise the engine's CPU weight. By default, all containers together get the share of one outside process."""
    old = CGROUPS / "cpu" / name / "cpu.shares"
    new = CGROUPS / name / "cpu.weight"
    place, share = (old, 8 * 1024) if old.parent.parent.exists() else (new, 8 * 100)
    with suppress(OSError):  # The kernel may not have the CPU controller.
        place.parent.mkdir()
        place.write_text(str(share))


def _try_remove(folder: Path) -> bool:
    """Try to remove a killed engine, and return whether it is gone. Its last processes may still be exiting."""
    for root in CGROUPS.glob(f"**/{folder.name}"):
        for place in sorted(root.rglob("*/"), reverse=True):
            _remove_group(place)
        _remove_group(root)
    shutil.rmtree(folder, ignore_errors=True)
    return not folder.exists() and not any(CGROUPS.glob(f"**/{folder.name}"))


def _remove_group(place: Path) -> None:
    try:
        place.rmdir()
    except OSError:  # A process in it is still exiting, or the path is a file.
        return


def _remove_stale_engines() -> None:
    """Remove the leftovers of engines whose test process was killed."""
    for folder in Path(tempfile.gettempdir()).glob(f"{PREFIX}*"):
        if not Path("/proc", folder.name.removeprefix(PREFIX).partition("-")[0]).exists():
            _try_remove(folder)
