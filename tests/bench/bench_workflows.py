"""The memory of the Kubernetes collector while it lists 250 Argo Workflows of 500 running steps each.

The API server is a stand-in in the same process, and the events are encoded and dropped. So the figure includes the
watches, the collector and its checkpoint, but neither a Kafka client nor the job index.
"""

from __future__ import annotations

import re
import tempfile
from collections.abc import Sequence
from pathlib import Path

from bench.bench_rows import Row, Table
from finality.core.event import Event, encode_event
from finality.features.kubernetes.client import Resource
from finality.features.kubernetes.leader_term import Term
from finality.features.kubernetes.streams import Item, Stream
from support.systems.argo_api import collecting, workflow
from support.waiting import until

WORKFLOWS = 250
STEPS = 500
UPDATES = 100
MAX_MB = 300


def workflows() -> list[Table]:
    """Fails if the peak exceeds `MAX_MB`."""

    def send(events: Sequence[Event]) -> None:
        for event in events:
            encode_event(event)

    with (
        tempfile.TemporaryDirectory() as folder,
        collecting(Path(folder), WORKFLOWS, lambda n: workflow(n, STEPS), send) as (context, client, collector),
    ):
        idle = _peak_mb()
        total = WORKFLOWS * (STEPS + 1)
        term = Term(context.kubernetes, client, collector, has_site=False)
        try:
            until(lambda: term.step(lambda: True) >= 0 and collector.sent == total, "all events", timeout_s=600)
        finally:
            term.close(is_leader=False)
        stream = Stream(Resource("argoproj.io", "v1alpha1", "workflows"), "")
        for done in range(1, UPDATES + 1):
            collector.take(Item(stream, "MODIFIED", workflow(0, STEPS, done, 1 + done)))
        collector.commit()
    peak = _peak_mb()
    assert peak < MAX_MB, f"the collector took {peak:.0f} MB"
    rows = [
        Row("peak memory before the list", idle, "MB"),
        Row(f"peak memory with {WORKFLOWS} workflows of {STEPS} steps", peak, "MB"),
        Row(f"{UPDATES} updates that each end one step", collector.sent - total, "events"),
    ]
    return [Table("The Kubernetes collector with large Argo Workflows", rows)]


def _peak_mb() -> float:
    return int(re.findall(r"VmHWM:\s+(\d+)", Path("/proc/self/status").read_text())[0]) * 1_024 / 10**6
