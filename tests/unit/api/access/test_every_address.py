"""Every address of the API, as its document lists them, is tried by everybody who may not use it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

import msgspec
import pytest
from litestar.testing import TestClient

from finality.api.access.authenticator import COOKIE
from finality.api.access.session_routes import session_routes
from finality.api.access.tokens import Made
from finality.api.http.error_responses import PROBLEM
from finality.api.intake.kafka_producer import Outbox
from finality.api.intake.routes import intake_routes
from finality.core.names import Names
from finality.core.notes import note_key
from finality.features.alerts.alert_state import ALERT, StoredAlert
from finality.features.alerts.outbox.conditions import add_job
from finality.features.alerts.silences import SILENCE, Silence
from finality.settings import Context
from support.api.alert_case import HOUR, problem
from support.api.alert_routes import alert_routes
from support.api.api_case import CONTRACT, ApiCase, model_events
from support.api.gate_case import GateCase

OPEN_TO_ALL = {("post", "/api/v1/session"), ("delete", "/api/v1/session")}
FOR_OPERATORS = {("put", "/api/v1/contracts"), ("get", "/api/v1/dead-letters"), ("post", "/api/v1/events/{source}")}
FOR_OPERATORS |= {("post", "/api/v1/silences"), ("delete", "/api/v1/silences/{ident}")}
FOR_OPERATORS |= {(method, "/api/v1/job-alerts/{ident}/acknowledgement") for method in ("put", "delete")}
FOR_OPERATORS |= {("post", "/api/v1/jobs/{key}/rerun"), ("put", "/api/v1/approvals/{ident}")}
FOR_OPERATORS |= {("post", "/api/v1/claims"), ("delete", "/api/v1/claims/{claim_id}")}
FOR_OPERATORS |= {("post", "/v1/policy/elastic"), ("delete", "/v1/policy/elastic/{policy_id}")}
LINEAGE = {("post", "/api/v1/lineage"), ("post", "/api/v1/lineage/batch")}
FOR_OPERATORS |= LINEAGE | {("post", "/api/v1/dead-letters/corrections/{source}")}
ENDLESS = "/api/v1/events/stream"
JOB = "acme/canonical/nightly/training/churn-0309"


class Door(NamedTuple):
    """The whole API with a real gate. operations: method and address, as listed."""

    gate: GateCase
    client: TestClient[Any]
    operations: list[tuple[str, str]]
    job: str

    def ask(self, method: str, path: str, text: str = "", **headers: str) -> Any:
        """text: a token."""
        place = path.replace("{key}", self.job.replace("%", "%25")).replace("{source}", "canonical")
        bodies = {"/api/v1/contracts": {"text": str(CONTRACT)}, "/api/v1/events/{source}": {"job": self.job}}
        bodies["/api/v1/silences"] = {"tenant": "acme", "contract": "c", "reason": "r", "minutes": 1}
        bodies["/api/v1/approvals/{ident}"] = {"decision": "approved"}
        bodies["/api/v1/claims"] = {"id": "one", "tenant": "acme", "cpu": 1}
        constraints = {"max_end_to_end_delay_ms": 42}
        bodies["/v1/policy/elastic"] = {"policy_id": "one", "scope": ["namespace:acme"], "constraints": constraints}
        place = place.replace("{claim_id}", "one").replace("{policy_id}", "one")
        sent = {"authorization": f"Bearer {text}"} if text else {}
        body = None if method == "get" else bodies.get(path, {})
        return self.client.request(method, place, json=body, headers=sent | headers)


def say_alerts(gate: GateCase) -> None:
    """One of acme's, with a silence for it alone."""
    alert = StoredAlert("acme", "nightly", "VIOLATED")
    add_job(alert, problem(1, gate.now // 10**6), gate.now // 10**6, HOUR)
    silence = Silence("acme", "*", "new disks of acme", "me", 1, 0, "22:00", "UTC", HOUR)
    for kind, says in ((ALERT, alert), (SILENCE, silence)):
        gate.kept.notes.put_note(note_key(kind, "1"), msgspec.to_builtins(says), gate.now)
    gate.keeper.step()


@pytest.fixture(scope="module")
def door(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Door]:
    gate = GateCase()
    case = ApiCase(tmp_path_factory.mktemp("index"), model_events())
    case.read()
    case.principal = gate.gate.principal  # type: ignore[method-assign]
    outbox = Outbox({}, Names(), lambda: "")
    say_alerts(gate)
    for routes in (
        session_routes(gate.gate),
        intake_routes(Context(sites={}), gate.gate, outbox),
        alert_routes(gate.gate, gate.gate.notes),
    ):
        case.app.register(routes)
    with case.client() as client:
        paths = client.get("/api/v1/openapi.json").json()["paths"]
        operations = [(method, path) for path, methods in paths.items() for method in methods]
        yield Door(gate, client, operations, JOB)
    case.close()
    gate.gate.close()


def refused(answer: Any, status: int) -> bool:
    return (answer.status_code, answer.headers["content-type"]) == (status, PROBLEM)


def test_every_protected_route_rejects_missing_or_invalid_credentials(door: Door) -> None:
    ended: Made = door.gate.add("admin", None)
    session = door.gate.gate.sign_in(ended.text)
    assert session is not None
    door.gate.remove(ended)
    assert len(door.operations) > 10
    for method, path in door.operations:
        if (method, path) not in OPEN_TO_ALL:
            for answer in (
                door.ask(method, path),
                door.ask(method, path, "finality_x"),
                door.ask(method, path, ended.text),
                door.ask(method, path, session.text),
                door.ask(method, path, cookie=f"{COOKIE}={session.text}"),
            ):
                assert refused(answer, 401), (method, path, answer.text)


def test_producer_token_is_rejected_outside_the_intake_routes(door: Door) -> None:
    text = door.gate.add("producer", None).text
    for method, path in door.operations:
        if (method, path) not in OPEN_TO_ALL | LINEAGE and "{source}" not in path:
            assert refused(door.ask(method, path, text), 401), (method, path)


def test_reader_token_is_forbidden_on_operator_routes(door: Door) -> None:
    reader = door.gate.add("reader", None).text
    operator = door.gate.add("operator", None).text
    assert set(door.operations) >= FOR_OPERATORS
    for method, path in FOR_OPERATORS:
        assert refused(door.ask(method, path, reader), 403), (method, path)
        assert door.ask(method, path, operator).status_code not in (401, 403), (method, path)
    others = {(method, path) for method, path in door.operations if method not in ("get", "post")}
    assert others - OPEN_TO_ALL <= FOR_OPERATORS, "whatever else changes something needs its line above"


def test_no_route_leaks_jobs_of_another_tenant(door: Door) -> None:
    """Neither in text nor by a count: the API says the same as one that has no jobs at all."""
    own = door.gate.add("admin", ("acme",)).text
    foreign = door.gate.add("admin", ("other",)).text
    assert door.job.startswith("acme/")
    seen = 0
    for method, path in door.operations:
        if method != "get" or path == ENDLESS or path.endswith("/session"):
            continue
        answer = door.ask(method, path, foreign)
        seen += "acme" in door.ask(method, path, own).text
        assert "acme" not in answer.text, path
        assert "training" not in answer.text, path
        if "{key}" in path:
            absent = door.client.get(
                path.replace("{key}", "acme/canonical/x/y/none"), headers={"authorization": f"Bearer {foreign}"}
            )
            assert answer.status_code == 404, "as if it had never been"
            assert answer.content == absent.content, "as if it had never been"
    assert seen >= 6, "the owner sees them"
    summary = door.ask("get", "/api/v1/summary", foreign).json()
    assert sum(summary["outcomes"].values()) == 0
    assert summary["open"] == 0
    assert summary["broken"] == []
