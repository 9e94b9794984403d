"""A namespace on a running stack, for one measurement, and the log's readers that hold its outcomes against the table.

Settings are the product's own (drivers, options and loops are built by the wiring of its commands); only the calls of
`step` are made here, so that nothing but the measured loop uses CPU time of this process.
"""

from __future__ import annotations

import gc
import json
import time
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from finality.core.errors import Failed
from finality.core.log.read_entries import CertifiedEntry, LogView
from finality.kafka.client.reader import KafkaReader
from finality.lab.stack import Stack
from finality.runtime.run_loop import spare_collector
from finality.settings import load_context
from finality.site.open_site import OpenSite, open_site
from finality.site.setup import apply_setup

PARTITIONS = 4
_TIMEOUT_S = 120.0


class Clock:
    """The machine's clocks."""

    def wall_ns(self) -> int:
        """Wall clock."""
        return time.time_ns()

    def monotonic_ns(self) -> int:
        """Monotonic clock."""
        return time.monotonic_ns()


class Spent(NamedTuple):
    """CPU seconds (user + system, of this process with its clients' threads) and wall seconds."""

    cpu_s: float
    wall_s: float


def spare_garbage() -> None:
    """What was made so far stays, and collections are rare, as in the services: a full one over a whole sample takes
    longer than an outcome."""
    gc.collect()
    spare_collector()


def drive(step: Callable[[], object], done: Callable[[], bool], what: str) -> Spent:
    """Call `step` until `done`, and say what that took. Raises `Failed` after two minutes."""
    spare_garbage()
    cpu = time.process_time()
    wall = time.monotonic()
    while not done():
        if step() == 0:
            time.sleep(0.001)  # as the services do
        if time.monotonic() - wall > _TIMEOUT_S:
            raise Failed(f"bench: {what} did not end within {_TIMEOUT_S:.0f} s")
    return Spent(time.process_time() - cpu, time.monotonic() - wall)


def new_site(
    stack: Stack,
    namespace: str,
    voters: Sequence[str] = ("r1",),
    partitions: int = PARTITIONS,
    log_time: str = "events",
    **options: int,
) -> tuple[OpenSite, Path]:
    """A namespace of its own, and the path of its context file."""
    path = write_context(stack, namespace, voters)
    context = load_context(str(path))
    apply_setup(context, partitions, log_time, "primary", memory_days=3650, **options)
    return open_site(context, "primary"), path


def write_context(stack: Stack, namespace: str, voters: Sequence[str] = ("r1",)) -> Path:
    """Write the context file of a namespace, and return its path."""
    path = stack.home / f"{namespace}.toml"
    lines = [line for line in stack.context_path.read_text().splitlines() if not line.startswith("namespace")]
    lines = [f"voters = {json.dumps(list(voters))}" if line.startswith("voters") else line for line in lines]
    path.write_text("\n".join([f'namespace = "{namespace}"', *lines]) + "\n")
    return path


class Follower:
    """Reads the attested log as anybody would: by acceptance. outcomes: effective ones, by job."""

    def __init__(self, site: OpenSite) -> None:
        starts = dict.fromkeys(range(site.genesis.partitions), 0)
        self._reader = KafkaReader(site.kafka, site.names.topic("log"), starts, Clock(), dense=True)
        self.views = {partition: LogView(site.genesis_value, partition, site.home) for partition in starts}
        self.outcomes: dict[str, str] = {}
        self.blocks = self.entries = 0

    @property
    def leaders(self) -> int:
        """Partitions that somebody leads."""
        return sum(1 for view in self.views.values() if view.leaders)

    def read(self, wait_s: float) -> list[tuple[int, CertifiedEntry]]:
        """Entries that came, with their partition."""
        found: list[tuple[int, CertifiedEntry]] = []
        for record in self._reader.poll(2_000, wait_s):
            entries = self.views[record.partition].read(record)
            self.blocks += bool(entries)
            found += [(record.partition, entry) for entry in entries]
        self.entries += len(found)
        return found

    def count(self) -> Counter[str]:
        """Read the log to its end as it now stands: how many jobs ended how."""
        while found := self.read(0.5):
            for _, entry in found:
                if b'"outcome":' in entry.entry:
                    document = entry.decoded()
                    self.outcomes[str(document["job"])] = str(document["outcome"])
        return Counter(self.outcomes.values())

    def close(self) -> None:
        """Free the connection."""
        self._reader.close()
