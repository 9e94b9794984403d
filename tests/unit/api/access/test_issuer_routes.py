"""Sign-in at an issuer, as a browser goes through it: there, back with a code, on to the page that was asked for."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from typing import NamedTuple

import pytest
from litestar import Litestar
from litestar.testing import TestClient

from finality.api.access.code_flow import is_own_place
from finality.api.access.oidc_login_routes import ATTEMPT, issuer_routes
from finality.api.access.oidc_token_validator import Issuer
from finality.api.access.session_routes import session_routes
from finality.api.http.error_responses import HANDLERS
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import IssuerOptions
from support.api.gate_case import GateCase
from support.web.issuer import LoopbackIssuer, loopback_issuer

API = "https://api.example"
PLACE = "/api/v1/sign-in"
CLAIMS = {"finality_role": "reader", "finality_tenants": "acme"}


class Case(NamedTuple):
    there: LoopbackIssuer
    browser: TestClient[Litestar]
    gate: GateCase


@pytest.fixture
def case() -> Iterator[Case]:
    with loopback_issuer() as there:
        options = IssuerOptions(
            there.address,
            "finality",
            client_id="dashboard",
            client_secret="a-client-secret",
            callback=f"{API}{PLACE}/callback",
        )
        issuer = Issuer(options)
        issuer.renew()
        known = GateCase(issuer)
        app = Litestar([session_routes(known.gate), issuer_routes(known.gate, issuer)], exception_handlers=HANDLERS)
        with TestClient(app, base_url=API) as browser:
            yield Case(there, browser, known)
        known.gate.close()


def sent_to(case: Case, to: str = "/jobs?outcome=VIOLATED") -> str:
    """Where the browser is sent."""
    answer = case.browser.get(f"{PLACE}/begin", params={"to": to}, follow_redirects=False)
    assert answer.status_code == 302
    return answer.headers["location"]


def test_issuer_sign_in_creates_a_session_and_opens_the_requested_page(case: Case) -> None:
    assert case.browser.get(f"{PLACE}/ways").json() == {"issuer": "127.0.0.1"}
    code, state = case.there.sign_in(sent_to(case), **CLAIMS)
    answer = case.browser.get(f"{PLACE}/callback", params={"code": code, "state": state})
    assert answer.status_code == 200, answer.text
    assert 'url=/jobs?outcome=VIOLATED"' in answer.text
    me = case.browser.get("/api/v1/session").json()
    assert me == {"name": "ada", "role": "reader", "tenants": ["acme"]}
    assert ATTEMPT not in case.browser.cookies
    again = case.browser.get(f"{PLACE}/callback", params={"code": code, "state": state})
    assert again.status_code == 403, "an attempt counts once"


def test_unsolicited_or_denied_callback_creates_no_session(case: Case) -> None:
    code, state = case.there.sign_in(sent_to(case), **CLAIMS)
    sent_to(case)  # another attempt takes its place
    assert case.browser.get(f"{PLACE}/callback", params={"code": code, "state": state}).status_code == 403
    for claims in ({}, {**CLAIMS, "nonce": "another"}, {**CLAIMS, "aud": "another"}):
        address = sent_to(case)
        code, state = case.there.sign_in(address, **{k: v for k, v in claims.items() if k not in ("nonce", "aud")})
        if "nonce" in claims or "aud" in claims:
            case.there.replace_token(code, **claims)
        assert case.browser.get(f"{PLACE}/callback", params={"code": code, "state": state}).status_code == 403
    _, state = case.there.sign_in(sent_to(case), **CLAIMS)
    assert case.browser.get(f"{PLACE}/callback", params={"error": "access_denied", "state": state}).status_code == 403
    assert case.browser.get("/api/v1/session").status_code == 401


@pytest.mark.parametrize("to", ["//evil.example", "/\\evil.example", "https://evil.example", "", "/a\nb"])
def test_sign_in_never_redirects_to_another_server(case: Case, to: str) -> None:
    assert not is_own_place(to)
    code, state = case.there.sign_in(sent_to(case, to), **CLAIMS)
    answer = case.browser.get(f"{PLACE}/callback", params={"code": code, "state": state})
    assert 'url=/"' in answer.text


def test_markup_in_the_page_asked_for_stays_text(case: Case) -> None:
    code, state = case.there.sign_in(sent_to(case, '/jobs?text="><script>alert(1)</script>; é'), **CLAIMS)
    answer = case.browser.get(f"{PLACE}/callback", params={"code": code, "state": state})
    assert "<script>" not in answer.text
    assert "&lt;script&gt;alert(1)&lt;/script&gt;; é" in answer.text


def test_a_session_outlasts_the_id_token_but_not_a_token_that_was_pasted(case: Case) -> None:
    soon = int(time.time()) + 300
    code, state = case.there.sign_in(sent_to(case), exp=soon, **CLAIMS)
    answer = case.browser.get(f"{PLACE}/callback", params={"code": code, "state": state})
    assert "Max-Age=43200" in answer.headers.get_list("set-cookie")[0]
    case.gate.now = time.time_ns()
    pasted = case.browser.post("/api/v1/session", json={"token": case.there.token(exp=soon, **CLAIMS)})
    assert int(re.findall(r"Max-Age=(\d+)", pasted.headers["set-cookie"])[0]) <= 300


def test_the_issuers_error_is_logged_and_not_reported_as_a_missing_role(case: Case, monkeypatch) -> None:
    logged = []
    monkeypatch.setattr(SERVICE_LOG, "event", lambda event, text, level: logged.append(text))
    _, state = case.there.sign_in(sent_to(case), **CLAIMS)
    for given in ({"code": "never-issued"}, {"error": "invalid_scope", "error_description": "no scope groups"}):
        answer = case.browser.get(f"{PLACE}/callback", params={**given, "state": state})
        assert "did not complete the sign-in" in answer.json()["detail"]
    assert "invalid_grant" in logged[0]
    assert "'invalid_scope': 'no scope groups'" in logged[1]
