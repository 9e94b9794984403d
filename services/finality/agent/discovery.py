"""Internal. Finds the cgroups of Pods and Slurm jobs. The agent only reads them."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from pathlib import Path

from finality.agent.cgroups import Cgroup, read
from finality.core.results.agent_reports import JobReference

__all__ = ["Discovery", "is_foreign_job"]

_POD = re.compile(r"(?:kubepods-|.*-)?pod([0-9a-f]{8}(?:[-_][0-9a-f]{4}){3}[-_][0-9a-f]{12})(?:\.slice)?")
_SLURM = re.compile(r"job_([0-9]{1,10})")
# The cgroups on the way to a job, for both cgroup drivers of the kubelet and both cgroup plugins of Slurm.
_ON_THE_WAY = re.compile(
    r"(?:kubelet-)?kubepods(?:-burstable|-besteffort)?(?:\.slice)?|burstable|besteffort|kubelet(?:\.slice)?"
    r"|system\.slice|(?:.+_)?slurmstepd\.scope|slurm(?:_.+)?|uid_[0-9]+"
)
_WITHOUT_JOBS = ("system.slice", "kubelet", "kubelet.slice")
_ARRAY = re.compile(rb"(?:^|\0)SLURM_ARRAY_(JOB|TASK)_ID=([0-9]{1,10})(?=\0)")
_DNS_NAME = re.compile(r"[a-z0-9.-]{1,253}")
_DEEPEST = 4


def is_foreign_job(path: str) -> bool:
    """Whether a cgroup path lies within a Pod or a Slurm job."""
    return any(_POD.fullmatch(part) or _SLURM.fullmatch(part) for part in path.split("/"))


class Discovery:
    """top: the cgroup below which it searches. parents: the relative paths of the cgroups that contain jobs."""

    def __init__(self, top: Cgroup, pod_logs: Path) -> None:
        self.top, self._pod_logs = top, pod_logs
        self.parents: dict[str, str] = {}  # with the folder in which their children are listed

    def find_parents(self) -> None:
        """Look for new parents, in the first hierarchy that has each."""
        found: dict[str, str] = {}
        for role in ("memory", "cpuacct", "freezer", "unified"):
            level = [""] if (top := self.top.folders.get(role)) else []
            for _ in range(_DEEPEST):
                level = [
                    f"{path}/{name}" for path in level for name in _names(f"{top}{path}") if _ON_THE_WAY.fullmatch(name)
                ]
                found = {path: f"{top}{path}" for path in level if not path.endswith(_WITHOUT_JOBS)} | found
        self.parents = found

    def children(self) -> set[str]:
        """The relative paths of everything in the parents that looks like a job."""
        return {
            f"{path}/{name}"
            for path, folder in self.parents.items()
            for name in _names(folder)
            if "pod" in name or name.startswith("job_")
        }

    def reference(self, path: str, cgroup: Cgroup) -> JobReference | None:
        """What identifies the job in a cgroup, or None if it is no job. Names can appear after the cgroup."""
        name = path.rpartition("/")[2]
        if pod := _POD.fullmatch(name):
            uid = pod[1].replace("_", "-")
            for entry in _names(str(self._pod_logs)):  # The kubelet calls these folders NAMESPACE_NAME_UID.
                parts = entry.split("_")
                if parts[2:] == [uid] and all(map(_DNS_NAME.fullmatch, parts[:2])):
                    return JobReference("pod", uid, parts[1], parts[0])
            return JobReference("pod", uid)
        if job := _SLURM.fullmatch(name):
            for pid in cgroup.members()[:8]:
                if len(found := dict(_ARRAY.findall(read(f"/proc/{pid}/environ", 1 << 18) or b""))) == 2:
                    return JobReference("slurm", job[1], f"{int(found[b'JOB'])}_{int(found[b'TASK'])}")
            return JobReference("slurm", job[1])
        return None


def _names(folder: str) -> list[str]:
    with suppress(OSError):
        return os.listdir(folder)
    return []
