"""Anonymous access ends permanently with the first token or issuer, and never extends to proxied requests."""

from __future__ import annotations

import json
import os
import socket
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from litestar import Litestar

from finality.api.access import access_of, build_authenticator, proxy_detection
from finality.api.access.authenticator import Gate
from finality.api.access.session_routes import session_routes
from finality.api.access.token_refresher import TokenRefresher
from finality.api.access.tokens import TOKEN
from finality.api.caller_identity import EVERYBODY
from finality.api.http import serve
from finality.api.http.error_responses import HANDLERS
from finality.core.errors import DependencyError
from finality.core.notes import Notes, note_key
from finality.kafka.notes_topic import NotesAbsent
from finality.runtime.telemetry.http_endpoints import Address
from finality.settings import Context, Site
from support.api.gate_case import DAY_NS, GateCase
from support.api.kept_notes import InMemoryNotes
from support.waiting import until

LOCAL = {"host": "127.0.0.1:8080"}
WWW_DATA = 33


def is_open(gate: Gate, headers: dict[str, str] = LOCAL) -> bool:
    assert gate.principal(headers, {}) == gate.sender(headers)
    return gate.principal(headers, {}) == EVERYBODY


def restarted(case: GateCase, days: int) -> Gate:
    """The gate of a new process, or of another site, that reads the compacted notes some days later."""
    case.now += days * DAY_NS
    return Gate(TokenRefresher(case.kept.read_again(case.now), case), None, case, is_local=True)


@pytest.mark.parametrize("ending", ["removed", "expired"])
def test_anonymous_access_does_not_return_after_the_last_token(ending: str) -> None:
    case = GateCase(is_local=True)
    assert is_open(case.gate)
    assert is_open(restarted(case, 1))
    made = case.add("admin", None, ends=case.now + DAY_NS if ending == "expired" else 0)
    if ending == "removed":
        case.remove(made)
    assert not is_open(case.gate)
    for days in (2, 800):
        gate = restarted(case, days)
        assert not is_open(gate)
        assert "finality api token add" in gate.advice
    assert not any(key.startswith(b"token") for key in case.kept.notes.lacking("new", case.now)), "compacted away"
    again = case.add("admin", None)
    assert case.gate.principal({"authorization": f"Bearer {again.text}"}, {}) is not None


def test_anonymous_access_does_not_return_when_the_issuer_is_removed_from_the_configuration() -> None:
    issuer: Any = object()
    assert not is_open(restarted(GateCase(issuer, is_local=True), 800))


def test_a_token_that_an_earlier_release_removed_still_ends_anonymous_access() -> None:
    case = GateCase()
    case.kept.notes.put_note(note_key(TOKEN, "0123456789ab"), None, case.now)
    assert not is_open(restarted(case, 1))


@pytest.mark.parametrize(("there", "opens"), [("token", False), ("nothing", True), ("no topic", True)])
def test_a_site_stays_closed_until_it_has_read_the_other_sites_notes(
    there: str, opens: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = GateCase()
    answers = []
    if there == "token":
        other.add("admin")

    def read_notes(*_: object) -> tuple[Notes, dict[str, Any]]:
        if not answers:
            raise DependencyError("primary is unreachable")
        if there == "no topic":
            raise NotesAbsent("the topic is missing")
        return other.kept.notes, {}

    monkeypatch.setattr(build_authenticator, "read_notes", read_notes)
    monkeypatch.setattr(build_authenticator, "_ASK_S", 0.01)
    site = Site({"bootstrap.servers": "unused"})
    gate = access_of(Context(sites={"primary": site, "dr": site}), "dr", is_local=True, notes=InMemoryNotes())
    try:
        assert not is_open(gate)
        assert "another site is unreachable" in gate.advice
        answers.append(True)
        until(lambda: "unreachable" not in gate.advice, "the other site's notes")
        assert is_open(gate) == opens
    finally:
        gate.close()


@pytest.mark.parametrize("name", ["forwarded", "via", "x-forwarded-for", "x-forwarded-proto", "x-real-ip"])
def test_a_request_with_a_forwarding_header_is_not_local(name: str) -> None:
    assert not is_open(GateCase(is_local=True).gate, {**LOCAL, name: "127.0.0.1"})


class Served:
    """The session endpoints behind the real HTTP server. `user` is reported as the owner of every connection."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.case = GateCase(is_local=True)
        self.user: int | None = None
        monkeypatch.setattr(serve, "MarkProxied", lambda app: proxy_detection.MarkProxied(app, lambda *_: self.user))
        app = Litestar([session_routes(self.case.gate)], exception_handlers=HANDLERS, logging_config=None)
        self.server = serve.Server(app, Address("127.0.0.1", 0))

    def ask(self, version: str, token: str = "", more: str = "") -> str:
        """The response to a request with the headers that a plain nginx `proxy_pass` sends."""
        body = json.dumps({"token": token}) if token else ""
        head = f"{'POST' if token else 'GET'} /api/v1/session HTTP/{version}\r\nHost: {self.server.address}\r\n"
        with socket.create_connection(self.server.address, timeout=20) as connection:
            connection.sendall(f"{head}Connection: close\r\nContent-Length: {len(body)}\r\n{more}\r\n{body}".encode())
            return connection.makefile().read().lower()


@pytest.fixture
def served(monkeypatch: pytest.MonkeyPatch) -> Iterator[Served]:
    found = Served(monkeypatch)
    yield found
    found.server.close()


def test_a_proxy_without_forwarding_headers_gets_no_anonymous_access_and_secure_cookies(served: Served) -> None:
    assert served.ask("1.1").startswith("http/1.1 200")
    assert served.ask("1.0").startswith("http/1.1 401")
    served.user = WWW_DATA
    assert served.ask("1.1").startswith("http/1.1 401")
    token = served.case.add("reader").text
    assert served.ask("1.1", token).count("; secure") == 2
    served.user = 1000
    assert served.ask("1.0", token).count("; secure") == 2
    browser = "Origin: https://finality.example.com\r\nSec-Fetch-Site: same-origin\r\n"
    assert served.ask("1.1", token, browser).count("; secure") == 2
    direct = served.ask("1.1", token)
    assert direct.count("set-cookie") == 2
    assert direct.count("; secure") == 0


def test_one_socket_is_looked_up_without_the_table_and_with_its_result(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        ends = client.getsockname(), server.getsockname()
        listed = proxy_detection.owner_of(ends[0][1], ends[1][1])
        assert proxy_detection.look_up(ends[1], ends[1]) is None, "a listener is not a connection"
        if (found := proxy_detection.look_up(*ends)) is not None:
            assert found.inode == os.fstat(client.fileno()).st_ino
            monkeypatch.setattr(proxy_detection, "_TABLES", ())
        assert proxy_detection.owner_at(*ends) == listed
        client.close()
        assert proxy_detection.is_service_account(proxy_detection.owner_at(*ends)) == (sys.platform == "linux")


def test_the_table_is_read_where_one_socket_cannot_be_looked_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proxy_detection, "look_up", lambda *_: None)
    monkeypatch.setattr(proxy_detection, "owner_of", lambda *ports: WWW_DATA if ports == (1, 2) else None)
    assert proxy_detection.owner_at(("127.0.0.1", 1), ("127.0.0.1", 2)) == WWW_DATA


def test_the_owner_of_a_loopback_connection_is_found_on_linux() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        owner = proxy_detection.owner_of(client.getsockname()[1], server.getsockname()[1])
    assert (owner is not None) == (sys.platform == "linux")
    assert not proxy_detection.is_service_account(owner)
