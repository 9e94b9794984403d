"""Additions to the lab's proxy: a seeded fault schedule that makes failures reproducible, and a high-latency link."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Iterator
from typing import NamedTuple

from finality.lab.proxy import FaultProxy, Mode, Pair

__all__ = ["FaultPeriod", "FaultProxy", "LatencyProxy", "Mode", "Pair", "Schedule"]


class FaultPeriod(NamedTuple):
    """A proxy mode and its duration."""

    mode: Mode
    seconds: float


class Schedule:
    """An endless, seeded sequence of periods that alternate between a fault and normal operation."""

    def __init__(self, seed: int, longest_s: float = 1.0) -> None:
        self._chance = random.Random(seed)
        self._longest_s = longest_s

    def __iter__(self) -> Iterator[FaultPeriod]:
        faults = [mode for mode in Mode if mode is not Mode.CALM]
        while True:
            yield FaultPeriod(self._chance.choice(faults), self._chance.uniform(0.05, self._longest_s))
            yield FaultPeriod(Mode.CALM, self._chance.uniform(0.05, self._longest_s))


class LatencyProxy(FaultProxy):
    """A high-latency link: all data arrives `delay_s` later, however much is in flight."""

    async def _pump(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, pair: Pair, is_answer: bool
    ) -> None:
        line: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
        now = asyncio.get_running_loop().time

        async def take() -> None:
            while chunk := await reader.read(65_536):
                line.put_nowait((now() + self.delay_s, chunk))
            line.put_nowait((now() + self.delay_s, b""))

        async def give() -> None:
            while True:
                due, chunk = await line.get()
                await asyncio.sleep(due - now())
                if not chunk:
                    raise ConnectionResetError
                writer.write(chunk)
                await writer.drain()

        await asyncio.gather(take(), give())
