"""No fault of Finality or Kafka gives a sender a 4xx status, whichever route it uses."""

from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaError
from litestar.testing import TestClient

from finality.api.intake import kafka_producer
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
        assert (answer.status_code, "retry-after" in answer.headers) == (503, True), (path, answer.text)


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
