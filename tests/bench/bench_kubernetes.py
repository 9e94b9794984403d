"""The memory of the Kubernetes collector with 10,000 open Jobs at a real API server, beside that with none.

The Jobs are suspended, so they have no Pods. The collector reports over HTTP to a server that only counts the events.
"""

from __future__ import annotations

import re
import tempfile
from contextlib import closing
from pathlib import Path

from bench.bench_rows import Row, Table
from support.cases.running import finality
from support.systems.kubernetes_cluster import job_manifest, running_cluster
from support.waiting import until
from support.web.raw_servers import RawServer, response

JOBS = 10_000


def kubernetes() -> list[Table]:
    """Starts its own cluster and leaves nothing behind."""
    with tempfile.TemporaryDirectory() as name, running_cluster(Path(name)) as cluster, closing(RawServer()) as intake:
        intake.reply = lambda request: response(202)
        config = Path(name, "finality.toml")
        config.write_text(f'[kubernetes]\nenabled = true\nkubeconfig = "{cluster.kubeconfig}"\nurl = "{intake.url}"\n')

        def peak_mb(first: int, end: int) -> float:
            for number in range(first, end):
                cluster.ask("POST", "/apis/batch/v1/namespaces/default/jobs", job_manifest(f"j{number}", suspend=True))
            cluster.http.delete("/api/v1/namespaces/default/configmaps/finality-checkpoint")  # It must list them all.
            intake.received.clear()
            collector = finality(Path(name, "collector.log"), config, "run", "kubernetes", fresh=True)
            try:
                until(lambda: sum(row.body.count(b"\n") for row in intake.received) >= end, "all Jobs", patience_s=600)
                return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{collector.pid}/status").read_text())[0]) / 1_000
            finally:
                collector.stop()

        idle, full = peak_mb(0, 1), peak_mb(1, JOBS)
    rows = [Row("one Job", idle, "MB"), Row(f"{JOBS:,} open Jobs", full, "MB", note=f"{full / idle:.1f} times as much")]
    return [Table("Peak memory of the Kubernetes collector", rows)]
