"""Who may send which events by HTTP, and what is refused. What passes all checks meets a site without a leader: 503."""

from __future__ import annotations

import base64
import hmac
import json
from collections.abc import Iterator
from typing import Any

import httpx
import pytest
from litestar import Litestar
from litestar.testing import TestClient

from finality.api.http.error_responses import HANDLERS, PROBLEM
from finality.api.intake.kafka_producer import Outbox
from finality.api.intake.routes import BODY, intake_routes
from finality.core.names import Names
from finality.settings import ApiOptions, Context, SourceOptions
from support.api.gate_case import GateCase

SECRETS = ("an-older-long-secret", "the-newer-long-secret")
PASSED = 503
RUN = json.dumps({"workflow_run": {"id": 7, "status": "completed", "conclusion": "success"}}).encode()
OWN = b'{"job": "acme/canonical/prod/run/7", "phase": "SUCCEEDED"}'
OTHERS = b'{"job": "other/canonical/prod/run/7", "phase": "SUCCEEDED"}'


class Sending:
    """Requests to the address of events."""

    def __init__(self, case: GateCase, client: TestClient[Litestar]) -> None:
        self.case = case
        self.client = client

    def post(self, source: str, body: bytes, text: str = "", **headers: str) -> httpx.Response:
        """text: a token. headers: with _ for -."""
        sent = {
            "content-type": "application/json",
            **{name.replace("_", "-"): value for name, value in headers.items()},
        }
        if text:
            sent["authorization"] = f"Bearer {text}"
        answer = self.client.post(f"/api/v1/events/{source}", content=body, headers=sent)
        assert answer.headers["content-type"] == PROBLEM
        assert not any(secret in answer.text for secret in SECRETS)
        return answer


@pytest.fixture
def sending() -> Iterator[Sending]:
    case = GateCase()
    context = Context(
        sites={},
        sources={
            "github": SourceOptions(tenant="acme", topics=("github-eu",)),
            "jenkins": SourceOptions(tenant="acme"),
        },
        api=ApiOptions(webhooks={"github": SECRETS, "gitlab": SECRETS}),
    )
    routes = intake_routes(context, case.gate, Outbox({}, Names(), lambda: ""))
    with TestClient(Litestar([routes], exception_handlers=HANDLERS), base_url="https://api.example") as client:
        yield Sending(case, client)
    case.gate.close()


def signed(secret: str, body: bytes = RUN) -> str:
    return "sha256=" + hmac.new(secret.encode(), body, "sha256").hexdigest()


def test_webhooks_authenticate_with_any_configured_secret(sending: Sending) -> None:
    for secret in SECRETS:
        assert sending.post("github", RUN, x_hub_signature_256=signed(secret)).status_code == PASSED
        assert sending.post("gitlab", RUN, x_gitlab_token=secret).status_code == PASSED
    wrong: list[tuple[str, dict[str, str]]] = [
        ("github", {}),
        ("github", {"x_hub_signature_256": signed("another-long-secret")}),
        ("github", {"x_hub_signature_256": signed(SECRETS[0], RUN + b" ")}),
        ("github", {"x_hub_signature_256": signed(SECRETS[0]).removeprefix("sha256=")}),
        ("github", {"x_gitlab_token": SECRETS[0]}),
        ("gitlab", {"x_hub_signature_256": signed(SECRETS[0])}),
        ("gitlab", {"x_gitlab_token": ""}),
        ("github-eu", {"x_hub_signature_256": signed(SECRETS[0])}),  # another topic has secrets of its own
        ("jenkins", {"x_gitlab_token": SECRETS[0]}),
        ("nowhere", {}),
    ]
    for source, headers in wrong:
        answer = sending.post(source, RUN, **headers)
        assert answer.status_code == 401, (source, headers)
        assert answer.headers["www-authenticate"] == "Bearer", (source, headers)


