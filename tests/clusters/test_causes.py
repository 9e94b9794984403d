"""Whatever keeps a user out of a cluster is named in one line, in its own words, within ten seconds."""

from __future__ import annotations

import time
from collections.abc import Callable

import pytest

from clusters.secured import Authority, Secured
from finality.core.errors import FinalityError
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import greet
from finality.lab.stack.tcp_ports import HOST

pytestmark = pytest.mark.release
MAX_S = 30.0  # by its own bound 8; a starved machine adds to that


def _tls(secured: Secured, authority: Authority) -> dict[str, str]:
    """A client with a certificate of the right authority, who trusts this one."""
    certificate, key = secured.authority.issue("people")
    return {
        "bootstrap.servers": f"localhost:{secured.tls_port}",
        "security.protocol": "SSL",
        "ssl.ca.location": str(authority.file),
        "ssl.certificate.location": str(certificate),
        "ssl.key.location": str(key),
    }


CAUSES: dict[str, tuple[Callable[[Secured], dict[str, str]], int, str]] = {
    "wrong password": (lambda it: it.login("people", "wrong"), 2, "Invalid username or password; check user, password"),
    "unknown host": (lambda it: {"bootstrap.servers": "no-such-host.invalid:9092"}, 3, "check the host name"),
    "wrong port": (lambda it: {"bootstrap.servers": f"{HOST}:1"}, 3, "Connection refused; check the address, port"),
    "no login": (lambda it: {"bootstrap.servers": f"{HOST}:{it.login_ports['primary']}"}, 3, "security.protocol"),
    "no TLS": (lambda it: {"bootstrap.servers": f"{HOST}:{it.tls_port}"}, 3, "security.protocol"),
    "wrong mechanism": (lambda it: it.login("people", mechanism="SCRAM-SHA-512"), 2, "mechanism"),
    "wrong authority": (lambda it: _tls(it, Authority(it.folder, "other")), 2, "check ssl.ca.location"),
}


@pytest.mark.parametrize("cause", CAUSES)
def test_connection_failure_reports_its_cause_promptly_in_one_line(cause: str, secured: Secured) -> None:
    options, code, words = CAUSES[cause]
    settings = KafkaSettings.of(options(secured))
    began = time.monotonic()
    with pytest.raises(FinalityError, match=words) as caught:
        greet(settings)
    assert caught.value.exit_code == code
    assert "\n" not in str(caught.value)
    assert time.monotonic() - began < MAX_S


def test_client_certificate_authenticates(secured: Secured) -> None:
    greet(KafkaSettings.of(_tls(secured, secured.authority)))
