"""Runs the API's uvicorn server on its own thread, next to the loop that updates the job index."""

from __future__ import annotations

import asyncio
import logging
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Thread
from typing import Any

import uvicorn

from finality.api.access.connection_owner import MarkCallers
from finality.api.http.compression import Compressing
from finality.api.http.limits import OPERATIONS
from finality.api.http.ping_arrival_time import TimedProtocol
from finality.core.errors import UsageError
from finality.runtime.certificates import check_certificate
from finality.runtime.log_lines import LibraryLines
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.http_endpoints import Address

__all__ = ["Server", "check_certificate"]

_GRACE_S = 5  # How long requests in progress may take during shutdown.
_BACKLOG = 1024
_THREADS = OPERATIONS + 16  # Other requests are still served while the maximum number of operations is waiting.


class _CalmServer(uvicorn.Server):
    """A uvicorn server that checks for shutdown twice a second instead of ten times, to use less CPU when idle."""

    async def main_loop(self) -> None:
        """Run until shutdown is requested. `on_tick(0)` also refreshes the `Date` header."""
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(_THREADS, "request"))
        while not await self.on_tick(0):
            await asyncio.sleep(0.5)


class Server:
    """An HTTP server that runs on its own thread until `close`. `cert` and `key` are PEM files, and empty for plain
    HTTP.

    Raises `UsageError` for an address or a certificate that cannot be used. `kept` holds listening sockets that outlast
    a server, so that connections wait while it is replaced.
    """

    def __init__(
        self,
        app: Any,
        address: Address,
        cert: str = "",
        key: str = "",
        kept: dict[tuple[str, int], socket.socket] | None = None,
    ) -> None:
        if kept is not None and address not in kept:
            kept[address] = _listen(address)
        self._socket = _listen(address) if kept is None else kept[address].dup()
        self.address = Address(address.host, self._socket.getsockname()[1])
        check_certificate(cert, key)
        said = logging.getLogger("uvicorn")
        said.handlers = [LibraryLines(SERVICE_LOG, "http_server")]
        said.propagate = False
        said.setLevel(logging.WARNING)
        self._server = _CalmServer(
            uvicorn.Config(
                MarkCallers(Compressing(app)),
                http=TimedProtocol,
                log_config=None,
                access_log=False,
                server_header=False,
                lifespan="on",
                timeout_graceful_shutdown=_GRACE_S,
                timeout_keep_alive=30,
                ssl_certfile=cert or None,
                ssl_keyfile=key or None,
                proxy_headers=False,
                ws="none",
            )
        )
        self._thread = Thread(target=self._server.run, args=([self._socket],), name="http", daemon=True)
        self._thread.start()

    @property
    def lives(self) -> bool:
        """Whether the server is running or starting."""
        return self._thread.is_alive()

    def close(self) -> None:
        """Stop accepting requests, let those in progress finish, and close the socket."""
        self._server.should_exit = True
        self._thread.join(_GRACE_S + 2)
        with suppress(OSError):
            self._socket.close()


def _listen(address: Address) -> socket.socket:
    family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
    try:
        made = socket.create_server(address, family=family, backlog=_BACKLOG)
    except OSError as error:
        raise UsageError(f"--listen {address}: {error.strerror or error}; use a free address on this machine") from None
    # asyncio sets TCP_NODELAY only on sockets with an explicit protocol. Without it, each response waits 40 ms for an
    # ACK.
    return socket.socket(family, socket.SOCK_STREAM, socket.IPPROTO_TCP, fileno=made.detach())
