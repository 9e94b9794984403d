"""What five services of eight partitions use while nothing happens, and the reconciler under little load.

They are the product's own commands, with log time from ticks. CPU time is read from /proc, so this needs Linux.
"""

from __future__ import annotations

import statistics
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path

from bench.bench_rows import Row, Table, cpu_s_of
from bench.bench_site import Follower, new_site
from finality.core.job_key import partition_of
from finality.core.records import EVENT, KIND
from finality.kafka.client.appender import KafkaAppender
from finality.lab.stack import Stack
from finality.site.open_site import OpenSite
from support.cases.running import finality
from support.histories.borg_history import Written, sample_events

__all__ = ["quiet"]

_SERVICES = ("reconciler", "ingest", "projector", "copier", "standby")
_PARTITIONS = 8
_ROUNDS = 3
_SECONDS = 10
_START_S = 40  # until all have opened what they need
_RATE = 400
_BURST = 40  # events that come together


def _send(site: OpenSite, events: Sequence[Written]) -> None:
    with closing(KafkaAppender(site.kafka, site.names.topic("input"))) as appender:
        began = time.monotonic()
        for first in range(0, len(events), _BURST):
            for key, value in events[first : first + _BURST]:
                appender.append(partition_of(key, _PARTITIONS), key, value, [(KIND, EVENT)])
            time.sleep(max(began + (first + _BURST) / _RATE - time.monotonic(), 0))
        assert appender.flush(30) == 0


def quiet() -> list[Table]:
    """Starts a stack of its own and leaves nothing behind."""
    events, count = sample_events(), _RATE * _SECONDS
    idle: dict[str, list[float]] = {name: [] for name in _SERVICES}
    busy = []
    with ExitStack() as opened:
        folder = Path(opened.enter_context(tempfile.TemporaryDirectory(prefix="finality-bench-")))
        stack = opened.enter_context(Stack.start(folder, "quiet", tied=True))
        site, config = new_site(stack, "quiet", partitions=_PARTITIONS, log_time="ticks")
        running = {name: finality(folder / f"{name}.log", config, "run", name) for name in _SERVICES}
        for one in running.values():
            opened.callback(one.kill)
        time.sleep(_START_S)
        for _ in range(_ROUNDS):
            before = {name: cpu_s_of(one.pid) for name, one in running.items()}
            time.sleep(_SECONDS)
            for name, one in running.items():
                idle[name].append((cpu_s_of(one.pid) - before[name]) / _SECONDS * 100)
        for number in range(_ROUNDS):
            used = cpu_s_of(running["reconciler"].pid)
            _send(site, events[number * count : (number + 1) * count])
            busy.append((cpu_s_of(running["reconciler"].pid) - used) * 1e6 / count)
        assert not [str(one) for one in running.values() if one.code is not None]
        assert opened.enter_context(closing(Follower(site))).count(), "no job got an outcome"
    idle["all five"] = [sum(shares) for shares in zip(*idle.values(), strict=True)]
    rows = [Row(f"{name}, nothing to do", statistics.median(shares), "% of a core") for name, shares in idle.items()]
    rows.append(Row(f"reconciler at {_RATE} events/s", statistics.median(busy), "µs/event", None, f"{_BURST} at once"))
    return [Table(f"Quiet hours, {_PARTITIONS} partitions", rows)]
