"""How many cores and how much memory this process may use, also inside a container."""

from __future__ import annotations

import math
import os
from collections.abc import Iterator
from pathlib import Path

__all__ = ["is_short_of_memory", "usable_cores"]

_ROOT = Path("/")
_RESERVE = 0.25  # the share of the memory that must be free


def usable_cores(root: Path = _ROOT) -> int:
    """The cores in the CPU affinity, or fewer if a cgroup has a lower quota. `root` contains `proc` and `sys`."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    for folder in _cgroups(root, "cpu"):
        limit = _numbers(folder / "cpu.max") or _numbers(folder / "cpu.cfs_quota_us", folder / "cpu.cfs_period_us")
        if len(limit) == 2 and limit[1]:
            cores = min(cores, math.ceil(limit[0] / limit[1]))
    return max(1, cores)


def is_short_of_memory(root: Path = _ROOT) -> bool:
    """Whether less than a quarter of the machine's memory or of a cgroup's limit is free. False if that is unknown."""
    machine = _table(root / "proc/meminfo")
    if machine.get("MemAvailable:", math.inf) < _RESERVE * machine.get("MemTotal:", 0):
        return True
    for folder in _cgroups(root, "memory"):
        limit = _numbers(folder / "memory.max") or _numbers(folder / "memory.limit_in_bytes")
        used = _table(folder / "memory.stat")  # The page cache does not count, because the kernel can reclaim it.
        if limit and used.get("anon", used.get("total_rss", 0)) > (1 - _RESERVE) * limit[0]:
            return True
    return False


def _cgroups(root: Path, controller: str) -> Iterator[Path]:
    """The folders of this process's cgroup and of those above it, under cgroup v1 and v2."""
    for line in _text(root / "proc/self/cgroup").splitlines():
        controllers, _, path = line.partition(":")[2].partition(":")
        if not controllers or controller in controllers.split(","):
            own = Path(path.lstrip("/"))
            mount = root / "sys/fs/cgroup" / (controller if controllers else "")
            yield from (mount / level for level in (own, *own.parents))


def _numbers(*files: Path) -> list[int]:
    """Return the integers in cgroup limit files, or an empty list if a file specifies no limit, with `max` or -1."""
    words = [word for file in files for word in _text(file).split()]
    return [int(word) for word in words] if all(word.isdecimal() for word in words) else []


def _table(file: Path) -> dict[str, int]:
    rows = (line.split() for line in _text(file).splitlines())
    return {row[0]: int(row[1]) for row in rows if len(row) > 1 and row[1].isdecimal()}


def _text(file: Path) -> str:
    try:
        return file.read_text("utf-8", "replace")
    except OSError:
        return ""
