"""A proxy before a Kafka broker that knows requests by their kind, and spoils the answers to those that a test names.

So a transaction is committed and its client never learns of it, or a block lies in the log while its leader still
waits. What the broker advertises must be the proxy's port: `proxied_stack` brings such a cluster up, one proxy for each
broker. Brokers speak among each other past the proxies.

Source: Kafka protocol guide, request and response headers: size, api key, api version, correlation id; size,
correlation id.
"""

from __future__ import annotations

import asyncio
import struct
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from enum import IntEnum
from pathlib import Path

from finality.lab.stack import Stack
from support.servers.proxy import FaultProxy, Pair

__all__ = ["DROPPED", "Api", "BrokerProxy", "proxied_stack"]

DROPPED = -1.0
_REQUEST = struct.Struct(">hhi")
_ANSWER = struct.Struct(">i")


class Api(IntEnum):
    """Kinds of requests that tests name."""

    PRODUCE = 0
    FETCH = 1
    OFFSET_COMMIT = 8
    INIT_PRODUCER_ID = 22
    END_TXN = 26


class BrokerProxy(FaultProxy):
    """See the module's head. spoilt: how many answers of each kind were delayed or dropped."""

    def __init__(self, target: int = 0) -> None:
        super().__init__(target)
        self.spoilt: Counter[Api] = Counter()
        self._faults: dict[int, float] = {}
        self._asked: dict[Pair, dict[int, int]] = {}  # correlation id -> api key, for each connection

    def spoil(self, api: Api, delay_s: float = DROPPED) -> None:
        """From now on answers of this kind come so much later, or never. Later answers of a connection wait too."""
        self._faults[api] = delay_s

    def heal(self) -> None:
        """Answers pass again."""
        self._faults = {}

    def answered(self, api: int, frame: bytes) -> bytes:
        """An answer of a kind, as it is passed on; a subclass may change it, but not its length."""
        return frame

    async def read(self, reader: asyncio.StreamReader, pair: Pair, is_answer: bool) -> bytes:
        """The next whole frame that is to be passed on."""
        asked = self._asked.setdefault(pair, {})
        while True:
            try:
                size = await reader.readexactly(4)
                frame = await reader.readexactly(int.from_bytes(size, "big"))
            except asyncio.IncompleteReadError:
                self._asked.pop(pair, None)
                return b""
            if not is_answer:
                api, _, correlation = _REQUEST.unpack_from(frame)
                asked[correlation] = api
                return size + frame
            api = asked.pop(_ANSWER.unpack_from(frame)[0], -1)
            delay_s = self._faults.get(api)
            if delay_s is None:
                return size + self.answered(api, frame)
            self.spoilt[Api(api)] += 1
            if delay_s != DROPPED:
                await asyncio.sleep(delay_s)
                return size + frame


@contextmanager
def proxied_stack(
    folder: Path, brokers: int = 1, deadline_s: float = 180.0
) -> Iterator[tuple[Stack, list[BrokerProxy]]]:
    """A stack of one site whose clients reach every broker through a proxy; deleted at the end."""
    with ExitStack() as held:
        proxies = {f"primary-{node}": held.enter_context(BrokerProxy()) for node in range(1, brokers + 1)}
        stack = held.enter_context(
            Stack.start(
                folder,
                "proxied",
                brokers=brokers,
                with_dr=False,
                session_timeout_ms=3_000,
                advertised={name: proxy.port for name, proxy in proxies.items()},
                deadline_s=180.0,
                tied=True,
            )
        )
        for broker in stack.brokers():
            proxies[broker.name].target = broker.port
        yield stack, list(proxies.values())
