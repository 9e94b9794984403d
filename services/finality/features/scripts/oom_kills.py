"""Counts the processes that the kernel has killed for lack of memory in this process's cgroup."""

from __future__ import annotations

from contextlib import suppress

__all__ = ["oom_kills"]


def oom_kills() -> int:
    """Return the number of OOM kills in this process's cgroup so far, or 0 on a system without a memory cgroup."""
    with suppress(OSError, ValueError, LookupError):
        with open("/proc/self/cgroup") as file:
            paths = dict(line.rstrip("\n").split(":", 2)[1:] for line in file)
        counters = f"/memory{paths['memory']}/memory.oom_control" if "memory" in paths else f"{paths['']}/memory.events"
        with open(f"/sys/fs/cgroup{counters}") as file:
            return int(dict(line.split() for line in file)["oom_kill"])
    return 0
