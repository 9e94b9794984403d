"""Each way to log in that the page of clusters names."""

from __future__ import annotations

import base64
import time
from urllib.parse import parse_qs, urlsplit

import pytest
from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
from confluent_kafka.admin import ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion

from clusters.secured import Secured
from finality.core.errors import UsageError
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.client.connection_check import greet
from finality.kafka.client.msk_login import MSK_IAM, with_msk_login
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.setup.acls import Grant, add_missing
from finality.kafka.setup.permissions import Right
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until
from support.web.token_server import token_server, unsigned_token

AMAZON = "b-1.own.x1.c2.kafka.eu-west-1.amazonaws.com:9098"


def test_scram_authentication_follows_a_password_change(secured: Secured, kafka: KafkaCase) -> None:
    def is_accepted(password: str) -> bool:
        try:
            greet(KafkaSettings.of(secured.login("salted", password, "SCRAM-SHA-256")))
        except UsageError:  # The broker learns of a new password only after the controller has confirmed it.
            return False
        return True

    for password in ("first", "second"):
        info = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096)
        wish = UserScramCredentialUpsertion("salted", info, password.encode())
        kafka.admin.alter_user_scram_credentials([wish])["salted"].result(60)
        until(lambda password=password: is_accepted(password), f"a login with the {password} password")
    with pytest.raises(UsageError, match="check user, password"):
        greet(KafkaSettings.of(secured.login("salted", "first", "SCRAM-SHA-256")))


def test_oidc_token_authenticates(secured: Secured) -> None:
    options = secured.login("people", mechanism="OAUTHBEARER")
    with pytest.raises(UsageError, match=r"'sasl\.oauthbearer\.method' must be 'oidc'"):
        KafkaSettings.of(options)
    with token_server() as address:
        more = {
            "method": "oidc",
            "client.id": "people",
            "client.secret": "secret",
            "token.endpoint.url": address,
        }
        greet(KafkaSettings.of({**options, **{f"sasl.oauthbearer.{name}": value for name, value in more.items()}}))


@pytest.fixture
def keys(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keys that open nothing; and nobody looks for others."""
    for name, value in {
        "AWS_ACCESS_KEY_ID": "AKIDEXAMPLE",
        "AWS_SECRET_ACCESS_KEY": "no-secret",
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_CONFIG_FILE": "/dev/null",
        "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
    }.items():
        monkeypatch.setenv(name, value)
    for name in ("AWS_PROFILE", "AWS_REGION", "AWS_DEFAULT_REGION"):
        monkeypatch.delenv(name, raising=False)


@pytest.mark.usefixtures("keys")
def test_a_token_for_amazon_is_signed_for_the_cluster_s_region() -> None:
    token, _ = with_msk_login({"bootstrap.servers": AMAZON, "sasl.mechanism": MSK_IAM})["oauth_cb"]("")
    address = urlsplit(base64.urlsafe_b64decode(token + "=" * (-len(token) % 4)).decode())
    words = parse_qs(address.query)
    assert address.netloc == "kafka.eu-west-1.amazonaws.com"
    assert words["Action"] == ["kafka-cluster:Connect"]
    assert words["X-Amz-Credential"][0].startswith("AKIDEXAMPLE/")


@pytest.mark.usefixtures("keys")
def test_msk_iam_token_needs_a_region_and_reaches_the_broker(secured: Secured, monkeypatch: pytest.MonkeyPatch) -> None:
    """One that is not Amazon's cannot read it, and says so; without a region none is made."""
    options = secured.login("people", mechanism=MSK_IAM)
    with pytest.raises(UsageError, match="set AWS_REGION"):
        open_admin(KafkaSettings.of(options), "test")
    monkeypatch.setenv("AWS_REGION", "eu-west-1")
    with pytest.raises(UsageError, match="check user, password"):
        greet(KafkaSettings.of(options))


def test_a_token_provider_serves_every_client(
    secured: Secured, kafka: KafkaCase, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also those that only wait for an answer. The signer is replaced by one whose tokens this broker believes."""
    monkeypatch.setenv("AWS_REGION", "eu-west-1")
    give = staticmethod(lambda region: (unsigned_token("people"), (time.time() + 3600) * 1000))
    monkeypatch.setattr(MSKAuthTokenProvider, "generate_auth_token", give)
    topic = kafka.create(fresh_name(), 1, {})
    kafka.fill(topic, [b"a"])
    add_missing(kafka.settings, [Grant("User:people", Right(kind, topic, True, "READ")) for kind in ("topic", "group")])
    settings = KafkaSettings.of(secured.login("people", mechanism=MSK_IAM))
    greet(settings)
    assert [record.value for record in read_to_end(settings, topic, 0)] == [b"a"]
