"""What an operator is told when the ACLs cannot be read."""

from concurrent.futures import Future
from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaError, KafkaException

from finality.core.errors import AccessDenied
from finality.kafka.setup import acls


@pytest.mark.parametrize(
    ("code", "advice"),
    [
        (KafkaError.CLUSTER_AUTHORIZATION_FAILED, "needs DESCRIBE on the cluster"),
        (KafkaError.SASL_AUTHENTICATION_FAILED, "check the security, ssl and sasl options"),
    ],
)
def test_a_failed_login_is_not_reported_as_a_missing_permission(monkeypatch, code, advice):
    response = Future()
    response.set_exception(KafkaException(KafkaError(code)))
    admin = SimpleNamespace(describe_acls=lambda *filters, **options: response)
    monkeypatch.setattr(acls, "open_admin", lambda settings, purpose: admin)
    with pytest.raises(AccessDenied, match=advice):
        acls.missing_grants(SimpleNamespace(servers="127.0.0.1:1"), [])
