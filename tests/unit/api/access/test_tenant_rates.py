"""Events over a tenant's rate limit get 429 over HTTP, and an outage of Kafka is not held against the sender."""

from __future__ import annotations

import hmac
import json
from collections.abc import Iterator, Sequence
from typing import Any

import pytest
from litestar import Litestar
from litestar.testing import TestClient

from finality.api.http.error_responses import HANDLERS
from finality.api.intake.rate_buckets import RateBuckets
from finality.api.intake.request_to_records import Sent
from finality.api.intake.routes import intake_routes
from finality.core.errors import DependencyError
from finality.core.records import ADMITTED
from finality.options import ApiOptions, SourceOptions, TenantOptions
from finality.settings import Context
from support.api.gate_case import GateCase

SECRET = "a-long-random-secret"
CONTEXT = Context(
    sites={},
    tenants={"acme": TenantOptions(events_per_second=2), "free": TenantOptions()},
    sources={"github": SourceOptions(tenant="acme")},
    api=ApiOptions(webhooks={"github": (SECRET,)}),
)


class Intake:
    """The endpoint, with a clock and an outbox that the test controls."""

    def __init__(self) -> None:
        self.now = 0.0
        self.is_down = False
        self.stored: list[Sent] = []
        self.buckets = RateBuckets(CONTEXT.tenants, lambda: self.now)
        case = GateCase()
        outbox: Any = self
        self._token = {"authorization": f"Bearer {case.add('producer', None).text}"}
        routes = intake_routes(CONTEXT, case.gate, outbox, self.buckets)
        self.client = TestClient(Litestar([routes], exception_handlers=HANDLERS))

    async def send(self, source: str, records: Sequence[Sent]) -> None:
        if self.is_down:
            raise DependencyError("Kafka is unreachable")
        self.stored += records

    def post(self, count: int, tenant: str = "acme") -> tuple[int, str | None]:
        events = [{"job": f"{tenant}/canonical/prod/run/{number}", "phase": "RUNNING"} for number in range(count)]
        answer = self.client.post("/api/v1/events/canonical", json=events, headers=self._token)
        return answer.status_code, answer.headers.get("retry-after")


@pytest.fixture
def intake() -> Iterator[Intake]:
    made = Intake()
    with made.client:
        yield made


def test_excess_gets_429_until_the_time_in_retry_after_has_passed(intake: Intake) -> None:
    assert [intake.post(30), intake.post(3), intake.post(100, "free")] == [(202, None), (429, "6"), (202, None)]
    assert [(ADMITTED, b"api") in row.headers for row in intake.stored] == [True] * 30 + [False] * 100
    intake.now += 5
    assert intake.post(3) == (429, "1")
    intake.now += 1
    assert intake.post(3) == (202, None)
    assert [figure[1:] for figure in intake.buckets.metrics()] == [(6, ("acme",))]


def test_the_backlog_from_an_outage_is_admitted_at_once(intake: Intake) -> None:
    intake.is_down = True
    assert {intake.post(10)[0] for _ in range(5)} == {503}
    intake.now = 100
    intake.is_down = False
    assert [intake.post(20)[0] for _ in range(12)] == [202] * 11 + [429]


def test_signed_webhooks_are_left_to_ingest_because_their_senders_do_not_retry(intake: Intake) -> None:
    intake.post(100)
    body = json.dumps({"workflow_run": {"id": 7, "status": "completed", "conclusion": "success"}}).encode()
    signature = "sha256=" + hmac.new(SECRET.encode(), body, "sha256").hexdigest()
    headers = {"content-type": "application/json", "x-github-event": "workflow_run", "x-hub-signature-256": signature}
    assert intake.client.post("/api/v1/events/github", content=body, headers=headers).status_code == 202
    assert ADMITTED not in dict(intake.stored[-1].headers)
