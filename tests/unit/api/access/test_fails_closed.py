"""Anonymous access ends permanently with the first token or issuer, and never extends to proxied requests."""

from __future__ import annotations

import json
import os
import re
import socket
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from litestar import Litestar

from finality.api.access import access_of, build_authenticator, connection_owner
from finality.api.access.authenticator import Gate
from finality.api.access.origins import OTHER_USER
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
        self.user: int | None = os.geteuid()
        monkeypatch.setattr(serve, "MarkCallers", lambda app: connection_owner.MarkCallers(app, lambda *_: self.user))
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
    token = served.case.add("reader").text
    assert served.ask("1.0", token).count("; secure") == 2
    browser = "Origin: https://finality.example.com\r\nSec-Fetch-Site: same-origin\r\n"
    assert served.ask("1.1", token, browser).count("; secure") == 2
    direct = served.ask("1.1", token)
    assert direct.count("set-cookie") == 2
    assert direct.count("; secure") == 0


@pytest.mark.parametrize("user", [WWW_DATA, 4321, None])
def test_only_the_owner_and_root_read_without_a_token(served: Served, user: int | None) -> None:
    served.user = 0
    assert served.ask("1.1").startswith("http/1.1 200")
    served.user = user
    assert served.ask("1.1").startswith("http/1.1 401")
    assert served.ask("1.1", more="Authorization: Bearer\r\n").startswith("http/1.1 401")


def test_another_user_may_only_send_events() -> None:
    gate = GateCase(is_local=True).gate
    other = {**LOCAL, OTHER_USER: "1"}
    assert gate.sender(other) == EVERYBODY
    assert gate.principal(other, {}) is None
    assert gate.latest_expiry(other, {}) is None
    assert "only the user who runs Finality" in gate.advice


def test_the_owners_token_signs_in_where_the_caller_is_unknown_until_the_first_token(served: Served) -> None:
    served.user = None
    token = served.case.gate.owner_token
    (cookie,) = re.findall(r"set-cookie: (finality_session=\w+)", served.ask("1.1", token))
    credentials = (f"Cookie: {cookie}\r\n", f"Authorization: Bearer {token}\r\n")
    assert [served.ask("1.1", more=line)[:12] for line in credentials] == ["http/1.1 200"] * 2
    assert served.ask("1.1", token[:-1] + "x").startswith("http/1.1 401")
    served.case.add("reader")
    assert [served.ask("1.1", more=line)[:12] for line in credentials] == ["http/1.1 401"] * 2
    assert served.ask("1.1", token).startswith("http/1.1 401")
    assert served.case.gate.owner_token == ""


def test_one_socket_is_looked_up_without_the_table_and_with_its_result(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        ends = client.getsockname(), server.getsockname()
        listed = connection_owner.owner_of(*ends)
        assert connection_owner.look_up(ends[1], ends[1]) is None, "a listener is not a connection"
        if (found := connection_owner.look_up(*ends)) is not None:
            assert found.inode == os.fstat(client.fileno()).st_ino
            monkeypatch.setattr(connection_owner, "_TABLES", ())
        assert connection_owner.owner_at(*ends) == listed
        client.close()
        assert connection_owner.owner_at(*ends) is None


def test_the_table_is_read_where_one_socket_cannot_be_looked_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection_owner, "look_up", lambda *_: None)
    monkeypatch.setattr(connection_owner, "owner_of", lambda *ends: WWW_DATA)
    assert connection_owner.owner_at(("127.0.0.1", 1), ("127.0.0.1", 2)) == WWW_DATA


def test_the_table_tells_connections_apart_by_their_addresses() -> None:
    """Another user can choose the same client port on another loopback address."""
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        port = client.getsockname()[1]
        owners = [connection_owner.owner_of((host, port), server.getsockname()) for host in ("127.0.0.1", "127.0.0.2")]
    assert owners == [os.geteuid() if sys.platform == "linux" else None, None]
    assert connection_owner.can_tell_users() == (sys.platform == "linux")
