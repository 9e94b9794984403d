"""Sign-in by HTTP: a cookie that only our own pages can use, and problems for everybody else."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from litestar import Litestar
from litestar.testing import TestClient

from finality.api.access.authenticator import COOKIE
from finality.api.access.session_routes import SIGNED_IN, session_routes
from finality.api.http.error_responses import HANDLERS, PROBLEM
from support.api.gate_case import GateCase

PLACE = "/api/v1/session"


@pytest.fixture
def case() -> Iterator[GateCase]:
    found = GateCase()
    yield found
    found.gate.close()


def client(case: GateCase, address: str = "https://api.example") -> TestClient[Litestar]:
    app = Litestar([session_routes(case.gate)], exception_handlers=HANDLERS)
    return TestClient(app, base_url=address)


def test_browser_signs_in_uses_its_session_and_signs_out(case: GateCase) -> None:
    text = case.add("operator").text
    with client(case) as browser:
        assert browser.get(PLACE).status_code == 401
        answer = browser.post(PLACE, json={"token": text})
        me = {"name": "operator of ('acme',)", "role": "operator", "tenants": ["acme"]}
        assert answer.status_code == 201
        assert answer.json() == me
        cookies = {row.partition("=")[0]: row.lower() for row in answer.headers.get_list("set-cookie")}
        assert all(word in cookies[COOKIE] for word in ("httponly", "secure", "samesite=strict", "path=/", "max-age="))
        assert "httponly" not in cookies[SIGNED_IN]
        assert text[-64:] not in str(cookies), "who steals a cookie has no token"
        assert browser.get(PLACE).json() == me
        assert browser.get(PLACE, headers={"origin": "https://evil.example"}).status_code == 401
        assert browser.delete(PLACE, headers={"sec-fetch-site": "cross-site"}).status_code == 403
        stolen = dict(browser.cookies)
        assert browser.delete(PLACE).status_code == 204
        assert browser.get(PLACE).status_code == 401
        assert browser.get(PLACE, headers={"cookie": f"{COOKIE}={stolen[COOKIE]}"}).status_code == 401


def test_session_cookie_works_over_plain_http_on_loopback(case: GateCase) -> None:
    text = case.add("reader").text
    with client(case, "http://127.0.0.1:8080") as browser:
        assert browser.post(PLACE, json={"token": text}).status_code == 201
        assert browser.get(PLACE).status_code == 200


def test_failed_sign_in_returns_a_problem_without_echoing_the_token(case: GateCase) -> None:
    text = case.add("reader").text
    with client(case) as browser:
        for body, status in (
            ({"token": "finality_secret"}, 401),
            ({"token": case.add("producer").text}, 401),
            ({"token": 7}, 400),
            ({}, 400),
            ({"token": text, "more": 1}, 400),
        ):
            answer = browser.post(PLACE, json=body)
            assert answer.status_code == status, body
            assert answer.headers["content-type"] == PROBLEM, body
            assert answer.json()["status"] == status
            assert "finality_" not in answer.text
        foreign = browser.post(PLACE, json={"token": text}, headers={"origin": "https://evil.example"})
        assert foreign.status_code == 403
        case.kept.trouble = "no broker"
        away = browser.post(PLACE, json={"token": text})
        assert away.status_code == 503
        assert away.headers["retry-after"] == "2"
