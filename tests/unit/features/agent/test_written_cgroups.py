"""The controller files of cgroup v2, NUMA and /proc, as samples that follow the kernel's documentation."""

from __future__ import annotations

import errno
import os
import shutil
import signal
import subprocess
from unittest.mock import Mock

import pytest

from finality.core.results.agent_reports import JobPolicy, JobReference
from finality.core.results.node_reports import Point
from finality.features.agent.cgroups import Cgroup, root_cgroup
from finality.features.agent.job_cgroup_discovery import Discovery
from finality.features.agent.node_sampler import Node
from finality.features.agent.node_stability import History
from finality.features.agent.numa import numa_nodes
from finality.features.agent.owned_cgroups import OwnTree
from finality.features.agent.report_queue import Entry
from finality.features.agent.systemd_units import must_stay
from finality.features.agent.usage import Usage
from finality.features.agent.watched_job import WatchedJob
from finality.features.scripts.systemd_unit import managed_path

GB = 1 << 30
NAME = "0-etl@0123456789abcdef"
UID = "0f5e7c1a-1111-4222-8333-444455556666"
PRESSURE = "some avg10=0.00 avg60=0.00 avg300=0.00 total={}\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=1"
POD = {
    "cpu.stat": "usage_usec 2500000\nuser_usec 2000000\nsystem_usec 500000\nnr_throttled 0\nthrottled_usec 0",
    "main/cpu.stat": "usage_usec 2400000\nnr_periods 40\nnr_throttled 9\nthrottled_usec 750000",
    "main/cpuset.cpus.effective": "0-1",
    "pause/cpu.stat": "usage_usec 100000\nthrottled_usec 0",
    "pause/cpuset.cpus.effective": "0-3",
    "cpu.pressure": PRESSURE.format(1_250_000),
    "memory.current": GB,
    "memory.peak": 2 * GB,
    "memory.max": "max",
    "memory.high": GB,
    "memory.swap.current": GB // 2,
    "memory.stat": f"anon {GB - 4096}\nfile 4096\ninactive_anon 0",
    "memory.events": "low 0\nhigh 12\nmax 0\noom 3\noom_kill 2\noom_group_kill 0",
    "memory.numa_stat": f"anon N0={GB // 4} N1={3 * GB // 4}\nfile N0=4096 N1=0",
    "io.stat": "8:16 rbytes=1000 wbytes=200 rios=1 wios=2 dbytes=7 dios=1\n8:0 rbytes=24 wbytes=100 rios=1 wios=1",
}


