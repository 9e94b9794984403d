"""The API's client for the placer, which also reads the placer's past decisions."""

from __future__ import annotations

import ssl
import time
from functools import lru_cache

import msgspec

from finality.core.errors import Failed, Retry, UsageError
from finality.core.names import Names
from finality.features.placement.decision_documents import Placement
from finality.features.placement.past_decisions import placements_of, recent_placements
from finality.kafka.client.connection import KafkaSettings
from finality.outbound.http_messages import Request, RequestFailed
from finality.outbound.proxy_and_tls import Route
from finality.outbound.request import send
from finality.settings import Context

_TIMEOUT_S = 10.0
_MAX_BYTES = 8 << 20
_RECENT = 2_000  # decisions, of all tenants
_FRESH_S = 2.0


class _Problem(msgspec.Struct):
    detail: str


class _Mutual(Route):
    """A mutual TLS route that trusts only the placer's CA.

    It caches its TLS context, which takes longer to load than a claim.
    """

    def tls_context(self) -> ssl.SSLContext:
        """See `Route`. The files are read again once a minute."""
        return _context_of(self.ca_file, self.cert_file, self.key_file, int(time.monotonic() // 60))


@lru_cache(1)
def _context_of(ca_file: str, cert_file: str, key_file: str, minute: int) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=ca_file)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # Helm's certificates lack the key identifiers that this demands.
    context.load_cert_chain(cert_file, key_file, password=str)
    return context


class PlacerLink:
    """Sends requests to the placer and reads its decisions. Any thread may use it."""

    def __init__(self, context: Context, site: str) -> None:
        options = context.placement
        self._url = options.url.rstrip("/")
        self._route = _Mutual(ca_file=options.ca_file, cert_file=options.cert_file, key_file=options.key_file)
        self._topic = (KafkaSettings.of(context.site(site).kafka), Names.of(context.namespace))
        self._recent: tuple[float, list[Placement]] = (-_FRESH_S, [])

    def ask[T](self, path: str, body: object, form: type[T]) -> T:
        """Send a POST request to the placer, and return its response decoded as `form`.

        Raises `UsageError`, `Failed` for a rejection, or `Retry` if the result is unknown.
        """
        request = Request("POST", self._url + path, {"Content-Type": "application/json"}, msgspec.json.encode(body))
        try:
            answer = send(request, self._route, _TIMEOUT_S, _MAX_BYTES)
            if answer.is_success:
                return msgspec.json.decode(answer.body, type=form)
            detail = msgspec.json.decode(answer.body, type=_Problem).detail
        except (RequestFailed, msgspec.DecodeError) as error:
            raise Retry(f"the placer at {self._url} did not answer ({error}); send the request again") from None
        raise {400: UsageError, 409: Failed}.get(answer.status, Retry)(detail)

    def recent(self) -> list[Placement]:
        """The latest decisions, newest first. Raises `DependencyError`."""
        if time.monotonic() - self._recent[0] > _FRESH_S:
            found = recent_placements(*self._topic, _RECENT)
            self._recent = (time.monotonic(), found)
        return self._recent[1]

    def placements(self, job: str, began_ns: int) -> list[Placement]:
        """The decisions for a job, newest first. Raises `DependencyError`."""
        return placements_of(*self._topic, job, began_ns)
