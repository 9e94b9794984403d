"""The memory of the Kubernetes collector with 10,000 running Jobs and their Pods, beside that with one Job.

A real Job controller creates the Pods, and the benchmark reports them as running in place of a kubelet. The collector
writes to Kafka and keeps its job index, as it does in the Helm chart.
"""

from __future__ import annotations

import re
import sqlite3
import sys
import tempfile
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from bench.bench_rows import Row, Table
from serve.served import OPTIONS, Served, write_config
from support.cases.running import finality
from support.servers.stack_fixture import running_stack
from support.systems.kubernetes_cluster import Cluster, job_manifest, running_cluster
from support.waiting import until

JOBS = 10_000
_AT_ONCE = 500
_RUNNING = {"running": {"startedAt": "2026-05-04T03:02:01Z"}}


def kubernetes() -> list[Table]:
    """Starts its own cluster and stack, and leaves nothing behind."""
    with ExitStack() as started:
        folder = Path(started.enter_context(tempfile.TemporaryDirectory()))
        cluster = started.enter_context(running_cluster(folder))
        stack = started.enter_context(running_stack("kube", 1))
        config = write_config(
            folder, stack, more=f'[kubernetes]\nenabled = true\nkubeconfig = "{cluster.kubeconfig}"\n'
        )
        site = finality(
            folder / "site.log", config, "serve", *OPTIONS, "--only", "ingest,reconciler", "--partitions", "2"
        )
        started.callback(site.kill)
        Served(site).runs("ingest", "reconciler")
        _run_jobs(cluster, 0, 1)
        idle = _peak_mb(cluster, config, 1)
        for first in range(1, JOBS, _AT_ONCE):
            _run_jobs(cluster, first, min(first + _AT_ONCE, JOBS))
            print(f"kubernetes: {min(first + _AT_ONCE, JOBS):,} of {JOBS:,} Jobs are running", file=sys.stderr)
        full = _peak_mb(cluster, config, JOBS)
    many = Row(f"{JOBS:,} running Jobs with their Pods", full, "MB", note=f"{full / idle:.1f} times as much")
    return [Table("Peak memory of the Kubernetes collector", [Row("one Job with its Pod", idle, "MB"), many])]


def _run_jobs(cluster: Cluster, first: int, end: int) -> None:
    for number in range(first, end):
        job = job_manifest(f"j{number}")
        job["spec"]["template"]["spec"]["nodeName"] = "node-1"
        cluster.request("POST", "/apis/batch/v1/namespaces/default/jobs", job)
    pending = "/api/v1/namespaces/default/pods?fieldSelector=status.phase=Pending"
    for pod in until(
        lambda: len(found := cluster.request("GET", pending)["items"]) == end - first and found, "the Pods"
    ):
        cluster.set_pod(pod, "Running", _RUNNING)


def _peak_mb(cluster: Cluster, config: Path, count: int) -> float:
    """A Job counts as running only once the collector has seen its Pod."""
    index = config.with_name(f"index-{count}.sqlite")

    def running() -> int:
        with suppress(sqlite3.Error), closing(sqlite3.connect(f"file:{index}?mode=ro", uri=True)) as tables:
            return tables.execute("select total(jobs) from kinds where phase = 'RUNNING'").fetchone()[0]
        return 0

    cluster.http.delete("/api/v1/namespaces/default/configmaps/finality-checkpoint")  # It must list everything.
    words = ("run", "kubernetes", "--index", str(index))
    collector = finality(config.with_name("collector.log"), config, *words, fresh=True)
    try:
        until(lambda: running() == count, lambda: f"{count} Jobs, not {running()}: {collector}", timeout_s=600)
        return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{collector.pid}/status").read_text())[0]) / 1_000
    finally:
        collector.stop()
