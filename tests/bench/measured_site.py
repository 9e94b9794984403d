"""One `finality serve --local` in a folder of its own, and what it uses together with its Kafka and Redis."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from bench.bench_builds import Build
from bench.bench_serve import start
from bench.saved_logs import daily_contracts
from serve.served import request
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

_TICKS = os.sysconf("SC_CLK_TCK")
_CONTRACTS = 20
_DEADLINE_S = 10
_LATE = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "StatefulJob",
    "metadata": {"name": "late"},
    "spec": {"selector": {"series": "late-*"}, "deadline": f"{_DEADLINE_S}s", "alerts": {"groupBy": "series"}},
}


def family_of(pids: Iterable[int]) -> list[int]:
    """The processes with all their descendants."""
    found = list(pids)
    for pid in found:
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            found += [child for child in map(int, _text_of(children).split()) if child not in found]
    return found


def _text_of(file: Path) -> str:
    try:
        return file.read_text()
    except FileNotFoundError, ProcessLookupError:  # The thread has ended.
        return ""


def cpu_s_of_all(pids: Iterable[int]) -> float:
    """The CPU time of processes, from their clocks. The ticks in /proc are too coarse for an idle process."""
    return sum(time.clock_gettime((~pid << 3) | 2) for pid in pids)  # Linux derives the clock's ID from the PID.


def cpu_s_of_family(pid: int) -> float:
    """The CPU time of a process and its descendants, including those that have exited."""
    used_s = 0.0
    for member in family_of([pid]):
        with suppress(OSError, IndexError):  # It has just exited.
            fields = _text_of(Path(f"/proc/{member}/stat")).rpartition(")")[2].split()
            used_s += cpu_s_of_all([member]) + (int(fields[13]) + int(fields[14])) / _TICKS
    return used_s


def proportional_mb(pids: Iterable[int]) -> float:
    """The resident memory of processes, in which each shared page counts in proportion."""
    texts = [Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in pids]
    return sum(int(re.findall(r"^Pss:\s+(\d+)", text, re.MULTILINE)[0]) for text in texts) * 1024 / 1e6


class LocalSite:
    """Starts at once. `pids` lists its processes from the time it is ready."""

    def __init__(self, folder: Path, build: Build) -> None:
        folder.mkdir(exist_ok=True)
        self.folder = folder
        self.build = build
        self._receiver = WebhookServer(lambda: time.time_ns() // 10**6)
        settings = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{self._receiver.url}"\nkey = "{SECRET}"\n'
        (folder / "finality.toml").write_text(settings)
        self._began = time.monotonic()
        self._served = start(folder, "serve", "serve", "--local", variables=build.variables)
        self.pid = self._served.process.pid
        self.pids: list[int] = []
        self.url = ""
        self.ping_url = ""

    def await_start(self) -> float:
        """Return the seconds from the start until it has accepted a ping and is ready."""
        self.url = self._served.url
        self.ping_url = f"{self.url}/api/v1/ping"
        until(lambda: request(f"{self.ping_url}/first")[0] < 300, "the first ping")
        until(lambda: self._served.page("/readyz")[0] == 200, "readiness", timeout_s=600)
        took_s = time.monotonic() - self._began
        self.pids = family_of([self.pid])
        return took_s

    def apply_contracts(self) -> None:
        """Apply daily schedules whose next slot is hours away, and one short deadline."""
        self.apply([*daily_contracts(_CONTRACTS, 0, (time.gmtime().tm_hour + 12) % 24, 120), _LATE])

    def apply(self, documents: Iterable[Mapping[str, object]]) -> None:
        """Write contracts to `contracts.yaml`, and apply that file."""
        (self.folder / "contracts.yaml").write_text("\n---\n".join(map(json.dumps, documents)))
        command = [sys.executable, "-m", "finality", "contracts", "apply", "contracts.yaml", "--wait", "600"]
        done = subprocess.run(command, cwd=self.folder, env=self.build.variables, capture_output=True, check=False)
        assert done.returncode == 0, done.stderr[-500:]

    def failure_s(self, number: int) -> float:
        """Return the seconds from a failure to its notification."""
        return self._notification_s(f"failing-{number}", "fail")

    def deadline_s(self, number: int) -> float:
        """Return the seconds from a missed deadline to its notification."""
        return self._notification_s(f"late-{number}", "start") - _DEADLINE_S

    def close(self) -> None:
        """Stop the site and its receiver."""
        self._served.process.stop()
        self._receiver.close()

    def _notification_s(self, series: str, action: str) -> float:
        began = time.monotonic()
        assert request(f"{self.ping_url}/{series}/{action}")[0] < 300
        until(lambda: series in json.dumps(list(self._receiver.bodies)), f"the notification about {series}")
        return time.monotonic() - began
