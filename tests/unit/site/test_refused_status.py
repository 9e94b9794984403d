"""`finality site status` does not report a refused login as an outage, which could lead to a needless failover."""

from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaError
from redis.exceptions import AuthenticationError

from finality.cli.site_status import judge
from finality.core.errors import FinalityError
from finality.kafka.client.errors import translate
from finality.kafka.client.logins import Logins
from finality.redis import server_connection
from finality.site import status

CONTEXT = SimpleNamespace(site=lambda name: SimpleNamespace(voters=("r1",)))
WRONG_PASSWORD = Logins().error((), "Kafka at 127.0.0.1:1: invalid credentials")
NO_PERMISSION = translate(KafkaError(KafkaError.TOPIC_AUTHORIZATION_FAILED), "reading")
NO_TOPIC = translate(KafkaError(KafkaError.UNKNOWN_TOPIC_OR_PART), "reading")
DOWN = translate(KafkaError(KafkaError._ALL_BROKERS_DOWN), "reading")


def document_after(monkeypatch, error):
    def open_site(*_):
        raise error

    monkeypatch.setattr(status, "open_site", open_site)
    return status.status_of(CONTEXT, "primary")


def result_of(*documents):
    with pytest.raises(FinalityError) as raised:
        judge(list(documents))
    return raised.value.exit_code, "may be healthy" in str(raised.value)


@pytest.mark.parametrize(
    ("error", "expected"),
    [(WRONG_PASSWORD, (2, True)), (NO_PERMISSION, (2, True)), (DOWN, (3, False)), (NO_TOPIC, (3, False))],
)
def test_a_refusal_by_kafka_is_no_outage(monkeypatch, error, expected):
    assert result_of(document_after(monkeypatch, error)) == expected


@pytest.mark.parametrize(("error", "expected"), [(AuthenticationError, (2, True)), (OSError, (3, False))])
def test_a_refusal_by_redis_is_no_outage(monkeypatch, error, expected):
    line = str(server_connection.translate(error("no"), "127.0.0.1:1"))
    assert result_of(document_after(monkeypatch, DOWN) | {"unreachable": [line]}) == expected


def test_an_outage_of_another_site_comes_first(monkeypatch):
    documents = [document_after(monkeypatch, error) for error in (WRONG_PASSWORD, DOWN)]
    with pytest.raises(FinalityError, match="_ALL_BROKERS_DOWN"):
        judge(documents)
    assert result_of(*documents) == (3, False)
