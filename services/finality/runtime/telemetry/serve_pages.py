"""The pages of a running service: `/metrics` for Prometheus, `/livez` and `/readyz` for whoever supervises it.

Served beside the loop, by threads that only read numbers. Reading is all that is offered; there is no login, so the
address is this machine's own unless another one is named. At most `_MOST` requests are served at once, each within
`_PATIENCE_S`; further ones are closed at once.
"""

from __future__ import annotations

import re
import socket
from collections.abc import Callable, Iterable
from socketserver import ThreadingMixIn
from threading import BoundedSemaphore, Thread
from typing import Any, NamedTuple
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from prometheus_client import CollectorRegistry, make_wsgi_app

from finality.core.errors import UsageError
from finality.runtime.telemetry.pulse import Pulse

__all__ = ["Address", "address_of", "serve_pages"]

_MOST = 16
_PATIENCE_S = 5.0
_TEXT = (("Content-Type", "text/plain; charset=utf-8"), ("Cache-Control", "no-store"))


class Address(NamedTuple):
    """Where to listen. port 0: a free one."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def address_of(text: str, option: str = "--http") -> Address:
    """`9464`, `:9464`, `0.0.0.0:9464`, `[::1]:9464`. Raises `UsageError`, which names the option."""
    found = re.fullmatch(r"(?:(\[[0-9a-fA-F:.]+\]|[^\[\]:\s]*):)?([0-9]{1,5})", text)
    if found is None or int(found[2]) > 65_535:
        raise UsageError(f"{option} {text!r}: write a port, or host:port, such as 9464 or 0.0.0.0:9464")
    return Address((found[1] or "127.0.0.1").strip("[]"), int(found[2]))


class _Server(ThreadingMixIn, WSGIServer):
    daemon_threads = True

    def __init__(self, *words: Any) -> None:
        self._free = BoundedSemaphore(_MOST)
        super().__init__(*words)

    def server_bind(self) -> None:
        """Without asking for the machine's name, which may take long where no name server answers."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)
        self.server_address = self.socket.getsockname()
        self.server_name, self.server_port = str(self.server_address[0]), int(self.server_address[1])
        self.setup_environ()

    def process_request(self, request: Any, client_address: Any) -> None:
        """Give a request its thread, or close it where too many are served."""
        if self._free.acquire(blocking=False):
            super().process_request(request, client_address)
        else:
            self.shutdown_request(request)

    def process_request_thread(self, request: Any, client_address: Any) -> None:
        """Serve one request."""
        try:
            super().process_request_thread(request, client_address)
        finally:
            self._free.release()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Somebody hung up: no news."""


class _ServerV6(_Server):
    address_family = socket.AF_INET6


class _Handler(WSGIRequestHandler):
    timeout = _PATIENCE_S

    def log_message(self, *words: Any) -> None:
        """Probes come every second; nobody reads that."""

    def address_string(self) -> str:
        """Without asking a name server."""
        return str(self.client_address[0])


def _pages(pulse: Pulse, registry: CollectorRegistry) -> WSGIApplication:
    metrics: WSGIApplication = make_wsgi_app(registry)
    checks: dict[str, Callable[[], str]] = {"/livez": pulse.lacks_life, "/readyz": pulse.lacks_readiness}

    def answer(environ: WSGIEnvironment, start: StartResponse) -> Iterable[bytes]:
        path = environ["PATH_INFO"]
        if environ["REQUEST_METHOD"] not in ("GET", "HEAD"):
            start("405 Method Not Allowed", [*_TEXT, ("Allow", "GET, HEAD")])
            return [b"only GET\n"]
        if path == "/metrics":
            return metrics(environ, start)
        if path not in checks:
            start("404 Not Found", [*_TEXT])
            return [b"here are /metrics, /livez and /readyz\n"]
        lacks = checks[path]()
        start("503 Service Unavailable" if lacks else "200 OK", [*_TEXT])
        return [f"{lacks or 'ok'}\n".encode()]

    return answer


def serve_pages(address: Address, pulse: Pulse, registry: CollectorRegistry) -> Address:
    """Serve until the process ends; where. Raises `UsageError` for an address that cannot be had."""
    kind = _ServerV6 if ":" in address.host else _Server
    try:
        server = make_server(*address, _pages(pulse, registry), kind, _Handler)
    except OSError as error:
        raise UsageError(f"--http {address}: {error.strerror or error}; use a free address on this machine") from None
    Thread(target=server.serve_forever, name="pages", daemon=True).start()
    return Address(address.host, server.server_port)
