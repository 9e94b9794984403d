"""Deeply nested JSON is a client error in every operation of the OpenAPI document, wherever the request carries it."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterator
from typing import Any

import pytest
from litestar.testing import TestClient

from finality.api.access.oidc_login_routes import issuer_routes
from finality.api.access.session_routes import session_routes
from finality.api.http.error_responses import PROBLEM
from finality.api.intake.kafka_producer import Outbox
from finality.api.intake.routes import intake_routes
from finality.core.names import Names
from finality.settings import Context
from finality.sources.registry import SOURCES
from support.api.alert_routes import alert_routes
from support.api.api_case import CONTRACT, ApiCase
from support.api.gate_case import GateCase

DEPTH = 20_000
ARRAYS = "[" * DEPTH + "]" * DEPTH
OBJECTS = '{"a":' * DEPTH + "1" + "}" * DEPTH
JSON = {"content-type": "application/json"}
ENDLESS = "/api/v1/events/stream"


@pytest.fixture(scope="module")
def client(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TestClient[Any]]:
    gate = GateCase()
    more = [
        session_routes(gate.gate),
        issuer_routes(gate.gate, None),
        intake_routes(Context(sites={}), gate.gate, Outbox({}, Names(), lambda: "")),
        alert_routes(gate.gate, gate.gate.notes),
    ]
    case = ApiCase(tmp_path_factory.mktemp("index"), (), more=more)
    with case.client() as found:
        found.headers["authorization"] = f"Bearer {gate.add('admin', None).text}"
        yield found
    case.close()


def operations(client: TestClient[Any]) -> Iterator[tuple[str, str, dict[str, Any]]]:
    for path, methods in client.get("/api/v1/openapi.json").json()["paths"].items():
        sources = [kind.name for kind in SOURCES] if "{source}" in path else [""]
        for method, operation in methods.items():
            for source in sources if path != ENDLESS else ():
                yield method, path.replace("{source}", source).replace("{key}", "acme/canonical/a/b/c"), operation


@pytest.mark.slow
def test_every_operation_rejects_a_deep_body_or_does_not_read_it(client: TestClient[Any]) -> None:
    members = [f'{{"{name}": {ARRAYS}}}' for name in ("token", "text", "events", "job", "other")]
    rejected = set()
    for method, path, operation in operations(client):
        reads = "requestBody" in operation
        expected = 400 if reads else client.request(method, path).status_code
        assert expected < 500, (method, path)
        for body in (ARRAYS, OBJECTS, *members) if reads else (ARRAYS,):
            answer = client.request(method, path, content=body, headers=JSON)
            assert answer.status_code == expected, (method, path, body[:12], answer.text)
            if reads:
                assert answer.headers["content-type"] == PROBLEM
                rejected.add(path)
    assert {"/api/v1/session", "/api/v1/contracts/check", "/api/v1/events/canonical"} <= rejected


def test_deep_json_in_a_parameter_is_no_server_error(client: TestClient[Any]) -> None:
    deep = "[" * 3_000
    for method, path, operation in operations(client):
        for name in [row["name"] for row in operation.get("parameters", ()) if row["in"] == "query"]:
            for value in (deep, base64.urlsafe_b64encode(deep.encode()).decode()):
                assert client.request(method, path, params={name: value}).status_code < 500, (path, name)


def test_deep_json_inside_a_contract_or_recorded_events_is_rejected(client: TestClient[Any]) -> None:
    assert client.put("/api/v1/contracts", json={"text": ARRAYS}).status_code == 400
    assert not client.post("/api/v1/contracts/check", json={"text": OBJECTS}).json()[0]["ok"]
    for events in (ARRAYS, OBJECTS):
        answer = client.post("/api/v1/contracts/dry-run", json={"contract": json.dumps(CONTRACT), "events": events})
        assert answer.status_code == 400 or answer.json()["rejected"] == 1
