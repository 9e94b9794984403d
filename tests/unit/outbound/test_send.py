"""The outbound client against real HTTP, TLS and proxy servers on loopback."""

from __future__ import annotations

import logging
import socket
import subprocess
import sys
import time
from base64 import b64encode
from collections.abc import Iterator
from contextlib import closing
from itertools import chain, repeat
from pathlib import Path

import pytest

from clusters.secured import Authority
from finality.outbound.http_messages import InvalidRequest, NotSent, PossiblySent, Request, Response
from finality.outbound.proxy_and_tls import ENVIRONMENT, Route
from finality.outbound.request import send
from support.waiting import TIMEOUT_S
from support.web.raw_servers import ProxyServer, RawServer, loopback_only, response

__all__ = ["loopback_only"]
pytestmark = pytest.mark.usefixtures("loopback_only")
DIRECT = Route()


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


@pytest.fixture
def plain() -> Iterator[RawServer]:
    with closing(RawServer()) as server:
        yield server


@pytest.fixture
def secure(authority: Authority) -> Iterator[RawServer]:
    with closing(RawServer(authority.issue("server"))) as server:
        yield server


@pytest.fixture
def proxy(secure: RawServer) -> Iterator[ProxyServer]:
    with closing(ProxyServer(secure)) as server:
        yield server


def get(url: str, route: Route = DIRECT, timeout_s: float = TIMEOUT_S, max_bytes: int = 100) -> Response:
    return send(Request("GET", url), route, timeout_s, max_bytes)


def drip(start: bytes) -> Iterator[bytes]:
    """Bytes that come too quickly for any timeout of a single read, and take a minute in all."""
    yield start
    for _ in range(3_000):
        time.sleep(0.02)
        yield b"x"


def test_a_request_arrives_as_written_and_an_error_status_is_a_response(plain: RawServer) -> None:
    plain.reply = lambda request: response(429, b"later", "Retry-After: 7")
    request = Request("POST", f"{plain.url}/a%2Fb?c=d", {"user-agent": "mine", "X-Name": " Zoë "}, b"body")
    found = send(request, DIRECT, TIMEOUT_S, 100)
    assert (found.status, found.body, found.retry_after_s, found.is_success) == (429, b"later", 7, False)
    (seen,) = plain.received
    assert seen.method == "POST"
    assert seen.target == "/a%2Fb?c=d"
    assert seen.body == b"body"
    assert [seen.headers[name] for name in ("user-agent", "x-name", "accept-encoding")] == ["mine", "Zoë", "identity"]


@pytest.mark.parametrize(
    ("text", "seconds"), [("²", None), ("Fri, 1 Jan 2027", None), ("9" * 400, 86_400)], ids=["digit", "date", "huge"]
)
def test_retry_after_is_a_bounded_number_or_nothing(text: str, seconds: float | None) -> None:
    assert Response(429, {"retry-after": text}, b"").retry_after_s == seconds


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
def test_a_redirect_is_not_followed(plain: RawServer, status: int) -> None:
    plain.reply = lambda request: response(status, b"", f"Location: {plain.url}/other")
    assert get(plain.url).status == status
    assert len(plain.received) == 1


@pytest.mark.parametrize("limit", [0, 100_000])
def test_an_endless_body_is_cut_at_the_limit(plain: RawServer, limit: int) -> None:
    plain.reply = lambda request: chain([b"HTTP/1.1 200 OK\r\n\r\n"], repeat(b"x" * 4096))
    found = get(plain.url, max_bytes=limit)
    assert found.body == b"x" * limit
    assert found.body_error == ""


@pytest.mark.parametrize("way", ["plain", "tls", "tunnel"])
def test_headers_that_trickle_in_end_at_the_deadline(
    way: str, plain: RawServer, secure: RawServer, proxy: ProxyServer, authority: Authority
) -> None:
    server = plain if way == "plain" else secure
    server.reply = lambda request: drip(b"HTTP/1.1 200 OK\r\nX-Slow: ")
    route = Route(proxy.url if way == "tunnel" else "none", str(authority.file), system_cas=False)
    with pytest.raises((PossiblySent, NotSent), match="timed out"):  # on a busy machine the handshake may time out
        get(server.url, route, timeout_s=0.3)


def test_a_body_that_trickles_in_ends_at_the_deadline(plain: RawServer) -> None:
    plain.reply = lambda request: drip(b"HTTP/1.1 200 OK\r\n\r\n")
    try:
        reason = get(plain.url, timeout_s=0.3, max_bytes=10_000).body_error
    except PossiblySent as error:  # on a busy machine even the headers may come too late
        reason = str(error)
    assert reason == "timed out"


def test_a_body_that_ends_early_keeps_its_status(plain: RawServer) -> None:
    plain.reply = lambda request: [b"HTTP/1.1 202 OK\r\nContent-Length: 9\r\n\r\nhalf"]
    found = get(plain.url)
    assert found.status == 202
    assert found.body == b"half"
    assert bool(found.body_error)