@pytest.mark.parametrize(
    ("role", "tenants", "status"),
    [
        ("producer", ("acme",), PASSED),
        ("operator", ("acme", "more"), PASSED),
        ("admin", None, PASSED),
        ("reader", ("acme",), 403),
        ("reader", None, 403),
        ("producer", ("another",), 403),
        ("admin", ("another",), 403),
        ("operator", (), 403),
    ],
)
def test_a_token_sends_events_of_its_tenants_if_its_role_allows(
    sending: Sending, role: Any, tenants: tuple[str, ...] | None, status: int
) -> None:
    text = sending.case.add(role, tenants).text
    build = b'{"name": "etl", "build": {"number": 7, "phase": "FINALIZED", "status": "SUCCESS"}}'
    unnamed = PASSED if tenants == ("another",) else status  # An event that names no tenant takes the token's.
    for source, body in (("canonical", OWN), ("github", RUN), ("github-eu", RUN), ("jenkins", build)):
        assert sending.post(source, body, text).status_code == (status if source == "canonical" else unnamed), source
    password = "Basic " + base64.b64encode(f"jenkins:{text}".encode()).decode()
    assert sending.post("jenkins", build, authorization=password).status_code == (unnamed if role != "reader" else 401)


def test_no_event_of_another_tenant_hides_among_others(sending: Sending) -> None:
    text = sending.case.add("producer").text
    parent = OWN[:-1] + b', "parent": "other/canonical/prod/run/1"}'
    root = OWN[:-1] + b', "root": "other/canonical/prod/run/1"}'
    wrapped = b'{"specversion":"1.0","id":"1","source":"/x","type":"dev.finality.event.v1","data":' + OTHERS + b"}"
    for body in (OTHERS, b"[" + OWN + b"," + OTHERS + b"]", parent, root):
        assert sending.post("canonical", body, text).status_code == 403, body
    lines = sending.post("canonical", OWN + b"\n" + OTHERS + b"\n", text, content_type="application/x-ndjson")
    assert lines.status_code == 403
    assert lines.json()["detail"].startswith("event 2: ")
    assert sending.post("cloudevents", wrapped, text).status_code == 403


def test_rate_limit_applies_per_sender(sending: Sending, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("finality.api.http.limits._AT_ONCE", 3.0)
    monkeypatch.setattr("finality.api.http.limits._EACH_SECOND", 0.0)
    text = sending.case.add("producer").text
    other = sending.case.add("producer", ("more",)).text
    assert [sending.post("canonical", OWN, text).status_code for _ in range(4)] == [PASSED] * 3 + [429]
    refused = sending.post("canonical", OWN, text)
    assert refused.headers["retry-after"] == "1"
    assert refused.json()["detail"] == "rate limit exceeded; send more events in each request"
    assert sending.post("canonical", OWN, other).status_code == 403, (
        "known, of another tenant, and not refused for this"
    )


def test_invalid_requests_get_a_specific_status_and_detail(sending: Sending) -> None:
    text = sending.case.add("producer").text
    for body, media, status, detail in (
        (OWN, "application/json; charset=utf-8", PASSED, ""),
        (b"[" + OWN + b", " + OWN + b"]", "application/json", PASSED, ""),
        (OWN, "text/xml", 415, "application/json"),
        (b"payload=%7B%7D", "application/x-www-form-urlencoded", 415, "for a webhook, change the content type"),
        (b"", "application/json", 400, "no event"),
        (b"[]", "application/json", 400, "no event"),
        (b"[1,", "application/json", 400, "not valid JSON"),
        (OWN.replace(b"SUCCEEDED", b"SUCCESS"), "application/json", 400, "did you mean SUCCEEDED"),
        (OWN[:-1] + b', "word": "' + b"x" * 1_100_000 + b'"}', "application/json", 413, "event 1"),
        (b" " * (BODY + 1), "application/json", 413, ""),
    ):
        answer = sending.post("canonical", body, text, content_type=media)
        assert (answer.status_code, detail in answer.json().get("detail", "")) == (status, True), answer.text
    assert sending.post("canonical", OWN, text, content_encoding="br").status_code == 415
    assert sending.post("nowhere", OWN, text).status_code == 404
    large = b'{"workflow_run": {"id": 7, "status": "queued", "name": "' + b"x" * 1_100_000 + b'"}}'
    answer = sending.post("github", large, x_hub_signature_256=signed(SECRETS[0], large))
    assert answer.status_code == 413
    assert "at most" in answer.text
    assert sending.post("canonical", OWN, text).headers["retry-after"]
