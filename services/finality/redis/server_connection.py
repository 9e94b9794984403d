"""Sends a batch of scripts and reads to one Redis-compatible server in one round trip, with a timeout and no retries.

It uses the client library's connection directly, without its client or pool, for three reasons. A batch takes half the
time of the library's pipeline. Several servers can be queried concurrently, because `begin` sends and `finish` reads.
And there are no hidden retries: the library's clients retry ten times, which blocked a call to a frozen server for a
minute.

A script is sent with EVALSHA once it has run on this connection, and otherwise with EVAL, which loads it. That needs no
extra round trip and no SCRIPT LOAD permission. A NOSCRIPT response, after the script cache was flushed, repeats the
batch once with the full text. Every script is idempotent.

The time limit of an exchange is four times the duration of the last one, but at least `timeout_s` and at most a second.
The first exchange and the one after a failure get the whole second, so a server that has become slow fails only once.
The maximum lets a voter renew its lease in time.

After a failure, the server is skipped for four times as long as the failure took, so that a frozen server costs the
loop only a fifth of its time. The protocol is pinned to RESP2, so the ACL does not need HELLO.

If a server is no longer the primary, its connection is closed, so that its name is resolved again. `redis_service.py`
then tries the next server.

Name resolution has no timeout, because the operating system offers none.
"""

from __future__ import annotations

import hashlib
import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from ssl import VERIFY_X509_STRICT
from typing import Any, NamedTuple, Protocol, cast

from redis.backoff import NoBackoff
from redis.connection import Connection, SSLConnection, UnixDomainSocketConnection, parse_url
from redis.exceptions import (
    AuthenticationError,
    ClusterDownError,
    MovedError,
    NoPermissionError,
    NoScriptError,
    ReadOnlyError,
    RedisError,
    ResponseError,
)
from redis.exceptions import TimeoutError as RedisTimeoutError
from redis.retry import Retry

from finality.core.errors import DependencyError, FinalityError, UsageError

_SHORTEST_PAUSE_S = 0.05
_PAUSE_FACTOR = 4
_LIMIT_FACTOR = 4
_MAX_LIMIT_S = 1.0
_WRONG_NAME = (62, 64)  # OpenSSL's X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH
_NOT_IN_CHARGE = (ReadOnlyError, ClusterDownError)  # The second also covers MASTERDOWN.


@dataclass(frozen=True)
class RedisOptions:
    """The options for connecting to Redis. Values in the URL take precedence, except for timeouts and retries.

    `timeout_s` is the shortest time limit of an exchange. `ca_file`, `cert_file` and `key_file` are PEM files for
    `rediss://` URLs. `sentinel_username` and `sentinel_password` are the credentials for the Sentinels, if they require
    any. After a failure, a server is skipped for `pause_factor` times as long as the failure took.
    """

    timeout_s: float = 0.25
    username: str = ""
    password: str = field(default="", repr=False)
    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""
    check_hostname: bool = True
    sentinel_username: str = ""
    sentinel_password: str = field(default="", repr=False)
    pause_factor: float = _PAUSE_FACTOR

    @property
    def max_timeout_s(self) -> float:
        """The longest time limit of an exchange, and the limit of each step of connecting."""
        return max(self.timeout_s, _MAX_LIMIT_S)


class Script(NamedTuple):
    """A Lua script and its digest for EVALSHA."""

    text: str
    digest: str

    @classmethod
    def of(cls, text: str) -> Script:
        """Wrap a script with its SHA-1 digest, which Redis uses only as a name."""
        return cls(text, hashlib.sha1(text.encode(), usedforsecurity=False).hexdigest())


class Call(NamedTuple):
    """One run of a script on one key. `data` holds further arguments, which are already encoded."""

    script: Script
    key: str
    args: tuple[str, ...]
    data: Sequence[bytes] = ()


class _Wire(Protocol):
    """The part of the library's connection that is used here."""

    def pack_commands(self, commands: Sequence[tuple[str, ...]]) -> list[bytes]: ...
    def send_packed_command(self, command: list[bytes]) -> None: ...
    def read_response(self, *, timeout: float) -> Any: ...
    def disconnect(self) -> None: ...