def written(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(f"{content}\n")


@pytest.fixture
def root(tmp_path):
    written(tmp_path, {"cgroup.controllers": "cpuset cpu io memory"})
    return root_cgroup(tmp_path)


def job_in(root, tmp_path, files):
    written(tmp_path / "pod", files)
    return WatchedJob("pod", root.below("pod"), Entry(JobReference("pod", UID), 0), False, 0)


def summary(job):
    job.sample(5, {}, is_final=True)
    return {name.removeprefix("usage_"): value for name, value in job.summary(5).items() if "active" not in name}


def test_every_cgroup_file_is_read_and_missing_files_give_no_metric(root, tmp_path):
    job = job_in(root, tmp_path, POD)
    wanted = {"cpu_seconds": "2.5", "throttled_seconds": "0.75", "cpu_wait_seconds": "1.25", "oom_kills": "2"}
    wanted |= {"peak_memory_bytes": str(2 * GB), "memory_limit_bytes": str(GB), "over_memory_limit": "1"}
    assert summary(job) == wanted | {"read_bytes": "1024", "written_bytes": "300"}
    (tmp_path / "pod/main/cpu.stat").unlink()
    written(tmp_path / "pod", {"restarted/cpu.stat": "throttled_usec 250000"})
    assert summary(job)["throttled_seconds"] == "1"


def test_nested_quotas_count_once_and_parallel_ones_add_up(root, tmp_path):
    seconds = {"": 16, "a/": 15, "a/inner/": 14, "b/": 0}
    job = job_in(root, tmp_path, {f"{path}cpu.stat": f"throttled_usec {n}000000" for path, n in seconds.items()})
    assert summary(job)["throttled_seconds"] == "16"
    shutil.rmtree(tmp_path / "pod/a")
    written(tmp_path / "pod", {"b/cpu.stat": "throttled_usec 3000000"})
    assert summary(job)["throttled_seconds"] == "18"
    shutil.rmtree(tmp_path / "pod")
    assert summary(job)["throttled_seconds"] == "18"


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize(
    ("counts", "total"),
    [
        ({"9:0": 32, "8:0": 32, "8:16": 32}, 32),
        ({"254:0": 32, "9:0": 32, "8:0": 16, "8:16": 16}, 32),
        ({"254:0": 32, "8:0": 32, "8:16": 32}, 32),
        ({"254:0": 32, "9:0": 32, "8:0": 37, "8:16": 32}, 37),
        ({"8:0": 32, "8:16": 32}, 64),
    ],
)
def test_io_counts_once_through_a_volume_on_a_raid_of_partitions(tmp_path, monkeypatch, version, counts, total):
    folders = {"254:0": "dm-0", "9:0": "md0", "8:0": "sda", "8:1": "sda/sda1", "8:16": "sdb"}
    written(tmp_path, {f"{folder}/dev": device for device, folder in folders.items()} | {"sda/sda1/partition": 1})
    links = {"dm-0/slaves/md0": "md0", "md0/slaves/sda1": "sda/sda1", "md0/slaves/sdb": "sdb"}
    for link, target in (links | folders).items():
        (tmp_path / link).parent.mkdir(exist_ok=True)
        (tmp_path / link).symlink_to(tmp_path / target)
    monkeypatch.setattr("finality.features.agent.block_devices._DEVICES", str(tmp_path))
    name, role, line = {
        1: ("blkio.throttle.io_service_bytes_recursive", "blkio", "{0} Read {1}\n{0} Write {2}\n{0} Total 999"),
        2: ("io.stat", "unified", "{0} rbytes={1} wbytes={2} rios=1 wios=1"),
    }[version]
    written(tmp_path, {name: "\n".join(line.format(device, 2 * n, n) for device, n in counts.items())})
    usage = Usage(Cgroup({role: str(tmp_path)}), is_own=True)
    usage.sample()
    assert usage.values == {"read_bytes": 2 * total, "written_bytes": total}


def test_page_cache_at_the_limit_is_not_above_it(root, tmp_path):
    files = {"memory.stat": f"anon 4096\nfile {GB}", "memory.swap.current": 0, "memory.events": "oom_kill 0"}
    assert summary(job_in(root, tmp_path, POD | files))["over_memory_limit"] == "0"


@pytest.mark.parametrize(("cores", "flags"), [("0-1", [0, 0, 1]), ("2-3", [0, 0, 0]), ("0-3", [0, 0, 0])])
def test_lasting_remote_memory_is_a_loss_of_locality(root, tmp_path, cores, flags):
    written(tmp_path / "numa", {"node0/cpulist": "0-1"})
    assert numa_nodes(tmp_path / "numa") == {}
    written(tmp_path / "numa", {"node1/cpulist": "2,3"})
    job = job_in(root, tmp_path, POD | {"main/cpuset.cpus.effective": cores})
    for flag in flags:
        job.check_locality(numa_nodes(tmp_path / "numa"))
        assert summary(job)["numa_lost"] == str(flag)


def test_limits_are_written_and_undone_and_only_for_a_job(root, tmp_path):
    names = ("cpu.weight", "cpu.max", "cpuset.cpus")
    written(tmp_path / "own", {"cpuset.cpus.effective": "0-3", **{f"{NAME}/{name}": "" for name in names}})
    tree = OwnTree(root, "/own", pins=True)

    def limits():
        return [(tmp_path / "own" / NAME / name).read_text().strip() for name in names]

    assert tree.limit(NAME, JobPolicy("critical", 150, (2, 3, 9))) == []
    assert limits() == ["10000", "150000 100000", "2,3"]
    assert tree.limit(NAME, JobPolicy("batch", 0, (9,))) == ["cores"]
    tree.undo()
    assert limits() == ["100", "max 100000", ""]
    for name in ("", "..", f"{NAME}/../..", "system.slice"):
        with pytest.raises(ValueError, match="not the name"):
            tree.freeze(name, True)


@pytest.mark.parametrize(
    ("listing", "stays"),
    [
        ("0::/system.slice/backup.service", True),
        ("0::/system.slice/cron-backup.service/payload", True),
        ("0::/user.slice/user-1000.slice/user@1000.service/app.slice/run-r1.scope", True),
        ("4:memory:/\n1:name=systemd:/system.slice/backup.service\n0::/", True),
        ("1:name=systemd:/system.slice/backup.service", True),
        ("0::/system.slice/cron.service", False),
        ("0::/user.slice/user-1000.slice/session-c3.scope", False),
        ("1:name=systemd:/\n0::/batch", False),
        ("", False),
    ],
)
def test_a_command_stays_in_any_unit_but_those_of_cron_and_sessions(listing, stays):
    assert must_stay(managed_path(listing), os.getpid()) == stays


def test_jobs_are_found_in_the_usual_layouts(root, tmp_path):
    slug = UID.replace("-", "_")
    jobs = {
        f"kubepods/pod{UID}": UID,
        f"kubepods/besteffort/pod{UID}": UID,
        f"kubepods.slice/kubepods-pod{slug}.slice": UID,
        f"kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod{slug}.slice": UID,
        f"kubelet.slice/kubelet-kubepods.slice/kubelet-kubepods-pod{slug}.slice": UID,
        "system.slice/slurmstepd.scope/job_17": "17",
        "system.slice/n1_slurmstepd.scope/s0123456789ABC": "s0123456789ABC",
        "slurm_n1/uid_1000/job_18": "18",
    }
    for path in (*jobs, "system.slice/podman.service", "user.slice/job_3", "system.slice/slurmstepd.scope/system"):
        (tmp_path / path).mkdir(parents=True)
    discovery = Discovery(root, tmp_path / "logs")
    discovery.find_parents()
    found = {path[1:]: discovery.reference(path, root.below(path)) for path in discovery.children()}
    assert {path: reference.id for path, reference in found.items() if reference} == jobs


def test_the_node_reports_load_pressure_drift_and_shortage(tmp_path):
    node = Node(History(), 0.15, proc=str(tmp_path))
    busy = 0
    stalled = 0
    for tick in range(0, 6 * 60 + 1, 10):
        busy = busy + (200 if (tick - 1) // 60 % 2 else 600)
        stalled = stalled + 1_000_000
        files = {
            "stat": f"cpu  {busy} 0 0 {100 * tick + 1000 - busy} 0 0 0 0 0 0",
            "pressure/io": PRESSURE.format(stalled),
        }
        written(tmp_path, files | {"meminfo": "MemTotal:  1000 kB\nMemFree:  1 kB\nMemAvailable:  600 kB"})
        node.sample(tick, 10_000 + tick)
    report = node.report("n1", 10_360)
    assert report.cpu == 0.4
    assert report.memory == 0.4
    assert report.pressure.io == 0.1
    assert report.pressure.cpu is None
    assert report.load is None
    assert len(report.history) == 6
    assert report.stable_seconds == 360
    assert report.cpu_drift > 0
    for tick, available, is_short in ((361, 100, True), (366, 170, True), (367, 600, True), (370, 600, False)):
        written(tmp_path, {"meminfo": f"MemTotal:  1000 kB\nMemAvailable:  {available} kB"})
        node.sample(tick, 10_000 + tick)
        assert bool(node.shortage) == is_short
    assert node.report("n1", 10_370).disturbance == "memory was short"
    assert node.history.stability(10_370) == (0, 180, 1)


def test_drift_and_stability_follow_their_definitions():
    history = History()
    for minute, cpu in enumerate((0.2, 0.6) * 3):
        assert minute == 5 or history.cpu_drift(60 * minute) is None
        history.add(Point(60 * minute, cpu))
    assert history.cpu_drift(300) == 0.5
    assert history.cpu_drift(9_000) is None
    for now, boot in ((100, "a"), (400, "a"), (500, "b"), (600, "b"), (1_000, "b"), (1_200, "b")):
        history.note(now, boot, "")
    assert history.stability(1_200) == (200, 200, 2)
    assert history.disturbance == "the agent was not running"
    assert history.stability(8 * 86_400)[2] == 0


@pytest.mark.parametrize("lacking", [None, "python", "kernel"])
def test_a_job_is_signalled_with_or_without_process_descriptors(root, tmp_path, monkeypatch, lacking):
    if lacking == "python":
        monkeypatch.delattr(os, "pidfd_open", raising=False)
    elif lacking == "kernel":
        monkeypatch.setattr(os, "pidfd_open", Mock(side_effect=OSError(errno.ENOSYS, "no such call")), raising=False)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as job:
        written(tmp_path / "own" / NAME, {"cgroup.procs": job.pid})
        OwnTree(root, "own", pins=False).signal(NAME, signal.SIGTERM)
    assert job.returncode == -signal.SIGTERM
