"""The HTTP server's parser: what it accepts from real clients, and its limit."""

from __future__ import annotations

import socket
from contextlib import closing, suppress
from http.client import HTTPConnection

import pytest
from litestar import Litestar, Request, post

from finality.api.http.serve import Server
from finality.runtime.telemetry.http_endpoints import Address
from support.waiting import TIMEOUT_S


@post("/echo", status_code=200)
async def echo(request: Request) -> bytes:
    return await request.body()


@pytest.fixture(scope="module")
def address():
    with closing(Server(Litestar([echo], logging_config=None), Address("127.0.0.1", 0))) as server:
        yield server.address


def test_a_request_that_offers_http_2_keeps_its_body(address):
    """Java's HTTP client makes this offer by default."""
    offer = {"Connection": "Upgrade, HTTP2-Settings", "Upgrade": "h2c", "HTTP2-Settings": "AAEAAEAAAAIAAAAA"}
    with closing(HTTPConnection(*address, timeout=TIMEOUT_S)) as connection:
        connection.request("POST", "/echo", b"an event", offer)
        assert connection.getresponse().read() == b"an event"


def test_headers_without_an_end_are_rejected(address):
    with socket.create_connection(address, timeout=10) as connection:
        with suppress(ConnectionError):
            connection.sendall(b"POST /echo HTTP/1.1\r\nHost: here\r\nCookie: " + b"x" * 20_000)
        assert connection.recv(100).startswith(b"HTTP/1.1 400")