class _RedirectedConnection(SSLConnection):
    """A TLS connection to a node that another server has named. Its certificate may be for a configured host instead.

    A cluster often redirects to IP addresses, while all its nodes have a certificate for the cluster's name.
    """

    def __init__(self, configured_hosts: Sequence[str], **arguments: Any) -> None:
        super().__init__(**arguments)
        self._names = list(dict.fromkeys([self.host, *configured_hosts]))

    def _connect(self) -> Any:
        for _ in self._names[1:]:
            try:
                return super()._connect()  # type: ignore[no-untyped-call]
            except ssl.SSLCertVerificationError as error:
                if error.verify_code not in _WRONG_NAME:
                    raise
                self._names.append(self._names.pop(0))  # The matching name stays first for later connections.
        return super()._connect()  # type: ignore[no-untyped-call]

    def _wrap_socket_with_ssl(self, sock: Any) -> Any:
        address = self.host
        self.host = self._names[0]  # The library verifies the certificate against this attribute.
        try:
            return super()._wrap_socket_with_ssl(sock)  # type: ignore[no-untyped-call]
        finally:
            self.host = address


def _connection(url: str, options: RedisOptions, configured_hosts: Sequence[str] = ()) -> tuple[_Wire, str]:
    """Return an unopened connection, and its address without credentials. Raises `UsageError`."""
    try:
        parsed: dict[str, Any] = parse_url(url)  # type: ignore[no-untyped-call]
    except ValueError:  # Its message may quote a part of the password.
        raise UsageError(
            f"Redis address {_without_secret(url)}: write redis://HOST:PORT, rediss://HOST:PORT or unix://PATH"
        ) from None
    kind = parsed.pop("connection_class", Connection)
    arguments: dict[str, Any] = {"username": options.username or None, "password": options.password or None}
    if issubclass(kind, SSLConnection):
        arguments |= {
            "ssl_ca_certs": options.ca_file or None,
            "ssl_certfile": options.cert_file or None,
            "ssl_keyfile": options.key_file or None,
            "ssl_check_hostname": options.check_hostname,
            "ssl_exclude_verify_flags": [VERIFY_X509_STRICT],  # Many private CAs lack the extensions that this demands.
        }
        if configured_hosts:
            kind = _RedirectedConnection
            arguments["configured_hosts"] = configured_hosts
    arguments |= parsed
    arguments |= {
        "socket_timeout": options.max_timeout_s,
        "socket_connect_timeout": options.max_timeout_s,
        "retry": Retry(NoBackoff(), 0),
        "retry_on_timeout": False,
        "retry_on_error": [],
        "health_check_interval": 0,
        "protocol": 2,
        "driver_info": None,
        "decode_responses": False,
    }
    if issubclass(kind, UnixDomainSocketConnection):
        place = str(parsed.get("path", ""))
    else:
        place = f"{parsed.get('host', 'localhost')}:{parsed.get('port', 6379)}"
    try:
        return cast(_Wire, kind(**arguments)), place
    except (TypeError, RedisError) as error:
        raise UsageError(f"Redis address {_without_secret(url)}: {error}") from None


def _packed(call: Call, is_loaded: bool) -> bytes:
    """The call in RESP. The library's packer takes four times as long for the many arguments of a write."""
    script = ("EVALSHA", call.script.digest) if is_loaded else ("EVAL", call.script.text)
    parts = [*[text.encode() for text in (*script, "1", call.key, *call.args)], *call.data]
    return b"*%d\r\n%b" % (len(parts), b"".join([b"$%d\r\n%b\r\n" % (len(part), part) for part in parts]))


def _without_secret(url: str) -> str:
    scheme, mark, rest = url.partition("://")
    return f"{scheme}{mark}{rest.rpartition('@')[2]}"


def translate(error: Exception, place: str) -> FinalityError:
    """Convert an error of the Redis library to a Finality error with a one-line message."""
    text = str(error).strip().splitlines()[0] if str(error).strip() else type(error).__name__
    if isinstance(error, AuthenticationError | NoPermissionError) or text.startswith(("WRONGPASS", "NOAUTH")):
        return UsageError(
            f"Redis at {place} rejected this user: {text}; compare its ACL with the output of 'finality setup "
            "redis-users'"
        )
    if isinstance(error, _NOT_IN_CHARGE):
        return DependencyError(f"Redis at {place} is not the primary ({text}); looking up the current primary")
    if isinstance(error, MovedError):
        return DependencyError(f"Redis at {place} is in a cluster that is migrating its keys; retrying")
    if isinstance(error, ResponseError):
        return DependencyError(f"Redis at {place} rejected the request: {text}")
    return DependencyError(f"Redis at {place} cannot be reached: {text.rstrip('.')}; check that it is running")


