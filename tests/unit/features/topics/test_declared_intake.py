"""HTTP intake for applied Sources: tenants, invalid records, and what is forwarded."""

from __future__ import annotations

import json

import msgspec
import pytest
from litestar import Litestar
from litestar.testing import TestClient

from finality.api.http.error_responses import HANDLERS
from finality.api.intake.routes import intake_routes
from finality.core.notes import note_key
from finality.features.topics.source_versions import VERSIONS, Version
from finality.settings import Context
from finality.sources.registry import source_by_name
from support.api.gate_case import GateCase

SPEC = {
    "id": "job_id",
    "at": "ts",
    "phase": {"from": "status", "map": {"ERROR": "FAILED"}},
    "labels": {"login": "$headers.authorization", "zone": "$headers.x-zone"},
}
RECORD = {"job_id": "a1", "status": "ERROR", "ts": 1796075725532}


class Intake:
    def __init__(self):
        self.case = GateCase()
        self.sent = []
        for tenant in ("acme", "other"):
            metadata = {"name": "payments", "tenant": tenant}
            document = {"apiVersion": "finality.dev/v1alpha1", "kind": "Source", "metadata": metadata, "spec": SPEC}
            version = msgspec.to_builtins(Version(tenant, "payments", 1, 1, 0, document))
            self.case.kept.notes.put_note(note_key(VERSIONS.kind, tenant), version, self.case.now)
        routes = intake_routes(Context(sites={}), self.case.gate, self)
        self.client = TestClient(Litestar([routes], exception_handlers=HANDLERS))

    async def send(self, source, records):
        self.sent += [source_by_name(source).map(row.value, row.headers).events[0] for row in records]

    def post(self, tenants, body, query=""):
        headers = {"authorization": f"Bearer {self.case.add('producer', tenants).text}", "x-zone": "eu"}
        return self.client.post(f"/api/v1/events/payments{query}", json=body, headers=headers)


@pytest.fixture
def intake():
    made = Intake()
    with made.client:
        yield made


def test_a_record_reaches_the_source_of_the_senders_tenant_without_its_token(intake):
    assert intake.post(["other"], RECORD).json() == {"records": 1}
    (event,) = intake.sent
    assert event.job == "other/payments/default/job/a1"
    assert event.phase == "FAILED"
    assert event.at == "1796075725532000000"
    assert event.labels == {"zone": "eu"}


def test_a_sender_cannot_use_the_source_of_another_tenant(intake):
    assert intake.post(["third"], RECORD).status_code == 404
    assert intake.post(["acme"], RECORD, "?tenant=other").status_code == 404
    assert "?tenant=acme" in intake.post(None, RECORD).json()["detail"]
    assert intake.sent == []
    assert intake.post(None, RECORD, "?tenant=acme").status_code == 202


@pytest.mark.parametrize("body", [[RECORD, {"status": "ERROR"}], [], json.loads("[" * 200 + "]" * 200)], ids=len)
def test_nothing_of_a_request_with_an_invalid_record_is_sent(intake, body):
    assert intake.post(["acme"], body).status_code == 400
    assert intake.sent == []
