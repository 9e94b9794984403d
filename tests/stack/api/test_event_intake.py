"""Events by HTTP on a real broker: 202 means that Kafka has them, as their producer would have sent them."""

from __future__ import annotations

import hmac
import json
from pathlib import Path

import httpx
import pytest
from confluent_kafka.admin import NewPartitions
from litestar import Litestar
from litestar.testing import TestClient

from finality.api.http.error_responses import HANDLERS
from finality.api.intake.kafka_producer import Outbox
from finality.api.intake.routes import intake_routes
from finality.core.names import Names
from finality.core.records import Record
from finality.kafka.client.read_to_end import describe, end_offsets, read_to_end
from finality.settings import Context, load_context
from support.api.gate_case import GateCase
from support.command import finality
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until

SECRET = "a-long-random-secret"
RUN = json.dumps({"workflow_run": {"id": 7, "status": "completed", "conclusion": "success"}}).encode()
SIGNED = {
    "content-type": "application/json",
    "x-github-event": "workflow_run",
    "x-hub-signature-256": "sha256=" + hmac.new(SECRET.encode(), RUN, "sha256").hexdigest(),
}


def test_accepted_events_are_in_kafka_and_a_503_can_be_retried(
    kafka: KafkaCase, broker_pid: int, tmp_path: Path
) -> None:
    names = Names.of(fresh_name())
    config = tmp_path / "finality.toml"
    config.write_text(
        f'namespace = "{names.namespace}"\n[sites.primary.kafka]\n"bootstrap.servers" = "{kafka.settings.servers}"\n'
        f'[api.webhooks]\ngithub = ["{SECRET}"]\n'
    )
    context = load_context(str(config))
    case = GateCase()
    text = case.add("producer", ("acme",)).text

    def there(source: str) -> list[Record]:
        return [row for number in range(2) for row in read_to_end(kafka.settings, names.raw(source), number)]

    def deliver(client: TestClient[Litestar]) -> httpx.Response:
        return client.post("/api/v1/events/github", content=RUN, headers=SIGNED)

    with TestClient(Litestar([intake_routes(context, case.gate)], exception_handlers=HANDLERS)) as client:
        early = deliver(client)
        assert early.status_code == 503, "nothing is set up"
        assert "retry-after" in early.headers, "nothing is set up"
        assert finality("--config", config, "setup", "apply", "--partitions", "2", folder=tmp_path).code == 0
        until(lambda: deliver(client).status_code == 202, "the leader")
        for record in there("github"):  # one, unless the broker was slow
            assert record.value == RUN
            assert record.headers[:-1] == [("X-GitHub-Event", b"workflow_run")]

        events = [{"job": f"acme/canonical/prod/run/{number % 5}", "phase": "RUNNING"} for number in range(20)]
        token = {"authorization": f"Bearer {text}"}
        accepted = {"records": 20}
        until(lambda: client.post("/api/v1/events/canonical", json=events, headers=token).json() == accepted, "all")
        sent = [(row.partition, json.loads(row.value or b"")["job"]) for row in there("canonical")]
        assert len(sent) >= 20
        assert len(set(sent)) == 5, "all of one job lie in one partition"

    box = Outbox({"primary": kafka.settings}, names, lambda: "primary", limit_s=2)
    with TestClient(Litestar([intake_routes(context, case.gate, box)], exception_handlers=HANDLERS)) as client:
        until(lambda: deliver(client).status_code == 202, "the first one")
        with kafka.suspended(broker_pid):
            late = deliver(client)
            assert late.status_code == 503, late.text
            assert "retry-after" in late.headers, late.text
        until(lambda: deliver(client).status_code == 202, "the broker")
    assert {row.value for row in there("github")} == {RUN}
    case.gate.close()


def test_partitions_that_are_added_to_a_source_topic_cost_no_event(kafka: KafkaCase, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr("finality.api.intake.kafka_producer._KNOWN_S", 0)
    names = Names.of(fresh_name())
    topic = kafka.create(names.raw("canonical"), 2, {})
    case = GateCase()
    token = {"authorization": f"Bearer {case.add('producer', ('acme',)).text}"}
    events = [{"job": f"acme/canonical/prod/run/{number}", "phase": "FAILED"} for number in range(100)]
    routes = intake_routes(Context(sites={}), case.gate, Outbox({"primary": kafka.settings}, names, lambda: "primary"))
    with TestClient(Litestar([routes], exception_handlers=HANDLERS)) as client:
        until(lambda: client.post("/api/v1/events/canonical", json=events, headers=token).is_success, "the first ones")
        kafka.admin.create_partitions([NewPartitions(topic, 8)])[topic].result(30)
        until(lambda: describe(kafka.settings, topic)[1] == 8, "the new partitions")
        answer = client.post("/api/v1/events/canonical", json=events, headers=token)
    assert answer.status_code == 202, answer.text
    assert all(end_offsets(kafka.settings, topic).values())
    case.gate.close()
