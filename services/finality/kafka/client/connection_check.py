"""Checks once at startup that a cluster is reachable and accepts the credentials, and reports the cause if not.

A client that fails to authenticate retries for ever, and its caller sees only a timeout. The cause arrives separately,
as an error event, which this module waits for.
"""

from __future__ import annotations

import socket
from collections.abc import Container
from contextlib import suppress
from time import monotonic
from typing import Any
from urllib.parse import urlsplit

from confluent_kafka import KafkaError, KafkaException

from finality.core.errors import DependencyError, FinalityError
from finality.kafka.client.connection import KafkaSettings, open_producer
from finality.kafka.client.idle_consumers import quick_metadata
from finality.kafka.client.logins import LIMIT_HINT, LOGINS, is_limit, login_key, may_pass
from finality.kafka.client.round_trip import MAX_ALLOWANCE_S
from finality.kafka.client.shared_token import distrust_token

_ANSWER_S = 0.5
_GLANCE_S = 0.03
_DEFAULT_PORT = 9092
_LIMITED_S = 30.0  # how much longer a login is retried while the cluster limits the rate of logins
_CAUSES = {  # error -> (what to check, whether it can be transient)
    KafkaError._AUTHENTICATION: ("check user, password and sasl.mechanism", False),
    KafkaError._SSL: ("check ssl.ca.location, the certificates and the port", False),
    KafkaError._RESOLVE: ("check the host name", True),
    KafkaError._TRANSPORT: ("check the address, port and security.protocol, and that the brokers are running", True),
}


def greet(settings: KafkaSettings, timeout_s: float = 8.0, *, is_urgent: bool = False) -> None:
    """Return once a broker has accepted the connection.

    Raises `UsageError` if the credentials or the certificate are rejected, and `DependencyError` if no broker is
    reachable. In a service, the rejection of credentials that have worked before is `LoginRefused`.

    With `is_urgent`, a cluster that refuses or closes every connection gets no time to recover.
    """
    if quick_metadata(settings, None, _ANSWER_S) is None:
        log_in(settings, timeout_s, is_urgent=is_urgent)
    else:
        LOGINS.note_connection(login_key(settings.options))


def log_in(settings: KafkaSettings, timeout_s: float = 8.0, *, is_urgent: bool = False) -> None:
    """As `greet`, but always on a new connection, because an open one can outlast its credentials."""
    client, events = open_producer(settings, "greeting", {"topic.metadata.refresh.interval.ms": -1})
    began = monotonic()
    deadline = began + timeout_s + settings.round_trip.allowance_s()
    limit: KafkaError | None = None
    answer_s = _GLANCE_S if is_urgent else _ANSWER_S
    while True:
        try:
            client.list_topics(timeout=answer_s)  # An authorizer would log a denial for a named topic.
            LOGINS.note_login(login_key(settings.options))
            return
        except KafkaException as error:
            # Without a connection, the error is _TRANSPORT. This one means that a broker has completed the handshake.
            is_slow = error.args[0].code() == KafkaError._TIMED_OUT and answer_s == _ANSWER_S
        if is_slow:
            answer_s += MAX_ALLOWANCE_S
            continue
        client.poll(0)
        refusal = events.errors.get("_AUTHENTICATION")
        if refusal is not None and is_limit(refusal.str()):
            limit = events.errors.pop("_AUTHENTICATION")  # The client logs in again after its backoff.
        if limit is not None and "_AUTHENTICATION" not in events.errors:
            if monotonic() > deadline + (0 if is_urgent else _LIMITED_S):
                raise _named(limit, settings)
            answer_s = max(answer_s, _ANSWER_S)
            continue
        errors = {error.code(): error for error in events.errors.values()}
        if is_urgent and KafkaError._ALL_BROKERS_DOWN in errors and _is_closed(settings, errors):
            raise DependencyError(
                f"Kafka at {settings.servers} refuses connections; check the address, and that the brokers are running"
            )
        if answer_s == _GLANCE_S:
            answer_s = _ANSWER_S
            continue
        is_over = monotonic() > deadline
        if KafkaError._AUTHENTICATION in errors or KafkaError._ALL_BROKERS_DOWN in errors or is_over:
            found = next((errors[code] for code in _CAUSES if code in errors), None)
            if found is not None:
                raise _named(found, settings)
        if is_over and KafkaError._ALL_BROKERS_DOWN in errors:
            raise DependencyError(
                f"Kafka at {settings.servers} closes each connection; check the port, security.protocol and any proxy"
            )
        if is_over:
            raise DependencyError(
                f"Kafka at {settings.servers} has given no answer for {monotonic() - began:.0f} s; check the network, "
                "the address, and whether the brokers are frozen or overloaded"
            )


def _is_closed(settings: KafkaSettings, errors: Container[int]) -> bool:
    """Whether every address of every bootstrap server refuses a connection, or closes it before any request.

    The client reports that all brokers are down as soon as one address of each has failed, so that is not enough.
    """
    if KafkaError._RESOLVE in errors:  # Another lookup of that name could outlast the time limit.
        return False
    try:
        urls = [urlsplit("//" + server.strip().rpartition("://")[2]) for server in settings.servers.split(",")]
        found = [socket.getaddrinfo(url.hostname, url.port or _DEFAULT_PORT, type=socket.SOCK_STREAM) for url in urls]
        return all(_closes(family, address) for rows in found for family, *_, address in rows)
    except OSError, ValueError:  # This includes the timeout of a server that is waiting for a request.
        return False


def _closes(family: int, address: tuple[Any, ...]) -> bool:
    with socket.socket(family) as connection, suppress(ConnectionError):
        connection.settimeout(_GLANCE_S)
        connection.connect(address)
        return not connection.recv(1)
    return True


def _named(error: KafkaError, settings: KafkaSettings) -> FinalityError:
    remedy, is_passing = _CAUSES[error.code()]
    if is_limit(error.str()):
        remedy = LIMIT_HINT
    text = error.str().partition(" (after ")[0].rpartition("]: ")[2]
    message = f"Kafka at {settings.servers}: {text}; {remedy}"
    if is_passing or may_pass(text):
        return DependencyError(message)
    key = login_key(settings.options)
    distrust_token(key)
    return LOGINS.error(key, message)
