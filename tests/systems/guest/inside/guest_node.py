"""The guest as an administrator uses it: it installs the agent as the manual says, and starts jobs as units."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from stand_in_api import StandInApi

FINALITY = "/opt/finality/bin/finality"
SETTINGS = Path("/etc/finality/agent.env")
SOCKET = Path("/run/finality-agent/agent.sock")
CGROUPS = Path("/sys/fs/cgroup")
MB = 1 << 20


def run(*command: str) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done
    return done.stdout.strip()


def until[Found](ask: Callable[[], Found], what: str) -> Found:
    deadline = time.monotonic() + 90
    while not (found := ask()):
        assert time.monotonic() < deadline, f"gave up waiting for {what}"
        time.sleep(0.5)
    return found


def wrapped(name: str, script: str) -> list[str]:
    """A shell script under `finality exec`."""
    return [FINALITY, "exec", "--name", name, "--", "sh", "-c", script]


def sleeper(seconds: int) -> str:
    """The ID of the process `sleep SECONDS`, or ""."""
    command = ["pgrep", "--exact", "--full", f"sleep {seconds}"]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()


def cgroup_of(pid: str) -> str:
    return Path(f"/proc/{pid}/cgroup").read_text().strip().removeprefix("0::")


class GuestNode:
    def __init__(self) -> None:
        assert (CGROUPS / "cgroup.controllers").exists(), "the guest must use cgroup v2"
        self.api = StandInApi()
        self.has_agent = False
        self._units: list[str] = []
        SETTINGS.parent.mkdir()
        SETTINGS.write_text(f"FINALITY_URL={self.api.url}\nFINALITY_TOKEN=token\nOPTIONS=--guard on --grace 3s\n")
        SETTINGS.chmod(0o600)
        run("groupadd", "--system", "finality-jobs")
        run("usermod", "--append", "--groups", "finality-jobs", "backup")

    def begin(self, has_agent: bool) -> None:
        """Prepare for a check."""
        self.api.runs = []
        self.api.jobs = []
        self.api.policies = {}
        self.has_agent = has_agent
        self.agent("start" if has_agent else "stop")

    def clean_up(self) -> None:
        units, self._units = self._units, []
        for verb in ("stop", "reset-failed") if units else ():
            subprocess.run(["systemctl", verb, *units], capture_output=True, check=False)  # Most are gone already.

    def agent(self, verb: str) -> None:
        run("systemctl", verb, "finality-agent")
        until(lambda: SOCKET.exists() == (verb != "stop"), f"the agent to {verb}")

    def start(self, unit: str, command: list[str], *settings: str) -> None:
        self._units.append(unit)
        options = [f"--property={one}" for one in (f"EnvironmentFile={SETTINGS}", *settings)]
        run("systemd-run", "--no-block", f"--unit={unit}", *options, *command)

    def start_job(self, name: str, script: str, *settings: str) -> None:
        """Start a wrapped script in a unit of the same name."""
        self.start(name, wrapped(name, script), *settings)

    def ending(self, name: str) -> dict:
        return until(lambda: self.api.endings(name), f"the end of {name}")[0]

    def outcome(self, name: str) -> tuple[str, str]:
        """The phase and reason of a run, which the agent must have measured if it is running."""
        ending = self.ending(name)
        assert ("usage_cpu_seconds" in ending["metrics"]) == self.has_agent, ending
        return ending["phase"], ending["reason"]

    def usage(self, name: str) -> dict[str, float]:
        metrics = self.ending(name)["metrics"]
        return {key.removeprefix("usage_"): float(value) for key, value in metrics.items() if key.startswith("usage_")}

    def result(self, unit: str) -> str:
        """How systemd says that a unit has ended."""
        return run("systemctl", "show", "--value", "--property=Result", unit)

    def wait_for_line(self, unit: str, text: str) -> None:
        until(lambda: text in run("journalctl", "--output=cat", f"--unit={unit}"), f"{text!r} in the journal of {unit}")
