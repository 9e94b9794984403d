"""HTTP intake of CloudEvents in every mode, of OpenLineage at its own paths, and of gzip."""

from __future__ import annotations

import gzip
import json
import tracemalloc

import msgspec
import pytest
from cloudevents.core.bindings.http import to_binary_event, to_structured_event
from cloudevents.core.v1.event import CloudEvent
from litestar.testing import TestClient

from finality.api.intake.bodies import BODY
from finality.core.notes import note_key
from finality.features.topics.source_versions import VERSIONS, Version
from support.api.intake_case import IntakeCase

BATCH = {"content-type": "application/cloudevents-batch+json"}
GZIP = {"content-type": "application/json", "content-encoding": "gzip"}
JOB = {"eventTime": "2026-11-30T21:15:25Z", "job": {"namespace": "prod", "name": "etl"}}
DATASET = {"eventTime": "2026-11-30T21:15:25Z", "dataset": {"namespace": "db", "name": "orders"}}
RUN = JOB | {"eventType": "FAIL", "run": {"runId": "7"}}


@pytest.fixture
def case():
    made = IntakeCase()
    spec = {"id": "id", "phase": {"from": "status", "map": {"ERROR": "FAILED"}}, "labels": {"by": "$headers.ce_source"}}
    metadata = {"name": "payments", "tenant": "default"}
    document = {"apiVersion": "finality.dev/v1alpha1", "kind": "Source", "metadata": metadata, "spec": spec}
    version = msgspec.to_builtins(Version("default", "payments", 1, 1, 0, document))
    made.access.kept.notes.put_note(note_key(VERSIONS.kind, "1"), version, made.access.now)
    with TestClient(made.app(), base_url="https://api.example/api/v1/") as made.client:
        made.client.headers["authorization"] = f"Bearer {made.access.add('producer', ('default',)).text}"
        yield made
    made.close()


def cloudevent(number, data=None, **more):
    attributes = {"id": str(number), "source": "/zürich 1", "type": "dev.finality.event.v1", "specversion": "1.0"}
    return CloudEvent(attributes | more, data or {"job": f"default/s/i/run/{number}", "phase": "FAILED"})


def test_cloudevents_arrive_in_binary_structured_and_batch_mode(case):
    binary = [to_binary_event(cloudevent(0)), to_binary_event(cloudevent(1, datacontenttype="application/x+json"))]
    for message in (*binary, to_structured_event(cloudevent(2))):
        answer = case.client.post("events/cloudevents", content=message.body, headers=message.headers)
        assert answer.status_code == 202, answer.text
    batch = [json.loads(to_structured_event(cloudevent(number)).body) for number in (3, 4)]
    for events in (batch, []):
        assert case.client.post("events/cloudevents", json=events, headers=BATCH).json() == {"records": len(events)}
    assert [event.job[-1] for event in case.events] == list("01234")
    assert dict(case.records[0].headers)["ce_source"] == "/zürich 1".encode()
    assert "authorization" not in dict(case.records[0].headers)
    foreign = to_binary_event(cloudevent(5, {"job": "other/s/i/run/5"}))
    assert case.client.post("events/cloudevents", content=foreign.body, headers=foreign.headers).status_code == 403


def test_an_applied_source_takes_binary_cloudevents_batches_and_gzip(case):
    message = to_binary_event(cloudevent(0, {"id": "a", "status": "ERROR"}))
    case.client.post("events/payments", content=message.body, headers=message.headers)
    packed = gzip.compress(b'[{"id": "b", "status": "ERROR"},') + gzip.compress(b'{"id": "c", "status": "ERROR"}]')
    case.client.post("events/payments", content=packed, headers=GZIP | BATCH)
    assert [(event.job[-1], event.phase) for event in case.events] == [(ident, "FAILED") for ident in "abc"]
    assert case.events[0].labels == {"by": "/zürich 1"}


def test_openlineage_stores_run_events_and_accepts_the_others(case):
    assert [case.client.post("lineage", json=event).json()["records"] for event in (RUN, JOB, DATASET)] == [1, 0, 0]
    assert case.client.post("lineage/batch", json=[JOB, RUN, DATASET]).status_code == 204
    assert case.client.post("events/openlineage", json=[RUN, JOB]).json() == {"records": 1}
    for invalid in (JOB | {"eventType": "FAIL"}, JOB | {"run": {}}, {}):
        assert case.client.post("lineage/batch", json=[RUN, invalid]).json()["detail"].startswith("event 2: ")
    assert [event.phase for event in case.events] == ["FAILED"] * 3


@pytest.mark.parametrize("path", ["lineage", "events/payments"])
def test_damaged_and_oversized_gzip_is_rejected_in_bounded_memory(case, path):
    whole = gzip.compress(json.dumps(RUN).encode())
    bodies = {whole[:-5]: 400, b"{}": 400, whole + b"x" * 20: 400, gzip.compress(b"") * 200: 413}
    bodies |= {gzip.compress(bytes(6 * BODY), 1) * 20: 413, gzip.compress(b"[" + b"{}," * 260_000 + b"{}]"): 413}
    bodies[gzip.compress(b"[" + b"1," * 3_000_000 + b"1]", 1)] = 400
    tracemalloc.start()
    try:
        statuses = [case.client.post(path, content=body, headers=GZIP).status_code for body in bodies]
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert statuses == list(bodies.values())
    assert case.events == []
    assert peak < 8 * BODY
