"""The API of `api_case` behind its real server, for whoever asks over a network: it can be away, and a site can lead.

`beside` runs a call of a client while the test goes on.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any, TypeVar

from finality.api.caller_identity import Visitor
from finality.api.http.serve import Server
from finality.lab.stack.tcp_ports import choose_ports
from finality.runtime.telemetry.http_endpoints import Address
from support.api.api_case import CONTRACT, ApiCase
from support.histories.borg_history import Written

__all__ = ["TOKEN", "Elsewhere", "ServedApi", "beside"]

T = TypeVar("T")
TOKEN = "finality_0123456789ab_" + "c" * 64


class ServedApi(ApiCase):
    """Only `TOKEN` is let in. epoch: of its site while that leads, 0 = it does not. port: 0 = any that is free."""

    def __init__(
        self,
        folder: Path,
        events: Iterable[Written],
        site: str = "primary",
        epoch: int = 1,
        port: int = 0,
        contract: object = CONTRACT,
    ) -> None:
        self.epoch = epoch
        self.asked: list[str] = []  # whatever was shown as a token
        super().__init__(folder, events, 1, contract=contract, site=site, sites=lambda patience_s: [self._status(site)])
        self.port = port or choose_ports(1)[0]  # none that an outgoing connection may take while it is away
        self._server: Server | None = None
        self.start()

    def visitor(self, headers: Mapping[str, str], cookies: Mapping[str, str]) -> Visitor | None:
        """See `Access`."""
        self.asked.append(headers.get("authorization", ""))
        return super().visitor(headers, cookies) if self.asked[-1] == f"Bearer {TOKEN}" else None

    @property
    def url(self) -> str:
        """The same after each start."""
        return f"http://127.0.0.1:{self.port}"

    def start(self) -> None:
        """Answer from now on."""
        self.changes.ended = False
        self._server = Server(self.app, Address("127.0.0.1", self.port))

    def stop(self) -> None:
        """Be away."""
        if self._server is not None:
            self.changes.end()
            self._server.close()
            self._server = None

    def close(self) -> None:
        """Stop, and free the files."""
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


class Elsewhere(ThreadingHTTPServer):
    """A server that is not Finality's: it gives each request the same answer, and keeps what was sent."""

    daemon_threads = True

    def __init__(self, status: int, body: bytes = b"", headers: Mapping[str, str] = {}) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.answer = (status, body, headers)
        self.requests: list[tuple[str, dict[str, str], bytes]] = []
        Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    @property
    def url(self) -> str:
        """Where it answers."""
        return f"http://127.0.0.1:{self.server_port}"

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: Elsewhere

    def do_GET(self) -> None:
        self._take()

    def do_POST(self) -> None:
        self._take()

    def log_message(self, *_: object) -> None:
        """Says nothing."""

    def _take(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        self.server.requests.append((self.path, {name.lower(): said for name, said in self.headers.items()}, body))
        status, content, headers = self.server.answer
        self.send_response(status)
        for name, said in {"content-length": str(len(content)), **headers}.items():
            self.send_header(name, said)
        self.end_headers()
        self.wfile.write(content)


def beside(call: Callable[[], T]) -> Future[T]:
    """Run it on a thread of its own, which holds up nobody's end."""
    answer: Future[T] = Future()

    def run() -> None:
        try:
            answer.set_result(call())
        except BaseException as error:
            answer.set_exception(error)

    Thread(target=run, daemon=True).start()
    return answer
