"""Requests of collectors: credentials, rate limits, links and the limits of a response."""

from __future__ import annotations

import pytest

from finality.core.errors import DependencyError
from finality.features.collectors import api
from finality.options import CollectorOptions
from support.systems.polling import NOW, Polling
from support.web.raw_servers import RawServer, response

EMPTY = response(200, b"[]")
SPENT = ("X-RateLimit-Remaining: 0", f"X-RateLimit-Reset: {NOW + 900}")


def polling(server: RawServer, *replies: list[bytes], **options: str) -> Polling:
    left = iter(replies)
    server.reply = lambda request: next(left)
    return Polling(CollectorOptions("gitlab", url=f"{server.url}/base", **options))


@pytest.mark.parametrize(
    ("replies", "pauses"),
    [
        ([response(429, b"", "Retry-After: 7")], [7]),
        ([response(403, b"", *SPENT)], [901]),
        ([response(403, b"You have exceeded a secondary rate limit")] * 2, [60, 120]),
        ([response(200, b"[]", "RateLimit-Limit: 100", "RateLimit-Remaining: 10", f"RateLimit-Reset: {NOW + 5}")], [6]),
        ([response(200, b"[]", "RateLimit-Limit: 100", "RateLimit-Remaining: 11", f"RateLimit-Reset: {NOW + 5}")], []),
        ([response(429, b"", "Retry-After: 86400")], [3700]),
    ],
)
def test_a_rate_limit_delays_the_next_request(server, replies, pauses) -> None:
    made = polling(server, *replies, EMPTY, EMPTY)
    assert [made.api.get("runs", {}, list) for _ in range(2)] == [[], []]
    assert made.pauses == pauses


@pytest.mark.parametrize("header", ['Link: <{}>; rel="next"', "Location: {}"])
def test_links_and_redirects_are_followed_only_below_the_configured_url(server, header: str) -> None:
    other = RawServer()
    status = 200 if "Link" in header else 301
    try:
        for target in (f"{other.url}/base/runs", f"{server.url}/elsewhere", "../elsewhere"):
            made = polling(server, response(status, b"[]", header.format(target)))
            with pytest.raises(DependencyError, match="outside that URL"):
                list(made.api.pages("runs", {}, list))
        assert other.received == []
        assert len(server.received) == 3
    finally:
        other.close()
    made = polling(server, response(status, b"[]", header.format("/base/second")), response(200, b"[2]"))
    assert list(made.api.pages("runs", {}, list))[-1] == [2]


@pytest.mark.parametrize(
    ("reply", "message"),
    [
        (response(401), "status 401; check the token"),
        (response(403, b"{}", "X-RateLimit-Remaining: 40"), "give the token read access"),
        (response(200, b"<html>Sign in</html>"), "did not return the expected JSON"),
        (response(200, b"{}"), "did not return the expected JSON"),
        (response(200, b"[" * 50_000), "did not return the expected JSON"),
        (response(200, b"[" + b" " * 100_000 + b"]"), "larger than"),
        ([b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n[]"], "incomplete"),
        (response(200, b"[]", 'Link: <runs>; rel="next"'), "more than 3 pages"),
        (response(302, b"", "Location: runs"), "requests in a row"),
    ],
)
def test_an_unusable_response_fails_the_poll(server, monkeypatch, reply, message: str) -> None:
    monkeypatch.setattr(api, "_MAX_BYTES", 100_000)
    monkeypatch.setattr(api, "MAX_PAGES", 3)
    with pytest.raises(DependencyError, match=message):
        list(polling(server, *[reply] * 5).api.pages("runs", {}, list))


def test_a_rotated_token_is_used_at_once(server, tmp_path) -> None:
    file = tmp_path / "token"
    for user, sent in (("", ["Bearer one", "Bearer two"]), ("me", ["Basic bWU6b25l", "Basic bWU6dHdv"])):
        made = polling(server, EMPTY, EMPTY, token_file=str(file), user=user)
        for token in ("one", "two"):
            file.write_text(f"{token}\n")
            made.api.get("runs", {}, list)
        assert [request.headers["authorization"] for request in server.received[-2:]] == sent
