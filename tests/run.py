"""Runs test groups, each under its own time-out, and prints the minutes that they took.

`fast` is what `make test` runs: lint, unit, property and golden tests, and one end-to-end run. `ci` adds everything
that needs servers. `chaos` runs the long versions. Two groups run side by side; on two cores a third gains nothing.
One that fails does not stop the others; the exit code tells.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

BIN = Path(sys.executable).parent
ROOT = Path(__file__).resolve().parent.parent


class Group(NamedTuple):
    """A name, a command, how many minutes it may take, and whether nothing may run beside it.

    again: servers and processes may starve on a shared machine; what fails in such a group is run once more, alone, and
    the table says so.
    """

    name: str
    command: list[str]
    minutes: float
    alone: bool = False
    again: bool = False


def pytest(*words: str) -> list[str]:
    """A pytest command with this interpreter."""
    return [sys.executable, "-m", "pytest", "--durations=5", "--durations-min=15", *words]


def remembering(group: Group, folder: Path) -> Group:
    """The group, keeping a list of what failed."""
    return group._replace(command=[*group.command, "-o", f"cache_dir={folder}"])


def failed_only(group: Group) -> Group:
    """What failed in the group; all of it when it never came to an end."""
    return group._replace(name=f"{group.name}, second try", command=[*group.command, "--last-failed"])


LINT = [
    Group("ruff", [str(BIN / "ruff"), "check", "services", "tests"], 1),
    Group("format", [str(BIN / "ruff"), "format", "--check", "services", "tests"], 1),
    Group("mypy", [str(BIN / "mypy")], 4),
    Group("imports", [str(BIN / "lint-imports")], 2),
]
LARGE = ("cli", "core", "sources")
PURE = [
    Group("command line", pytest("tests/unit/cli"), 15, again=True),
    Group("core", pytest("tests/unit/core"), 15, again=True),
    Group("other units", pytest("tests/unit", *[f"--ignore=tests/unit/{room}" for room in LARGE]), 15, again=True),
    Group("sources", pytest("tests/unit/sources"), 15),
    Group("property", pytest("tests/property"), 15),
]
DEMO = [Group("end to end", pytest("tests/stack/test_demo.py"), 15, alone=True, again=True)]
COMPOSE = "tests/containers/compose"
ONE, THREE = ("-m", "not chaos and not three_brokers"), ("-m", "not chaos and three_brokers")
SERVERS = [  # the longest first
    Group("servers", pytest("tests/stack", "--ignore=tests/stack/test_demo.py", *ONE), 35, again=True),
    Group("two sites", pytest("tests/sites", *ONE), 30, again=True),
    Group("faults", pytest("tests/faults", "tests/agreement", *ONE), 30, again=True),
    Group(
        "three brokers", pytest("tests/agreement", "tests/faults", "tests/sites", "tests/stack", *THREE), 25, again=True
    ),
    Group("monitoring, chart", pytest("tests/monitoring", "tests/containers", f"--ignore={COMPOSE}"), 25, again=True),
    Group("simulation", pytest("tests/simulation"), 20),
    Group("clusters", pytest("tests/clusters"), 15, again=True),
    Group("drills", pytest("tests/drills"), 15, again=True),
    Group("producers", pytest("tests/producers"), 15, again=True),
    Group("containers", pytest(COMPOSE), 20, alone=True, again=True),
]
SEEDS = [str(BIN / "finality"), "simulate", "--first", "1000", "--seeds", "20000"]  # some four hours of CPU time
CHAOS = [
    Group("chaos", pytest("tests", "-m", "chaos"), 300, alone=True),
    Group("seeds", SEEDS, 300, alone=True),
]
PLANS = {
    "fast": LINT + PURE + DEMO,
    "ci": SERVERS,
    "chaos": CHAOS,
}


class Running:
    """A group as a process; its output goes to a file, shown when it has ended."""

    def __init__(self, group: Group) -> None:
        self.group = group
        self._began = time.monotonic()
        self._output = tempfile.TemporaryFile()  # noqa: SIM115  # read when the process has ended
        self._process = subprocess.Popen(
            group.command, cwd=ROOT, start_new_session=True, stdout=self._output, stderr=subprocess.STDOUT
        )

    @property
    def is_over(self) -> bool:
        """It has ended, or its time has."""
        return self._process.poll() is not None or time.monotonic() - self._began > self.group.minutes * 60

    def finish(self) -> tuple[str, int, float]:
        """Wait for the end: name, exit code (124 when its time is over, with everything it started ended), minutes."""
        left = self.group.minutes * 60 - (time.monotonic() - self._began)
        try:
            code = self._process.wait(max(left, 1))
        except subprocess.TimeoutExpired:
            self.kill()
            code = 124
        self._output.seek(0)
        print(f"== {self.group.name}", flush=True)
        sys.stdout.buffer.write(self._output.read())
        sys.stdout.flush()
        return self.group.name, code, (time.monotonic() - self._began) / 60

    def kill(self) -> None:
        """End the group and all that it started in its session."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()


def may_begin(group: Group, running: list[Running]) -> bool:
    """At most two at a time, and nothing beside one that wants to be alone."""
    return not running or (len(running) < 2 and not group.alone and not running[0].group.alone)


def main(plan: str) -> int:
    """Run a plan; 0 when every group passed, at the second try where it has one."""
    rows: list[tuple[str, int, float]] = []
    forgiven: list[Group] = []
    running: list[Running] = []
    with tempfile.TemporaryDirectory(prefix="finality-tests-") as folder:
        try:
            waiting = [
                remembering(group, Path(folder) / str(number)) if group.again else group
                for number, group in enumerate(PLANS[plan])
            ]
            while waiting or running:
                while waiting and may_begin(waiting[0], running):
                    running.append(Running(waiting.pop(0)))
                for one in [one for one in running if one.is_over]:
                    running.remove(one)
                    rows.append(one.finish())
                    forgiven += [one.group] if rows[-1][1] and one.group.again else []
                time.sleep(0.2)
            second = [Running(failed_only(group)).finish() for group in forgiven]
        finally:
            for one in running:
                one.kill()
    names = {group.name for group in forgiven}
    rows = [*rows, *second]
    print("\ngroup                            minutes  result")
    for name, code, minutes in rows:
        print(f"{name:30}  {minutes:8.1f}  {'ok' if code == 0 else f'failed ({code})'}")
    return 1 if any(code for name, code, _ in rows if name not in names) else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1] if len(sys.argv) > 1 else "fast"))
