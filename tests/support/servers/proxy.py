"""What tests add to the proxy of the lab: a schedule of faults from a seed, so that a failing run can be had again, and
a long line."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Iterator
from typing import NamedTuple

from finality.lab.proxy import FaultProxy, Mode, Pair

__all__ = ["Distance", "FaultProxy", "Mode", "Pair", "Schedule", "Turn"]


class Turn(NamedTuple):
    """A mode for so many seconds."""

    mode: Mode
    seconds: float


class Schedule:
    """An endless run of turns, the same for the same seed: a fault, then calm, and so on."""

    def __init__(self, seed: int, longest_s: float = 1.0) -> None:
        self._chance = random.Random(seed)
        self._longest_s = longest_s

    def __iter__(self) -> Iterator[Turn]:
        faults = [mode for mode in Mode if mode is not Mode.CALM]
        while True:
            yield Turn(self._chance.choice(faults), self._chance.uniform(0.05, self._longest_s))
            yield Turn(Mode.CALM, self._chance.uniform(0.05, self._longest_s))


class Distance(FaultProxy):
    """A long line: everything arrives `delay_s` later, however much is on its way."""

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
