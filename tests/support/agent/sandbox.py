"""A subtree of real cgroups with a unique name, in which an agent and its jobs run. It needs root and cgroup v1.

Everything in it is limited to one core and to its memory. Closing it kills its processes and removes its cgroups.
"""

from __future__ import annotations

import os
import re
import secrets
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from urllib.request import urlopen

from prometheus_client.parser import text_string_to_metric_families

from support.tree import ROOT
from support.waiting import until

MB = 1 << 20
PYTHON = (sys.executable, "-S", "-c")
CGROUP_ROOT = Path("/sys/fs/cgroup")
CONTROLLERS = ("unified", "memory", "cpu", "cpuacct", "cpuset", "freezer", "blkio")
_FINALITY = (sys.executable, "-m", "finality")
UNIT = ROOT / "deploy" / "systemd" / "finality-agent.service"
_CAPABILITIES = ",+".join(re.findall(r"CAP_(\w+)", UNIT.read_text())).lower()
_AS_THE_UNIT = ("setpriv", "--no-new-privs", "--inh-caps=-all", f"--bounding-set=-all,+{_CAPABILITIES}")
_ENTER = 'for file in $ENTER; do echo $$ > "$file" || exit 99; done; exec "$@"'
_TIMEOUT_S = "240"


class RunningAgent:
    """`finality agent` as a process."""

    def __init__(self, words: list[str], variables: dict[str, str], log: Path) -> None:
        self._log = log
        with log.open("w") as file:
            self.process = subprocess.Popen(words, env=variables, stderr=file, stdin=subprocess.DEVNULL)

    @property
    def output(self) -> str:
        return self._log.read_text()

    def wait_until_started(self) -> None:
        until(lambda: "watches the node" in self.output or self.process.poll() is not None, "the agent")
        assert self.process.poll() is None, self.output

    def metric(self, name: str) -> float:
        """The sum over all labels."""
        with urlopen(re.search(r"http://\S+/metrics", self.output)[0], timeout=30) as page:
            families = text_string_to_metric_families(page.read().decode())
        return sum(row.value for family in families for row in family.samples if row.name == name)

    def stop(self, number: int = signal.SIGTERM) -> int:
        self.process.send_signal(number)
        return self.process.wait(30)


class Sandbox:
    """The agent owns `own`, and all commands start in `callers`. cores: how many it may spread one core's time over."""

    def __init__(self, folder: Path, url: str, token: str, memory: int = 1024 * MB, cores: int = 1) -> None:
        assert os.geteuid() == 0, "the tests of the agent create cgroups, which needs root"
        assert all((CGROUP_ROOT / role).is_dir() for role in CONTROLLERS), (
            "these tests need cgroup v1 with a v2 hierarchy"
        )
        self.folder = folder
        self.name = f"finality-test-{secrets.token_hex(6)}"
        self.cores = sorted(os.sched_getaffinity(0))[-cores:]
        self.variables = {
            "PATH": os.environ["PATH"],
            "FINALITY_BACKGROUND": "none",
            "FINALITY_URL": url,
            "FINALITY_TOKEN": token,
        }
        self.variables |= {"FINALITY_AGENT": f"{folder}/sock", "FINALITY_SPOOL": f"{folder}/spool"}
        self._processes: list[subprocess.Popen] = []
        self._memory = memory

    def __enter__(self) -> Sandbox:
        try:
            for path in ("", "callers"):
                self.create(path)
            self.file("memory", "memory.limit_in_bytes").write_text(str(self._memory))
            if len(self.cores) > 1:
                self.file("cpu", "cpu.cfs_quota_us").write_text("100000")
        except BaseException:
            self.__exit__()
            raise
        return self

    def file(self, role: str, path: str = "") -> Path:
        return CGROUP_ROOT / role / self.name / path

    def create(self, path: str) -> None:
        for role in CONTROLLERS:
            self.file(role, path).mkdir(exist_ok=True)
        self.file("cpuset", path).joinpath("cpuset.cpus").write_text(",".join(map(str, self.cores)))
        self.file("cpuset", path).joinpath("cpuset.mems").write_text((CGROUP_ROOT / "cpuset/cpuset.mems").read_text())

    def remove(self, path: str) -> bool:
        """Remove a cgroup with its descendants, and return whether it is gone."""
        for role in CONTROLLERS:
            for folder, _, _ in os.walk(self.file(role, path), topdown=False):
                with suppress(OSError):
                    os.rmdir(folder)
        return not any(self.file(role, path).exists() for role in CONTROLLERS)

    def limit_jobs(self, memory: int) -> None:
        """Limit the memory of all jobs of `finality exec` together."""
        self.create("own")
        self.file("memory", "own/memory.limit_in_bytes").write_text(str(memory))

    def job_file(self, role: str, script: str, name: str) -> Path:
        """A file in the cgroup of a script's only run."""
        return until(lambda: list(self.file(role, "own").glob(f"*-{script}@*")), f"the cgroup of {script}")[0] / name

    def agent(self, *options: str, waits: bool = True) -> RunningAgent:
        """An agent with only the capabilities of its systemd unit."""
        own = {"cgroup": f"/{self.name}/own", "search": f"/{self.name}", "socket": self.variables["FINALITY_AGENT"]}
        own |= {name: self.folder / name for name in ("state", "tracefs", "pod-logs")}
        words = [
            *_AS_THE_UNIT,
            *_FINALITY,
            "agent",
            "--node=n1",
            "--http=0",
            *(f"--{name}={value}" for name, value in own.items()),
        ]
        agent = RunningAgent([*words, *options], self.variables, self.folder / f"agent-{len(self._processes)}.log")
        self._processes.append(agent.process)
        if waits:
            agent.wait_until_started()
        return agent

    def start(self, *command: str, cgroup: str = "callers", variables=(), **options) -> subprocess.Popen:
        """A process in one of the sandbox's cgroups."""
        files = " ".join(str(self.file(role, cgroup) / "cgroup.procs") for role in CONTROLLERS)
        options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | options
        given = {**self.variables, "ENTER": files, **dict(variables)}
        words = ["sh", "-c", _ENTER, "sh", *command]
        self._processes.append(subprocess.Popen(words, env=given, text=True, start_new_session=True, **options))
        return self._processes[-1]

    def exec(self, name: str, *command: str) -> subprocess.Popen:
        """A command under `finality exec`, with a timeout."""
        return self.start(*_FINALITY, "exec", "--name", name, "--timeout", _TIMEOUT_S, "--", *command)

    def mount(self, name: str, kind: str, options: str = "rw") -> Path:
        """Mount a file system in the sandbox's folder, until it is closed."""
        (path := self.folder / name).mkdir()
        subprocess.run(["mount", "-t", kind, "-o", options, kind, path], check=True)
        return path

    def __exit__(self, *_) -> None:
        for process in self._processes:
            process.kill()

        def is_gone() -> bool:
            for file in self.file("freezer").rglob("freezer.state"):
                with suppress(OSError):
                    file.write_text("THAWED")
            for file in self.file("memory").rglob("cgroup.procs"):
                with suppress(OSError):
                    for pid in file.read_text().split():
                        os.kill(int(pid), signal.SIGKILL)
            return self.remove("")

        until(is_gone, f"the removal of the cgroups {self.name}")
        for path in self.folder.iterdir():
            if os.path.ismount(path):
                subprocess.run(["umount", path], check=True)
        for process in self._processes:
            with suppress(BrokenPipeError), process:
                process.wait(30)
