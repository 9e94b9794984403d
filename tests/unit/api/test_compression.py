"""The API's server compresses large responses for the clients that accept that."""

import gzip
from contextlib import closing
from http.client import HTTPConnection

import pytest

from finality.api.http.serve import Server
from finality.runtime.telemetry.http_endpoints import Address
from support.api.api_case import ApiCase, model_events

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def get(tmp_path_factory):
    with closing(ApiCase(tmp_path_factory.mktemp("api"), model_events())) as case:
        case.read()
        with closing(Server(case.app, Address("127.0.0.1", 0))) as server:

            def request(path, encoding):
                with closing(HTTPConnection(str(server.address), timeout=30)) as connection:
                    connection.request("GET", path, headers={"accept-encoding": encoding})
                    response = connection.getresponse()
                    return response.headers, response.read()

            yield request


@pytest.mark.parametrize("path", ["/api/v1/jobs", "/api/v1/openapi.json", "/"])
@pytest.mark.parametrize("encoding", ["gzip", "br, GZIP;q=0.5, deflate"])
def test_a_large_response_is_compressed(get, path, encoding):
    _, plain = get(path, "identity")
    headers, body = get(path, encoding)
    assert headers["content-encoding"] == "gzip"
    assert headers["vary"] == "accept-encoding"
    assert gzip.decompress(body) == plain
    assert len(body) < len(plain) / 2


@pytest.mark.parametrize(
    ("path", "encoding"),
    [
        ("/api/v1/jobs", "gzip;q=0"),
        ("/api/v1/jobs", "x-gzipped"),
        ("/api/v1/delay", "gzip"),
        ("/api/v1/jobs.csv", "gzip"),
    ],
)
def test_a_refusal_a_small_response_and_a_stream_are_not_compressed(get, path, encoding):
    headers, body = get(path, encoding)
    assert "content-encoding" not in headers
    assert body == get(path, "identity")[1]


@pytest.mark.parametrize(("path", "is_compressed"), [("/operations/audit", True), ("/tokens", False)])
def test_of_the_post_requests_only_queries_are_compressed(path, is_compressed):
    """The page of the audit trail gets its data that way. Another response may have a new token."""

    async def app(scope, receive, send):
        if scope["type"] == "lifespan":
            for stage in ("startup", "shutdown"):
                await receive()
                await send({"type": f"lifespan.{stage}.complete"})
            return
        headers = [(b"content-type", b"application/json"), (b"content-length", b"2000")]
        await send({"type": "http.response.start", "status": 200, "headers": headers})
        await send({"type": "http.response.body", "body": b" " * 2_000})

    with (
        closing(Server(app, Address("127.0.0.1", 0))) as server,
        closing(HTTPConnection(str(server.address), timeout=30)) as connection,
    ):
        connection.request("POST", f"/api/v1{path}", b"{}", {"accept-encoding": "gzip"})
        assert ("content-encoding" in connection.getresponse().headers) == is_compressed
