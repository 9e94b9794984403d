"""Runs the parts of `make release-check`, and keeps their results in a file so that a later run can resume.

Only a part whose first attempt succeeds has passed. Its result is written as soon as it ends, so an interruption loses
only the parts that were running.
"""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Sequence
from datetime import UTC, datetime
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from support.runner.groups import RETRY, TIMED_OUT, Group, GroupProcess, GroupResult, GroupRunner, Listener
from support.runner.suites import RECORD, SUITES, digest_of, record_failure, record_pass

__all__ = ["ReleaseCheck"]

PASSED = "passed"
OLDER = "older"  # selects the parts that have not passed at the current commit
MODIFIED = "+modified"
PROGRESS_S = 60


class ReleaseCheck(Listener):
    """The check of the git checkout `root`. `folder` holds `results.json`, and a folder of logs for each run."""

    def __init__(self, root: Path, folder: Path, parts: Sequence[Group], suites_record: Path = RECORD) -> None:
        self._root = root
        self._folder = folder
        self._parts = parts
        self._suites_record = suites_record
        self._file = folder / "results.json"
        self._digests: dict[str, str] = {}
        self._logs = folder
        self._left = 0
        self._reported = time.monotonic()

    def results(self) -> dict[str, dict[str, Any]]:
        """The latest result of each part that has been started."""
        return json.loads(self._file.read_text("utf-8")) if self._file.exists() else {}

    def has_passed(self, name: str) -> bool:
        """Whether the part passed the last time that it ran, at whatever commit."""
        return self.results().get(name, {}).get("result") == PASSED

    def choose(self, patterns: Sequence[str]) -> list[Group]:
        """The parts that match, or else those that have not passed. Raises `SystemExit` for a wrong name."""
        names = [part.name for part in self._parts]
        unpassed = {name for name in names if not self.has_passed(name)}
        chosen = set() if patterns else unpassed
        for pattern in patterns:
            if pattern == OLDER:
                head = self._git("rev-parse", "HEAD")
                chosen |= unpassed | {name for name, row in self.results().items() if row["commit"] != head}
            elif matching := {name for name in names if fnmatchcase(name, pattern)}:
                chosen |= matching
            else:
                raise SystemExit(f"No part matches {pattern!r}. Use a pattern, {OLDER}, or one of: {', '.join(names)}")
        return [part for part in self._parts if part.name in chosen]

    def run(self, parts: Sequence[Group], at_once: int) -> None:
        """Run these parts, and record their results."""
        self._logs = self._folder / datetime.now(UTC).strftime("%Y%m%d-%H%M%S-%f")
        self._left = len(parts)
        print(f"Running {len(parts)} of {len(self._parts)} parts. Their logs are in {self._logs}.", flush=True)
        GroupRunner(self._root, self._logs, at_once, self).all(parts)

    def starting(self, group: Group) -> None:
        """Replace the part's earlier result, so that an interrupted part runs again."""
        _log(f"{group.name} has started.")
        if group.name.endswith(RETRY):
            return
        if group.name in SUITES:
            self._digests[group.name] = digest_of(self._root, group.name)
        started = datetime.now(UTC).isoformat(timespec="seconds")
        row = {"commit": self._commit(), "result": "unfinished", "started": started, "seconds": 0}
        row |= {"failed": [], "retried": [], "skipped": [], "crashes": [], "log": str(self._logs / f"{group.name}.log")}
        self._write(group.name, row | {"outside_data": bool(os.environ.get("FINALITY_DATA"))})

    def waiting(self, running: Sequence[GroupProcess]) -> None:
        """Print the progress once a minute."""
        if time.monotonic() - self._reported >= PROGRESS_S:
            self._reported = time.monotonic()
            _log("; ".join([*(one.progress() for one in running), f"parts left: {self._left}"]))

    def ended(self, ended: GroupResult) -> None:
        """Record the result. A retry only tells an unreliable test from a broken one."""
        name = ended.group.name.removesuffix(RETRY)
        row = self.results()[name]
        row["crashes"] += ended.crashes
        if name != ended.group.name:
            row["retried"] = row["failed"]
            if row["result"] == "failed" and _result_of(ended) == PASSED:
                row["result"] = "needed a retry"
        else:
            self._left -= 1
            row |= {"result": _result_of(ended), "seconds": round(ended.wall_s)}
            row |= {"failed": list(ended.not_passed), "skipped": ended.skipped}
            if self._commit() != row["commit"]:  # The files changed while the part was running.
                row["commit"] = row["commit"].removesuffix(MODIFIED) + MODIFIED
            if name in SUITES and row["result"] == PASSED:
                record_pass(name, self._digests[name], self._suites_record)
            elif name in SUITES:
                record_failure(name, self._suites_record)
        self._write(name, row)
        _log(f"{name}: {row['result']}, after {ended.wall_s / 60:.1f} minutes. Parts left: {self._left}.")

    def table(self) -> str:
        """Every part with its commit and result, followed by the tests that need attention."""
        results = self.results()
        head = self._git("rev-parse", "HEAD")
        lines = ["", f"{'part':20}  {'commit':17}  minutes  result"]
        details = []
        passes = []
        for name in (part.name for part in self._parts):
            if (row := results.get(name)) is None:
                lines.append(f"{name:20}  {'-':17}  {'-':>7}  not run")
                continue
            commit = row["commit"].removesuffix(MODIFIED)
            result = row["result"]
            if result == PASSED:
                passes.append(row["commit"])
                result += " at an older commit" * (commit != head) + " with modified files" * (commit != row["commit"])
            result += ", without FINALITY_DATA" * (not row["outside_data"])
            short = commit[:8] + row["commit"].removeprefix(commit)
            lines.append(f"{name:20}  {short:17}  {row['seconds'] / 60:7.1f}  {result}")
            kinds = {"retried" if row["retried"] else "failed": row["failed"], "skipped": row["skipped"]}
            details += [f"{name}: {kind}: {test}" for kind, tests in kinds.items() for test in tests]
            details += [f"{name}: crash: {crash}" for crash in row["crashes"]]
        summary = f"{len(passes)} of {len(self._parts)} parts have passed, {passes.count(head)} of them at {head[:8]}."
        return "\n".join([*lines, "", *details, summary])

    def _commit(self) -> str:
        """The current commit, marked if the files differ from it. The record of the suites is a result, not code."""
        changes = self._git("status", "--porcelain", "--", ".", f":(exclude,glob)**/{self._suites_record.name}")
        return self._git("rev-parse", "HEAD") + MODIFIED * bool(changes)

    def _git(self, *words: str) -> str:
        return subprocess.check_output(["git", "--no-optional-locks", *words], cwd=self._root, text=True).strip()

    def _write(self, name: str, row: dict[str, Any]) -> None:
        draft = self._file.with_suffix(f".{os.getpid()}")
        draft.write_text(json.dumps(self.results() | {name: row}, indent=1) + "\n", "utf-8")
        draft.replace(self._file)


def _result_of(ended: GroupResult) -> str:
    if ended.crashes:
        return "crashed"
    if ended.code:
        return "timed out" if ended.code == TIMED_OUT else "failed"
    return "ran no test" if ended.group.tests and not ended.passed else PASSED


def _log(text: str) -> None:
    print(f"{datetime.now(UTC):%H:%M:%S} {text}", flush=True)