class Server:
    """A connection to one Redis server. It is not thread-safe. `clock` is in monotonic seconds.

    `moved` maps cluster slots to their new addresses, from the last MOVED responses. If another server redirected to
    this one, `configured_hosts` has the hosts in the settings, and its certificate may be for one of them.
    """

    def __init__(
        self, url: str, options: RedisOptions, clock: Callable[[], float], configured_hosts: Sequence[str] = ()
    ) -> None:
        self._wire, self.place = _connection(url, options, configured_hosts)
        self._options = options
        self._limit_s = options.max_timeout_s
        self._silent_since: float | None = None
        self._clock = clock
        self._known: set[str] = set()
        self._calls: Sequence[Call] = ()
        self._reads: list[bytes] = []
        self._expected = 0
        self._began = 0.0
        self._sent_at = 0.0
        self._resume = 0.0
        self.trouble: FinalityError | None = None
        self.moved: dict[int, tuple[str, int]] = {}

    def pack(self, commands: Sequence[tuple[str, ...]]) -> list[bytes]:
        """Encode commands for `begin`. The result is valid for every server."""
        return self._wire.pack_commands(commands)

    @property
    def is_left_alone(self) -> bool:
        """Whether the server is being skipped after a recent failure."""
        return self._clock() < self._resume

    def begin(self, calls: Sequence[Call], reads: list[bytes], expected: int) -> bool:
        """Send the calls and `expected` encoded reads.

        Return False if that fails, or during the backoff after a failure.
        """
        self._began = self._clock()
        if self._began < self._resume:
            return False
        self._calls = calls
        self._reads = reads
        self._expected = expected
        self.moved = {}
        try:
            self._send()
        except (RedisError, OSError, ValueError) as error:
            self._fail(error)
            return False
        return True

    def finish(self) -> list[Any] | None:
        """Return the responses to the reads, or None if any command failed or timed out."""
        try:
            answers = self._receive()
            if any(isinstance(answer, NoScriptError) for answer in answers):
                self._known.clear()
                self._send()
                answers = self._receive()
        except (RedisError, OSError, ValueError) as error:
            self._fail(error)
            return None
        self.moved = {row.slot_id: (row.host, row.port) for row in answers if type(row) is MovedError}
        refusals = [answer for answer in answers if isinstance(answer, ResponseError)]
        refusal = next((row for row in refusals if not isinstance(row, MovedError)), None)
        if isinstance(refusal, _NOT_IN_CHARGE):
            self._fail(refusal)
        elif refusal is not None:
            self._pause(refusal)
        elif self.moved:  # The server is healthy, but another one holds the key.
            self.trouble = translate(refusals[0], self.place)
        if refusals:
            return None
        self._known.update(call.script.digest for call in self._calls)
        self.trouble = None
        return answers[len(self._calls) :]

    def close(self) -> None:
        """Close the connection. Never raises."""
        self._known.clear()
        self._wire.disconnect()

    def _send(self) -> None:
        commands = [_packed(call, call.script.digest in self._known) for call in self._calls]
        self._wire.send_packed_command([b"".join(commands + self._reads)])  # one packet
        self._sent_at = self._clock()

    def _receive(self) -> list[Any]:
        answers: list[Any] = []
        for _ in range(len(self._calls) + self._expected):
            # A server that responds slowly must not extend the timeout, so each read gets only the remaining time.
            left = max(self._sent_at + self._limit_s - self._clock(), 0.001)
            try:
                answers.append(self._wire.read_response(timeout=left))
            except ResponseError as error:
                answers.append(error)
        wanted_s = _LIMIT_FACTOR * (self._clock() - self._sent_at)
        self._limit_s = min(max(wanted_s, self._options.timeout_s), self._options.max_timeout_s)
        self._silent_since = None
        return answers

    def _fail(self, error: Exception) -> None:
        # Responses may still be in flight, and on this connection they would be mistaken for those of a later batch.
        self.close()
        self._limit_s = self._options.max_timeout_s
        self._pause(error)

    def _pause(self, error: Exception) -> None:
        now = self._clock()
        self._resume = now + max(_SHORTEST_PAUSE_S, self._options.pause_factor * (now - self._began))
        if not isinstance(error, RedisTimeoutError):
            self._silent_since = None
            self.trouble = translate(error, self.place)
            return
        if self._silent_since is None:
            self._silent_since = self._began
        self.trouble = DependencyError(
            f"Redis at {self.place} has given no answer for {max(now - self._silent_since, 1):.0f} s; check the "
            f"network and the server's load, because each answer must arrive within {self._limit_s:g} s"
        )
