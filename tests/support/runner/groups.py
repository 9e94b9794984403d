"""Runs groups of tests as processes, retries failed server tests once, and prints the summary."""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from support import timing
from support.runner.results import not_passed, recorded

__all__ = [
    "NEVER_RETRIED",
    "RETRY",
    "TIMED_OUT",
    "Group",
    "GroupProcess",
    "GroupResult",
    "GroupRunner",
    "Listener",
    "pytest",
]

# The first four need no server. The tests of a release take too long to run twice.
NEVER_RETRIED = ("tests/unit", "tests/property", "tests/simulation", "tests/promises", "tests/release")
TIMED_OUT = 124
RETRY = ", retry"  # ends the name of a group's second attempt
SLOWEST = 10
FATAL = re.compile(r"Fatal Python error: (?:Segmentation fault|Aborted|Bus error)$", re.M)  # in pytest's own process


def pytest(markers: str, *options: str, hung_s: int = 1500) -> list[str]:
    """A pytest command. A test that runs for `hung_s` seconds fails with the stack traces of all its threads."""
    hung = ("-o", f"faulthandler_timeout={hung_s}", "-o", "faulthandler_exit_on_timeout=true")
    return [sys.executable, "-m", "pytest", "-m", markers, *hung, *options]


class Group(NamedTuple):
    """A command with a time limit. It starts when the groups named in `after` have ended, passed or not.

    With `tests`, the command is pytest: `tests` selects what it runs, and `workers` is the number of its processes.
    A group that only computes gets a `nice` value, so that it yields the CPU to groups whose tests have timeouts.
    Two groups that have an entry of `holds` in common never run at the same time.
    """

    name: str
    command: Sequence[str]
    minutes: float
    after: tuple[str, ...] = ()
    tests: Sequence[str] = ()
    workers: int = 1
    nice: int = 0
    holds: tuple[str, ...] = ()


class GroupResult(NamedTuple):
    """The result of a group. The CPU time includes the processes that the group waited for."""

    group: Group
    code: int
    wall_s: float
    cpu_s: float
    not_passed: dict[str, str]
    passed: list[str]
    skipped: list[str]
    crashes: list[str]

    @property
    def may_retry(self) -> bool:
        """Only server tests are retried, and only if pytest itself worked."""
        if self.code not in (1, TIMED_OUT) or not self.not_passed:
            return False
        return not any(test.startswith(NEVER_RETRIED) for test in self.not_passed)


