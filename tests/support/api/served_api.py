"""The API of `api_case` behind its real HTTP server. A test can stop it, and can make its site active or standby.

`run_in_background` runs a client's call while the test continues.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

from finality.api.caller_identity import Principal
from finality.api.documents.health import Health
from finality.api.http.serve import Server
from finality.api.intake.destination import health_routes
from finality.lab.stack.tcp_ports import choose_ports
from finality.runtime.telemetry.http_endpoints import Address
from support.api.api_case import CONTRACT, ApiCase
from support.histories.borg_history import EncodedEvent

TOKEN = "finality_0123456789ab_" + "c" * 64


class ServedApi(ApiCase):
    """An API that accepts only `TOKEN`. epoch: the site's epoch, or 0 for a standby. port: 0 picks a free one."""

    def __init__(
        self,
        folder: Path,
        events: Iterable[EncodedEvent],
        site: str = "primary",
        epoch: int = 1,
        port: int = 0,
        contract: object = CONTRACT,
    ) -> None:
        self.epoch = epoch
        self.asked: list[str] = []  # the Authorization header of each request
        health = health_routes(lambda: Health(accepting=True, active=bool(self.epoch), epoch=self.epoch or 1))
        super().__init__(
            folder, events, 1, [health], contract=contract, site=site, sites=lambda timeout_s: [self._status(site)]
        )
        self.port = port or choose_ports(1)[0]  # No outgoing connection can take this port while the server is stopped.
        self._server: Server | None = None
        self.start()

    def principal(self, headers: Mapping[str, str], cookies: Mapping[str, str]) -> Principal | None:
        """See `Access`."""
        self.asked.append(headers.get("authorization", ""))
        return super().principal(headers, cookies) if self.asked[-1] == f"Bearer {TOKEN}" else None

    @property
    def url(self) -> str:
        """The base URL, which stays the same after a restart."""
        return f"http://127.0.0.1:{self.port}"

    def start(self) -> None:
        """Start the server."""
        self.changes.ended = False
        self._server = Server(self.app, Address("127.0.0.1", self.port))

    def stop(self) -> None:
        """Stop the server, so that connections fail."""
        if self._server is not None:
            self.changes.end()
            self._server.close()
            self._server = None

    def close(self) -> None:
        """Stop the server and close the index."""
        self.stop()
        super().close()

    def _status(self, site: str) -> dict[str, Any]:
        role = "active" if self.epoch else "standby"
        return {
            "site": site,
            "role": role,
            "epoch": self.epoch,
            "voters": [],
            "partitions": [],
            "debts": [],
            "unreachable": [],
            "alerts": [],
        }


class FixedResponseServer(ThreadingHTTPServer):
    """A server other than Finality's. It sends the same response to every request, and records the requests."""

    daemon_threads = True

    def __init__(self, status: int, body: bytes = b"", headers: Mapping[str, str] = {}) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.answer = (status, body, headers)
        self.requests: list[tuple[str, dict[str, str], bytes]] = []
        Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    @property
    def url(self) -> str:
        """The base URL."""
        return f"http://127.0.0.1:{self.server_port}"

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: FixedResponseServer

    def do_GET(self) -> None:
        self._take()

    def do_POST(self) -> None:
        self._take()

    def log_message(self, *_: object) -> None:
        """Suppress the request log."""

    def _take(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        self.server.requests.append((self.path, {name.lower(): value for name, value in self.headers.items()}, body))
        status, content, headers = self.server.answer
        self.send_response(status)
        for name, value in {"content-length": str(len(content)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)


def run_in_background[T](call: Callable[[], T]) -> Future[T]:
    """Run the call on a daemon thread, which does not keep the process from exiting."""
    answer: Future[T] = Future()

    def run() -> None:
        try:
            answer.set_result(call())
        except BaseException as error:
            answer.set_exception(error)

    Thread(target=run, daemon=True).start()
    return answer
