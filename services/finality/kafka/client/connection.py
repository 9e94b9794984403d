"""Defines a Kafka cluster's connection settings, and creates all of Finality's Kafka clients.

A configuration's `kafka` table has `bootstrap.servers` and any TLS, SASL or network option, under librdkafka's names.
These are passed on unchanged. The options that correctness depends on (acknowledgements, idempotence, offset resets,
isolation) are set next to the code that needs them, and cannot be configured.

A client's log lines go to the standard logger `finality.kafka` at debug level, so they are hidden by default, and its
errors go to `ClientEvents`. Both callbacks run inside `poll` and `consume`, where an exception would silently drop
fetched messages, so neither ever raises.

The configuration is loaded elsewhere. Source of the option names: librdkafka, CONFIGURATION.md.
"""

from __future__ import annotations

import ctypes
import difflib
import logging
import sys
from collections import Counter
from collections.abc import Mapping
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from types import SimpleNamespace
from typing import Any, TypeVar

import msgspec
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicCollection
from confluent_kafka.admin import AdminClient

from finality.core.errors import UsageError
from finality.kafka.client.admins_at_exit import EXITING, close_at_exit
from finality.kafka.client.errors import is_login_error, translate
from finality.kafka.client.login_pace import pace_of
from finality.kafka.client.logins import LOGINS, LoginKey, is_limit, login_key
from finality.kafka.client.msk_login import MSK_IAM, with_msk_login
from finality.kafka.client.offset_lookup import OffsetLookup
from finality.kafka.client.oidc_login import with_oidc_login
from finality.kafka.client.round_trip import RoundTrip, round_trip_to
from finality.kafka.client.token_client import open_with_token

_Client = TypeVar("_Client", bound=Consumer | Producer | AdminClient)
SERVERS = "bootstrap.servers"
_SECRET_PARTS = ("password", "secret", "key.pem", "oauthbearer.config", "assertion")
_BACKOFF = "reconnect.backoff.ms"
_MAX_BACKOFF = "reconnect.backoff.max.ms"
_PREFIXES = ("ssl.", "sasl.", "https.")
_OPTIONS = (
    SERVERS,
    "security.protocol",
    "enable.ssl.certificate.verification",
    "enable.sasl.oauthbearer.unsecure.jwt",
    "broker.address.family",
    "client.dns.lookup",
    "client.rack",
    "socket.keepalive.enable",
    "connections.max.idle.ms",
    _BACKOFF,
    _MAX_BACKOFF,
    # The most common prefixed options are listed so that a typo gets a suggestion.
    "ssl.ca.location",
    "ssl.certificate.location",
    "ssl.key.location",
    "ssl.key.password",
    "sasl.mechanism",
    "sasl.username",
    "sasl.password",
)
_COMMON: dict[str, Any] = {
    "log_level": 4,
    "log.connection.close": False,
    "retry.backoff.ms": 50,
    "allow.auto.create.topics": False,
}
# With on-demand (sparse) connections, an admin request that waits for a dead broker spins both of librdkafka's threads
# at full speed. In 2.16, that used 58 CPU seconds in 30 s, which starved the brokers that were to take over. An admin
# client also keeps using a cached leader or controller for up to 15 minutes, because it has no topics of its own to
# refresh.
_ADMIN: dict[str, Any] = {
    "enable.sparse.connections": False,
    "topic.metadata.refresh.interval.ms": 1000,
    "metadata.max.age.ms": 1000,
}
_OFFSETS: dict[str, Any] = {
    "enable.sparse.connections": False,
    "metadata.max.age.ms": 1000,
    "enable.auto.commit": False,
    "socket.timeout.ms": 10_000,
}
_FIXED_LEADERS: dict[str, Any] = {"metadata.max.age.ms": 60_000}  # See `Leaders.are_fixed`.
_LOGIN_S = 3.0
_release = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("Py_DecRef", ctypes.pythonapi))


