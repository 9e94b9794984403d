"""Partitions are checked on all usable cores, with the results that one process gives."""

from __future__ import annotations

import os
import signal
from functools import partial
from multiprocessing import active_children
from multiprocessing.context import SpawnProcess

import pytest

from finality.core.errors import Retry
from finality.verify import parallel_checks
from finality.verify.parallel_checks import check_all, is_short_of_memory, usable_cores
from support.histories.shared_checks import check_beside_a_worker
from support.waiting import until


@pytest.fixture(autouse=True)
def _enough_memory(monkeypatch):
    monkeypatch.setattr(parallel_checks, "is_short_of_memory", lambda: False)
    before = set(active_children())
    yield
    assert set(active_children()) <= before


def together(folder, in_worker="", at_home="", progress=lambda done: None):
    check = partial(check_beside_a_worker, folder, os.getpid(), in_worker, at_home)
    return check_all(check, [7, 3, 5], progress, cores=2, alone_s=0)


def test_verdicts_keep_their_order_and_progress_counts_up(tmp_path):
    shown = []
    verdicts = together(tmp_path, progress=shown.append)
    assert [row["partition"] for row in verdicts] == [7, 3, 5]
    assert verdicts[0]["process"] == os.getpid() != verdicts[1]["process"]
    assert verdicts[1]["blocked"] == [signal.SIGINT]
    assert shown == [1, 2, 3]


def test_the_caller_checks_what_a_dead_worker_left(tmp_path):
    assert [row["process"] for row in together(tmp_path, "exit")] == [os.getpid()] * 3


@pytest.mark.parametrize(("at_home", "first"), [("", 3), ("fail", 7)])
def test_the_first_partition_with_an_error_decides(tmp_path, at_home, first):
    with pytest.raises(Retry, match=f"partition {first}"):
        together(tmp_path, "fail", at_home)


def test_an_interruption_ends_a_busy_worker(tmp_path):
    with pytest.raises(KeyboardInterrupt):
        together(tmp_path, "hang", "interrupt")


@pytest.mark.parametrize("alone_s", [0, 600])
def test_a_small_site_starts_no_process_and_none_is_needed(monkeypatch, alone_s):
    started = []

    def refuse(process):
        started.append(process)
        raise BlockingIOError

    def check(partition):
        if not alone_s:
            until(lambda: started, "an attempt to start a worker")
        return {"partition": partition}

    monkeypatch.setattr(SpawnProcess, "start", refuse)
    assert check_all(check, [0, 1], cores=2, alone_s=alone_s) == [{"partition": 0}, {"partition": 1}]
    assert len(started) == (alone_s == 0)


def machine(root, cgroup, files):
    for name, text in {"proc/self/cgroup": cgroup, **{f"sys/fs/cgroup/{key}": files[key] for key in files}}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return root


@pytest.mark.parametrize(
    ("cgroup", "files", "cores"),
    [
        ("", {}, 8),
        ("0::/a/b\n", {"a/b/cpu.max": "max 100000", "a/cpu.max": "250000 100000"}, 3),
        ("0::/\n", {"cpu.max": "1600000 100000"}, 8),
        ("3:cpu,cpuacct:/pod\n", {"cpu/cpu.cfs_quota_us": "50000", "cpu/cpu.cfs_period_us": "100000"}, 1),
        ("3:cpu:/\n", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, 8),
    ],
)
def test_the_affinity_and_the_quota_limit_the_cores(tmp_path, monkeypatch, cgroup, files, cores):
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: set(range(8)), raising=False)
    assert usable_cores(machine(tmp_path, cgroup, files)) == cores


@pytest.mark.parametrize(("limit", "is_short"), [("max", False), ("2000", False), ("1000", True)])
def test_memory_is_short_near_the_limit(tmp_path, limit, is_short):
    files = {"memory.max": limit, "memory.stat": "anon 800\nfile 1100\n"}
    assert is_short_of_memory(machine(tmp_path, "0::/\n", files)) == is_short
