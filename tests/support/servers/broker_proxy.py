"""A proxy for a Kafka broker that delays or drops the responses to selected request types.

With it, a transaction can commit without its client learning of it, or a block can be in the log while its leader still
waits. The broker must advertise the proxy's port. `proxied_stack` starts such a cluster, with one proxy per broker.
Traffic between brokers bypasses the proxies.

Source: Kafka protocol guide. A request header has size, API key, API version and correlation ID. A response header has
size and correlation ID.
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

DROPPED = -1.0
_REQUEST = struct.Struct(">hhi")
_ANSWER = struct.Struct(">i")
_HEADER_BYTES = 200
_BROKERS_AT = 9  # in a Metadata response since version 9, after the correlation ID, its tags and the throttle time


class Api(IntEnum):
    """The request types that tests can select."""

    PRODUCE = 0
    FETCH = 1
    METADATA = 3
    OFFSET_COMMIT = 8
    INIT_PRODUCER_ID = 22
    END_TXN = 26


class BrokerProxy(FaultProxy):
    """fault_counts: the number of delayed or dropped responses of each type."""

    def __init__(self, target: int = 0) -> None:
        super().__init__(target)
        self.fault_counts: Counter[Api] = Counter()
        self._faults: dict[int, float] = {}
        self._pending: dict[Pair, dict[int, int]] = {}  # correlation id -> api key, for each connection
        self._requests: dict[Pair, bytes] = {}  # the start of each connection's last request, with its client's ID
        self._misled_client: bytes | None = None

    def delay_or_drop(self, api: Api, delay_s: float = DROPPED) -> None:
        """From now on, delay or drop the responses of this type.

        A delay also holds up the connection's later responses.
        """
        self._faults[api] = delay_s

    def list_no_broker(self, client: str) -> None:
        """From now on, remove the only broker from the Metadata responses to clients whose ID contains this text."""
        self._misled_client = client.encode()

    def heal(self) -> None:
        """Stop delaying, dropping and changing responses."""
        self._misled_client = None
        self._faults = {}

    def rewrite_response(self, api: int, frame: bytes) -> bytes:
        """Return the response frame to forward. A subclass may change its content, but not its length."""
        return frame

    async def read(self, reader: asyncio.StreamReader, pair: Pair, is_answer: bool) -> bytes:
        """The next complete frame to forward."""
        asked = self._pending.setdefault(pair, {})
        while True:
            try:
                size = await reader.readexactly(4)
                frame = await reader.readexactly(int.from_bytes(size, "big"))
            except asyncio.IncompleteReadError:
                self._pending.pop(pair, None)
                self._requests.pop(pair, None)
                return b""
            if not is_answer:
                api, _, correlation = _REQUEST.unpack_from(frame)
                asked[correlation] = api
                self._requests[pair] = frame[:_HEADER_BYTES]
                return size + frame
            api = asked.pop(_ANSWER.unpack_from(frame)[0], -1)
            client = self._misled_client
            if api == Api.METADATA and client is not None and client in self._requests.get(pair, b""):
                frame = _without_the_broker(frame)
                return len(frame).to_bytes(4, "big") + frame
            delay_s = self._faults.get(api)
            if delay_s is None:
                return size + self.rewrite_response(api, frame)
            self.fault_counts[Api(api)] += 1
            if delay_s != DROPPED:
                await asyncio.sleep(delay_s)
                return size + frame


def _without_the_broker(frame: bytes) -> bytes:
    """A broker's entry has an ID, a host with its length plus one, a port, no rack and no tags."""
    assert frame[_BROKERS_AT] == 2, "a compact array starts with its length plus one"
    host_at = _BROKERS_AT + 5
    return frame[:_BROKERS_AT] + b"\1" + frame[host_at + frame[host_at] + 6 :]


@contextmanager
def proxied_stack(
    folder: Path, brokers: int = 1, deadline_s: float = 180.0
) -> Iterator[tuple[Stack, list[BrokerProxy]]]:
    """Yield a one-site stack whose clients reach every broker through a proxy. It is deleted afterwards."""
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