class KafkaSettings(msgspec.Struct, frozen=True, repr_omit_defaults=True):
    """The connection settings of one cluster. `options` uses librdkafka's names, and includes `bootstrap.servers`."""

    options: dict[str, str]

    @classmethod
    def of(cls, table: Mapping[str, Any]) -> KafkaSettings:
        """Settings from a configuration table; dotted keys and nested tables mean the same.

        Raises `UsageError` naming an unknown option (with the nearest known one) or a missing `bootstrap.servers`.
        """
        options = dict(sorted(_flatten(table, "").items()))
        for name in options:
            if name in _OPTIONS or name.startswith(_PREFIXES):
                continue
            near = difflib.get_close_matches(name, _OPTIONS, 1)
            meant = f"; did you mean {near[0]!r}?" if near else ""
            raise UsageError(f"kafka option {name!r} is unknown or reserved by Finality{meant}")
        if not options.get(SERVERS):
            raise UsageError(f"kafka option {SERVERS!r} is missing; specify host:port of one or more brokers")
        mechanism = options.get("sasl.mechanism") or options.get("sasl.mechanisms")
        if mechanism == "OAUTHBEARER" and options.get("sasl.oauthbearer.method", "default").lower() == "default":
            raise UsageError("kafka option 'sasl.oauthbearer.method' must be 'oidc'; no other method is supported")
        return cls(options)

    @property
    def servers(self) -> str:
        """The configured `bootstrap.servers`, for use in messages."""
        return self.options[SERVERS]

    @property
    def round_trip(self) -> RoundTrip:
        """The measured round trip to this cluster."""
        return round_trip_to(self.servers)

    def __repr__(self) -> str:
        shown = ", ".join(f"{name}={_shown(name, value)}" for name, value in self.options.items())
        return f"KafkaSettings({shown})"

    __str__ = __repr__


def _flatten(table: Mapping[str, Any], prefix: str) -> dict[str, str]:
    flat: dict[str, str] = {}
    for name, value in table.items():
        if isinstance(value, Mapping):
            flat |= _flatten(value, f"{prefix}{name}.")
        elif isinstance(value, bool):
            flat[prefix + name] = "true" if value else "false"
        else:
            flat[prefix + name] = str(value)
    return flat


def _shown(name: str, value: str) -> str:
    return "***" if any(part in name for part in _SECRET_PARTS) else value


ERRORS: Counter[str] = Counter()  # the errors of all clients in this process, by name


class ClientEvents:
    """Collects a client's asynchronous errors and log lines.

    `counts` counts each error by name, and `errors` has the first of each. `last` is the latest error's text. `fatal`
    is the name of the first fatal error, or "". `login` identifies the client's credentials.
    """

    def __init__(self, client: str, login: LoginKey = ()) -> None:
        self._login = login
        self.counts: dict[str, int] = {}
        self.errors: dict[str, KafkaError] = {}
        self.last = ""
        self.fatal = ""
        self._client = client
        self._log = logging.getLogger("finality.kafka")

    def on_error(self, error: KafkaError) -> None:
        """librdkafka's error callback. Never raises."""
        name = error.name()
        self.counts[name] = self.counts.get(name, 0) + 1
        ERRORS[name] += 1
        self.errors.setdefault(name, error)
        self.last = error.str()
        if error.fatal() and not self.fatal:
            self.fatal = name
        if is_limit(self.last):
            pace_of(self._login).note_limit()
        elif is_login_error(error):
            LOGINS.note_refusal(self._login, self.last)
        self.log(logging.ERROR, "%s: %s", name, self.last)

    def log(self, level: int, message: str, *values: Any) -> None:
        """librdkafka's logger; level as in the standard logging module. Never raises."""
        try:
            text = message % values if values else message
            self._log.debug("%s: level %s: %s", self._client, level, text)
        except Exception:  # A callback that raises would drop fetched messages.
            self.counts["log"] = self.counts.get("log", 0) + 1


def open_consumer(settings: KafkaSettings, client: str, own: Mapping[str, Any]) -> tuple[Consumer, ClientEvents]:
    """Create a consumer that joins no group and commits nothing unless `own` configures that.

    Raises `UsageError` for invalid options.
    """
    return _open(Consumer, settings, client, {"group.id": client, **own})


def open_producer(settings: KafkaSettings, client: str, own: Mapping[str, Any]) -> tuple[Producer, ClientEvents]:
    """Create a producer. Raises `UsageError` for options that librdkafka rejects."""
    return _open(Producer, settings, client, own)


