"""No fault of Finality or Kafka gives a sender a 4xx status, whichever route it uses."""

import asyncio
from contextlib import suppress
from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaError
from litestar.testing import TestClient

from finality.api.intake import kafka_producer
from finality.core.errors import DependencyError, Retry
from finality.core.names import Names
from finality.kafka.client.errors import _TABLE, translate
from finality.runtime.service_log import SERVICE_LOG
from support.api.intake_case import IntakeCase

ERRORS = {found: code for code, found in _TABLE.items()}.values()  # one code of each classification
RUN = {"eventType": "FAIL", "eventTime": "2026-11-30T21:15:25Z", "run": {"runId": "7"}}
REQUESTS = {
    "/api/v1/events/canonical": {"job": "acme/canonical/prod/run/1", "phase": "FAILED"},
    "/api/v1/lineage": RUN | {"job": {"namespace": "prod", "name": "nightly"}},
    "/api/v1/script-runs": [{"name": "backup", "id": "7", "phase": "FAILED"}],
    "/api/v1/ping/backup/start": None,
    "/api/v1/ping/backup/1": None,
}


@pytest.fixture
def case():
    made = IntakeCase(is_local=True)
    yield made
    made.close()
    SERVICE_LOG.reset()


def assert_unavailable(client, paths):
    for path in paths:
        answer = client.post(path, json=REQUESTS[path])
        assert answer.status_code == 503, (path, answer.text)
        assert "retry-after" in answer.headers, (path, answer.text)


@pytest.mark.parametrize("step", ["describe", "append", "notes"])
def test_every_kafka_error_gives_503(case, monkeypatch, step):
    def fail(*_):
        raise translate(KafkaError(code), "a topic")

    monkeypatch.setattr(kafka_producer, "describe", fail if step == "describe" else lambda *_: ("id", 2))
    monkeypatch.setattr(kafka_producer, "KafkaAppender", lambda *_, **__: SimpleNamespace(append=fail))
    if step == "notes":
        case.notes = type("Unreadable", (), {"__getitem__": fail})()
    else:
        case.send = kafka_producer.Outbox({"primary": None}, Names(), lambda: "primary").send
    with TestClient(case.app(), base_url="http://127.0.0.1") as client:
        for code in ERRORS:  # noqa: B007
            assert_unavailable(client, [path for path in REQUESTS if step != "notes" or "ping" in path])
    assert "a topic" in SERVICE_LOG.states["reports_not_stored"]


def test_an_active_site_that_is_not_configured_gives_503(case):
    case.send = kafka_producer.Outbox({}, Names(), lambda: "west").send
    with TestClient(case.app(), base_url="http://127.0.0.1") as client:
        assert_unavailable(client, REQUESTS)


def test_an_unreachable_site_that_may_hold_tokens_gives_503(case):
    case.access.gate._keeper.unread_sites = frozenset({"dr"})
    with TestClient(case.app(), base_url="http://127.0.0.1") as client:
        assert_unavailable(client, REQUESTS)


def test_the_api_counts_as_down_while_no_topic_accepts_its_reports(monkeypatch):
    now = [0.0]
    broken = {"finality.raw.github"}
    outbox = kafka_producer.Outbox({}, Names(), lambda: "primary")

    async def store(topic, records):
        if topic in broken:
            raise Retry("no answer")

    def send(source, at):
        now[0] = at
        with suppress(DependencyError):
            asyncio.run(outbox.send(source, []))
        return outbox.is_refusing, [row.what for row in outbox.work()]

    monkeypatch.setattr(kafka_producer, "monotonic", lambda: now[0])
    monkeypatch.setattr(outbox, "_store", store)
    due = ["storing reports in finality.raw.github"]
    assert send("github", 1) == (True, due)
    assert send("canonical", 2) == (False, due)  # One source's topic must not hold the deadlines of all others.
    assert send("github", 3) == (True, due)
    now[0] = 20
    assert not outbox.is_refusing  # Nobody has tried since, so the gap must end.
    broken.clear()
    assert send("github", 21) == (False, [])
    SERVICE_LOG.reset()