class GroupProcess:
    """A group as a process. Its output goes to a file and is printed when the process has ended."""

    def __init__(self, group: Group, root: Path, folder: Path, times: Path) -> None:
        self.group = group
        self._started = time.monotonic()
        self._output = folder / f"{group.name}.log"
        self._results = folder / f"{group.name}.results"
        command = list(group.command)
        if group.tests:
            command += [f"--results={self._results}", f"-n{group.workers if group.workers > 1 else 0}", *group.tests]
        environment = {**os.environ, timing.VARIABLE: str(times)}
        environment.pop("PYTHONDONTWRITEBYTECODE", None)  # Otherwise every worker compiles every test file again.
        with self._output.open("wb") as output:
            self._process = subprocess.Popen(
                command,
                cwd=root,
                env=environment,
                start_new_session=True,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
        if group.nice:
            # Linux may share the CPU equally among sessions, which gives one busy process as much as all workers.
            with contextlib.suppress(OSError):
                Path(f"/proc/{self._process.pid}/autogroup").write_text(str(group.nice))

    def poll(self) -> GroupResult | None:
        """The result, or None while the group runs. A group that exceeds its time limit is killed."""
        wall_s = time.monotonic() - self._started
        before = os.times()
        code = self._process.poll()
        if code is None and wall_s < self.group.minutes * 60:
            return None
        self.kill()
        cpu_s = sum(os.times()[2:4]) - sum(before[2:4])
        fatal = FATAL.findall(self._output.read_text("utf-8", "replace"))
        crashes = recorded(self._results, "crash") or [f"{self.group.name}: {line}" for line in fatal]
        results = not_passed(self._results), recorded(self._results, "passed"), recorded(self._results, "skipped")
        return GroupResult(self.group, TIMED_OUT if code is None else code, wall_s, cpu_s, *results, crashes)

    def progress(self) -> str:
        """How long the group has run, with the number of its finished tests or else its last line of output."""
        if collected := recorded(self._results, "collected"):
            done = f"{len(recorded(self._results, 'finished'))} of {len(collected[0])} tests"
        else:
            done = self._output.read_text("utf-8", "replace").strip().rpartition("\n")[2][:80] or "no output yet"
        return f"{self.group.name}: {(time.monotonic() - self._started) / 60:.0f} min, {done}"

    def kill(self) -> None:
        """Kill whatever is left of the group's processes, and print their output."""
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        print(f"== {self.group.name}\n{self._output.read_text('utf-8', 'replace')}", end="", flush=True)


class Listener:
    """Receives the events of a run. This base class ignores them."""

    def starting(self, group: Group) -> None:
        """A group or its retry is about to start."""

    def waiting(self, running: Sequence[GroupProcess]) -> None:
        """These groups are running. This is called ten times a second."""

    def ended(self, ended: GroupResult) -> None:
        """A group or its retry has ended."""


class GroupRunner:
    """Runs test groups in the project folder `root`, and keeps its temporary files in `folder`."""

    def __init__(self, root: Path, folder: Path, at_once: int = sys.maxsize, listener: Listener | None = None) -> None:
        self._listener = listener or Listener()
        self._root = root
        self._at_once = at_once
        self._folder = folder
        self._folder.mkdir(parents=True, exist_ok=True)
        self._times = Path(os.environ.get(timing.VARIABLE) or folder).absolute() / f"run-{time.time_ns()}"
        self._times.mkdir(parents=True)
        self._first: list[GroupResult] = []

    def all(self, groups: Sequence[Group]) -> bool:
        """Run the groups, then the retries one after the other. Return whether all passed and nothing crashed."""
        first = self._first = self._run_concurrently(groups)
        retries = {row.group.name: self._run_concurrently([_retry_of(row)])[0] for row in first if row.may_retry}
        print(f"\nThe {SLOWEST} slowest tests:\n  wall s   CPU s  test")
        for row in sorted(self.times(), key=lambda row: -row["wall"])[:SLOWEST]:
            print(f"{row['wall']:8.1f}{row['cpu']:8.1f}  {row['test']}")
        print("\nRetried tests (each one is a defect):" if retries else "\nNo test was retried.")
        for ended in first:
            if retry := retries.get(ended.group.name):
                for test in ended.not_passed:
                    failed = test in retry.not_passed or (retry.code and not retry.not_passed)
                    print(f"  {'failed again' if failed else 'passed on retry'}: {test}")
        print(f"\n{'group':24}  minutes  CPU minutes  result")
        for ended in (*first, *retries.values()):
            result = {0: "ok", TIMED_OUT: "timed out"}.get(ended.code, f"failed ({ended.code})")
            print(f"{ended.group.name:24}  {ended.wall_s / 60:7.1f}  {ended.cpu_s / 60:11.1f}  {result}")
        if crashes := [crash for ended in (*first, *retries.values()) for crash in ended.crashes]:
            print("\nCrashes (each one fails the run, even if the retry passed):", *crashes, sep="\n  ")
        sys.stdout.flush()
        return not crashes and not any(retries.get(ended.group.name, ended).code for ended in first)

    def verdict_of(self, paths: Sequence[str], group: str = "") -> bool | None:
        """Whether the tests in these files and folders passed at the first attempt, or None if that is not known.

        If several groups run tests from the same folder, `group` names the one that counts.
        """
        results = [ended for ended in self._first if group in ("", ended.group.name)]
        prefixes = tuple(f"{path}{end}" for path in paths for end in ("/", "::"))
        if any(test.startswith(prefixes) for ended in results for test in ended.not_passed):
            return False
        complete = [ended for ended in results if not ended.code or ended.not_passed]
        return any(test.startswith(prefixes) for ended in complete for test in ended.passed) or None

    def times(self) -> list[dict[str, Any]]:
        """The wall and CPU seconds of every test so far."""
        return [json.loads(line) for path in self._times.iterdir() for line in path.read_text("utf-8").splitlines()]

    def _run_concurrently(self, groups: Sequence[Group]) -> list[GroupResult]:
        waiting = list(groups)
        running = []
        ended = []
        try:
            while waiting or running:
                unfinished = {group.name for group in (*waiting, *(one.group for one in running))}
                for group in [group for group in waiting if unfinished.isdisjoint(group.after)]:
                    held = {name for one in running for name in one.group.holds}
                    if len(running) < self._at_once and held.isdisjoint(group.holds):
                        waiting.remove(group)
                        self._listener.starting(group)
                        running.append(GroupProcess(group, self._root, self._folder, self._times))
                time.sleep(0.1)
                self._listener.waiting(running)
                for one in list(running):
                    if result := one.poll():
                        running.remove(one)
                        ended.append(result)
                        self._listener.ended(result)
        finally:
            for one in running:
                one.kill()
        return ended


def _retry_of(ended: GroupResult) -> Group:
    tests = list(dict.fromkeys(ended.not_passed.values()))
    return ended.group._replace(name=ended.group.name + RETRY, tests=tests, workers=1, after=())