class Admin(AdminClient):
    """A Kafka admin client that looks up offsets through `offsets`, because `list_offsets` can crash (ADR 37)."""

    offsets: OffsetLookup
    round_trip: RoundTrip

    def __getattribute__(self, name: str) -> Any:
        if EXITING.is_set():  # The client is being closed. This ends a daemon thread silently, and an error would not.
            raise SystemExit
        return super().__getattribute__(name)

    def describe_topics(self, topics: TopicCollection, **options: Any) -> dict[str, Future[Any]]:  # type: ignore[override]
        """Describe topics without the library's memory leak."""
        return {name: without_leak(answer) for name, answer in super().describe_topics(topics, **options).items()}


def open_admin(settings: KafkaSettings, client: str, *, keep_metadata: bool = False) -> AdminClient:
    """Create an admin client. Raises `UsageError` for options that librdkafka rejects.

    With `keep_metadata`, the client remembers leaders for 15 minutes instead of one second.
    """
    admin, _ = _open(Admin, settings, client, {"enable.sparse.connections": False} if keep_metadata else _ADMIN)
    close_at_exit(admin)
    admin.round_trip = settings.round_trip
    admin.offsets = OffsetLookup(
        partial(_open_offset_consumer, settings, _OFFSETS),
        admin.round_trip.allowance_s,
        partial(_open_offset_consumer, settings, _OFFSETS | _FIXED_LEADERS),
    )
    return admin


def _open_offset_consumer(settings: KafkaSettings, own: Mapping[str, Any], topic: str, isolation: str) -> Consumer:
    """Open a consumer for offset lookups. It never joins its group, and needs no permission on that group."""
    return open_consumer(settings, f"{topic}.offsets", {**own, "isolation.level": isolation})[0]


def _config(settings: KafkaSettings, client: str, own: Mapping[str, Any]) -> tuple[ClientEvents, dict[str, Any]]:
    events = ClientEvents(client, login_key(settings.options))
    is_msk = settings.options.get("sasl.mechanism") == MSK_IAM
    options = with_msk_login(settings.options) if is_msk else with_oidc_login(settings.options)
    backoff = _backoff(settings.options)
    return events, {**_COMMON, **backoff, **options, "client.id": client, **own, "error_cb": events.on_error}


def _backoff(options: Mapping[str, str]) -> dict[str, int]:
    """Return the defaults of the reconnect backoff. librdkafka rejects a first delay above the longest one."""
    given = {name: int(options[name]) for name in (_BACKOFF, _MAX_BACKOFF) if options.get(name, "").isdecimal()}
    return {_BACKOFF: min(50, given.get(_MAX_BACKOFF, 50)), _MAX_BACKOFF: max(1000, given.get(_BACKOFF, 0))}


def _open(
    kind: type[_Client], settings: KafkaSettings, client: str, own: Mapping[str, Any]
) -> tuple[_Client, ClientEvents]:
    events, config = _config(settings, client, own)
    with pace_of(login_key(settings.options)).turn() as is_limited:
        try:
            opened = open_with_token(kind, config, events) if "oauth_cb" in config else kind(config, logger=events)
        except KafkaException as error:
            raise translate(error, f"kafka options for {settings.servers}") from None
        if is_limited:
            _await_logins(opened)
    return opened, events


def _await_logins(client: Consumer | Producer | AdminClient) -> None:
    """Give a client time for its first two logins: at the bootstrap server, and at a broker that it learns of there."""
    with suppress(KafkaException):
        for _ in range(2):
            client.list_topics(timeout=_LOGIN_S)


def without_leak(described: Future[Any]) -> Future[Any]:
    """Return a future with the same topic description, after releasing the reference that the library leaks.

    The extension keeps one reference too many to the ID in each description (`Admin_c_TopicDescription_to_py`, up to at
    least version 2.16.2). Every reader fetches its topic's ID every two seconds, so a service would grow without bound.
    No other code may use `described`, because it would add references.
    """
    repaired: Future[Any] = Future()
    repaired.set_running_or_notify_cancel()
    described.add_done_callback(partial(_pass_on, repaired))
    return repaired


def _pass_on(repaired: Future[Any], described: Future[Any]) -> None:
    if EXITING.is_set():  # Closing the client fails its requests, and their callers would report that as a fault.
        return
    if (error := described.exception()) is not None:
        repaired.set_exception(error)
        return
    description = described.result()
    healthy = SimpleNamespace(topic_id=object())
    if sys.getrefcount(description.topic_id) == sys.getrefcount(healthy.topic_id) + 1:  # A fixed library is left alone.
        _release(description.topic_id)
    repaired.set_result(description)
