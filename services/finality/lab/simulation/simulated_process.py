"""One simulated process through all its lives: its links, its clock, and what a fault has in store for it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Protocol

from msgspec.structs import replace

from finality.core.records import Record
from finality.lab.simulation.models.kafka import ModelCluster, ModelReader
from finality.lab.simulation.models.network import NetworkLink
from finality.lab.simulation.world import Task, World

__all__ = ["WALL", "DamagedReader", "Loop", "Process"]

WALL = 1_700_000_100_000_000_000  # the wall clock at the beginning


class Loop(Protocol):
    """What every service is."""

    def step(self) -> int:
        """One round."""

    def close(self) -> None:
        """Free what it holds."""


class Process:
    """kafka, far, redis: its ways to the brokers of its site, of the other one, and to the vote store.

    skew: what its clock is wrong by (ns). trap: the step at which a fault waits.
    lies: how many damaged records it will believe."""

    def __init__(self, world: World, name: str) -> None:
        self.name = name
        self.voter = name[:2]
        self.kafka = NetworkLink(world, f"{name}/kafka", 400)
        self.far = NetworkLink(world, f"{name}/far", 5_000)
        self.redis = NetworkLink(world, f"{name}/redis", 150)
        self.skew = 0
        self.trap: tuple[str, Callable[[], None]] | None = None
        self.wakes_at = 0  # from a pause at a step, which outlasts the other faults
        self.lies = 0
        self.has_lied = False
        self.is_stopping = False  # it has received SIGTERM
        self.lives = 0
        self.task: Task | None = None
        self.loop: Loop | None = None
        self.free: list[Callable[[], None]] = []
        self.world = world

    @property
    def life(self) -> str:
        """The name of the present life; reconcilers take it as their boot id."""
        return f"{self.name}.{self.lives}"

    def wall_ns(self) -> int:
        """Its own clock."""
        return WALL + self.world.now + self.skew

    def monotonic_ns(self) -> int:
        """Never goes back."""
        return self.world.now

    def at(self, step: str, partition: int) -> None:
        """A named step: noted, and the place where a fault may wait."""
        self.world.note(step, partition)
        if self.trap is not None and self.trap[0] == step:
            strike, self.trap = self.trap[1], None
            strike()


class DamagedReader(ModelReader):
    """The input reader of a process. On a machine with bad memory it changes the ending of a job."""

    def __init__(self, cluster: ModelCluster, process: Process, starts: Mapping[int, int]) -> None:
        super().__init__(cluster, process.kafka, "input", starts)
        self._process = process

    def poll(self, limit: int, timeout_s: float) -> list[Record]:
        """The records, one of them perhaps damaged."""
        records = super().poll(limit, timeout_s)
        for place, record in enumerate(records):
            if self._process.lies and record.value is not None and b'"SUCCEEDED"' in record.value:
                self._process.lies -= 1
                self._process.has_lied = True
                records[place] = replace(record, value=record.value.replace(b'"SUCCEEDED"', b'"FAILED"'))
        return records
