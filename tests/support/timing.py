"""A pytest plugin that records the wall time and the CPU time of every test.

The CPU time includes the processes that the test starts. When FINALITY_TEST_TIMES names a folder, each pytest process
appends one JSON line per test to a file in it. `tests/run.py` reads those files to print the slowest tests.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Generator
from pathlib import Path

import pytest

VARIABLE = "FINALITY_TEST_TIMES"
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")


def _tree_ticks(pid: int) -> int:
    """Clock ticks used by a process, by the children it has waited for, and by its living descendants."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        is_jvm = Path(f"/proc/{pid}/comm").read_text().strip() == "java"  # It has many threads and no children.
        threads = [] if is_jvm else os.listdir(f"/proc/{pid}/task")
    except OSError:
        return 0
    ticks = sum(map(int, fields[11:15]))
    for thread in threads:
        try:
            children = Path(f"/proc/{pid}/task/{thread}/children").read_text().split()
        except OSError:
            continue
        ticks += sum(_tree_ticks(int(child)) for child in children)
    return ticks


def cpu_seconds() -> float:
    """CPU time of this process tree. Without /proc, processes that are still running are not counted."""
    return _tree_ticks(os.getpid()) / TICKS_PER_SECOND or sum(os.times()[:4])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Measure one test, including the setup and teardown of its fixtures."""
    folder = os.environ.get(VARIABLE)
    if not folder:
        return (yield)
    wall = time.monotonic()
    cpu = cpu_seconds()
    try:
        return (yield)
    finally:
        row = {"test": item.nodeid, "wall": time.monotonic() - wall, "cpu": max(cpu_seconds() - cpu, 0.0)}
        Path(folder).mkdir(parents=True, exist_ok=True)
        with open(Path(folder) / f"{os.getpid()}.ndjson", "a", encoding="utf-8") as file:
            file.write(json.dumps(row) + "\n")
