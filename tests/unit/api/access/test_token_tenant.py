"""Events over HTTP take the tenant of a single-tenant token, all the way through ingest."""

from __future__ import annotations

import json
from collections import Counter
from contextlib import closing
from types import SimpleNamespace

import pytest
from litestar.testing import TestClient

from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.names import Names
from finality.core.records import Record
from finality.options import RedactOptions, SourceOptions
from finality.runtime.build_ingest import chooser, sources_of
from finality.settings import Context
from finality.sources.registry import build, pick
from finality.workers.ingest.map_batch import BatchMapper, Session
from support.api.intake_case import IntakeCase
from support.records.ingest_output import unpacked

OWN = {"job": {"id": "7"}, "phase": "FAILED", "labels": {"secret": "x"}}
JOB = {"namespace": "prod", "name": "etl"}
RUN = {"runId": "7", "facets": {"parent": {"run": {"runId": "6"}, "job": JOB}}}
RECORDS = {
    "openlineage": {"eventTime": "2026-11-30T21:15:25Z", "eventType": "FAIL", "job": JOB, "run": RUN},
    "canonical": OWN,
    "cloudevents": {"specversion": "1.0", "id": "1", "source": "/x", "type": "dev.finality.event.v1", "data": OWN},
    "jenkins": {"number": 1, "url": "https://ci.example.com/job/a/1/", "result": "SUCCESS", "building": False},
    "github": {"workflow_run": {"id": 1, "status": "queued", "created_at": "2024-01-01T00:00:00Z"}},
    "slurm": {"jobid": 1, "cluster": "c", "state": "RUNNING"},
}


def post(path, body, tenants):
    with closing(IntakeCase()) as case, TestClient(case.app()) as client:
        headers = {"authorization": f"Bearer {case.access.add('producer', tenants).text}"}
        return client.post(f"/api/v1/{path}", json=body, headers=headers).status_code, case.records


def ingested(source, sent, **settings):
    context = Context(sites={}, sources={source: SourceOptions(**settings)})
    site = SimpleNamespace(names=Names(), context=context)
    place = SourcePartition(site.names.raw(source), "A" * 22, 0)
    mapper = BatchMapper(1, chooser(site, sources_of(context)), {}, 10**6, Counter())
    batch = [RawRecord(place, Record(0, 0, None, sent.value, sent.headers))]
    return [json.loads(value) for _, value in unpacked(mapper.map(batch, {place: Session(0)}))]


@pytest.mark.parametrize("source", RECORDS)
def test_the_tokens_tenant_gives_the_same_events_as_a_configured_one(source):
    (_, [sent]), (_, [plain]) = (post(f"events/{source}", RECORDS[source], [name]) for name in ("acme", "default"))
    settings = {"instance": "eu", "redact": RedactOptions(drop_labels=("secret",))}
    for given in ({}, settings):
        events = ingested(source, sent, **given)
        assert events == ingested(source, plain, tenant="acme", **given)
        assert {event["job"].partition("/")[0] for event in events} == set(sent.tenants) == {"acme"}
    assert pick(build(), source, sent.value, sent.headers) is None, "Earlier releases must write a dead letter."


def test_openlineages_own_paths_take_the_tenant_too():
    event = RECORDS["openlineage"]
    for path, body, expected in (("lineage", event, 200), ("lineage/batch", [event], 204)):
        status, [sent] = post(path, body, ["r/d ü"])
        assert status == expected
        assert ingested("openlineage", sent)[0]["parent"].startswith("r%2Fd%20%C3%BC/")


def test_records_that_were_always_accepted_are_stored_unchanged():
    named = {"job": "acme/s/i/run/1", "phase": "FAILED"}
    for body, tenants in ((OWN, None), (OWN, ["default"]), (OWN, ["acme", "default"]), (named, ["acme"])):
        status, [sent] = post("events/canonical", body, tenants)
        assert status == 202
        assert json.loads(sent.value) == body
        assert sent.headers[:-1] == ()


def test_a_named_tenant_is_never_replaced_and_several_tenants_imply_none():
    for change in (
        {"job": "default/s/i/run/1"},
        {"job": {"tenant": "other", "id": "1"}},
        {"parent": "other/s/i/run/1"},
    ):
        assert post("events/canonical", OWN | change, ["acme"]) == (403, [])
    assert post("events/canonical", OWN, ["acme", "other"]) == (403, [])