@pytest.mark.parametrize("reply", [b"", b"not HTTP\r\n\r\n"], ids=["hangs up", "garbage"])
def test_a_request_without_a_valid_response_was_possibly_sent(plain: RawServer, reply: bytes) -> None:
    plain.reply = lambda request: [reply]
    with pytest.raises(PossiblySent):
        get(plain.url)


def test_a_request_that_cannot_connect_was_not_sent() -> None:
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        with pytest.raises(NotSent, match="refused"):
            get(f"http://127.0.0.1:{reserved.getsockname()[1]}")
    with pytest.raises(NotSent, match="not known"):
        get("http://receiver.invalid")


@pytest.mark.parametrize(
    ("path", "value"),
    [("/a b", "x"), ("/a\nb", "x"), ("/", "secret\r\nX: y"), ("/", "secret€"), ("/../x", "x")],
    ids=["space", "newline in URL", "newline in header", "not Latin-1", "not allowed"],
)
def test_an_invalid_request_is_rejected_without_its_text(plain: RawServer, path: str, value: str) -> None:
    with pytest.raises(InvalidRequest) as caught:
        send(Request("GET", plain.url + path, {"Authorization": value}), Route(allowed=(plain.url,)), TIMEOUT_S, 0)
    assert "secret" not in str(caught.value)
    assert plain.received == []


def test_a_server_is_trusted_only_through_its_ca(secure: RawServer, authority: Authority) -> None:
    with pytest.raises(NotSent, match="CERTIFICATE_VERIFY_FAILED"):
        get(secure.url)
    assert secure.received == []
    assert get(secure.url, Route(ca_file=str(authority.file))).status == 200


def test_a_ca_file_adds_to_the_system_cas_unless_told_otherwise(
    secure: RawServer, authority: Authority, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(authority.file))
    other = str(Authority(tmp_path, "other").file)
    assert get(secure.url, Route(ca_file=other)).status == 200
    with pytest.raises(NotSent, match="CERTIFICATE_VERIFY_FAILED"):
        get(secure.url, Route(ca_file=other, system_cas=False))


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_a_tunnel_shows_the_credentials_to_the_proxy_only(
    scheme: str, secure: RawServer, authority: Authority, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    with closing(ProxyServer(secure, authority.issue("proxy") if scheme == "https" else None)) as proxy:
        route = Route(proxy.url.replace("://", "://ada:hunter%402@"), str(authority.file))
        assert get(f"{secure.url}/secret-path", route).status == 200
    (seen,) = proxy.received
    assert seen.method == "CONNECT"
    assert seen.target == f"127.0.0.1:{secure.port}"
    assert seen.headers["proxy-authorization"] == f"Basic {b64encode(b'ada:hunter@2').decode()}"
    assert "proxy-authorization" not in secure.received[0].headers
    assert "hunter" not in caplog.text + repr(route)
    assert "secret-path" not in caplog.text


@pytest.mark.parametrize("reply", [response(407)[0], b""], ids=["rejects", "hangs up"])
def test_a_request_without_a_tunnel_was_not_sent(secure: RawServer, proxy: ProxyServer, reply: bytes) -> None:
    proxy.upstream, proxy.reply = None, lambda request: [reply]
    with pytest.raises(NotSent):
        get(secure.url, Route(proxy.url))


def test_proxy_environment_applies_only_if_the_route_selects_it(
    plain: RawServer, proxy: ProxyServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("http_proxy", proxy.url.removeprefix("http://"))
    monkeypatch.setenv("no_proxy", "inner.invalid")
    assert get("http://outer.invalid/a", Route(ENVIRONMENT)).status == 200
    for url, route in (
        ("http://outer.invalid", DIRECT),
        ("http://a.inner.invalid", Route(ENVIRONMENT)),
        ("http://a.inner.invalid", Route(proxy.url)),
    ):
        with pytest.raises(NotSent, match="not known"):
            get(url, route)
    assert [get(plain.url, Route(choice)).status for choice in (ENVIRONMENT, proxy.url)] == [200, 200]
    assert [seen.target for seen in proxy.received] == ["http://outer.invalid/a"]


def test_a_bad_proxy_variable_is_reported_without_its_password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("http_proxy", "ftp://ada:hunter2@proxy.invalid")
    with pytest.raises(NotSent, match="http_proxy") as caught:
        get("http://outer.invalid", Route(ENVIRONMENT))
    assert "hunter2" not in str(caught.value)


@pytest.mark.slow
def test_httpx_is_not_imported_before_the_first_request() -> None:
    modules = "finality.cli.main, finality.features.alerts.service, "
    modules += "finality.features.actions.service, finality.features.alerts.rules.liveness_probes"
    program = f"import sys, {modules}; finality.cli.main.command_line(); sys.exit('httpx' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0
