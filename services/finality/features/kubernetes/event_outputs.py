"""Sends the collector's events to Kafka, or to the HTTP API from a cluster that cannot reach Kafka."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Protocol

from finality.core.errors import DependencyError, UsageError
from finality.core.event import Event, encode_event
from finality.formats.text_files import read_text_file
from finality.kafka.event_writer import EventWriter
from finality.options import KubernetesOptions
from finality.outbound.http_messages import Request, RequestFailed
from finality.outbound.proxy_and_tls import Route
from finality.outbound.request import send
from finality.site.open_site import OpenSite

_TIMEOUT_S = 15.0
_REQUEST_BYTES = 1_000_000
TOKEN_VARIABLE = "FINALITY_TOKEN"


class Outlet(Protocol):
    """The destination of the Kubernetes collector's events."""

    def send(self, events: Sequence[Event]) -> None:
        """Return when all events are stored. Raises `DependencyError`; sending them again is safe."""

    def close(self) -> None:
        """Release the connection."""


class KafkaOutlet:
    """Writes to the canonical source topic."""

    def __init__(self, site: OpenSite) -> None:
        self._writer = EventWriter.to_kafka(site.kafka, site.names.raw("canonical"), _TIMEOUT_S)
        self._writer.open()

    def send(self, events: Sequence[Event]) -> None:
        """Write the events, and wait until Kafka has acknowledged them. Raises `DependencyError`."""
        for event in events:
            self._writer.write(event.job.encode(), encode_event(event))
        self._writer.flush()

    def close(self) -> None:
        """Close the Kafka producer."""
        self._writer.close()


class HttpOutlet:
    """Posts to the API's canonical intake."""

    def __init__(self, options: KubernetesOptions) -> None:
        self._options = options
        self._route = Route(options.proxy, options.ca_file).checked("kubernetes")

    def send(self, events: Sequence[Event]) -> None:
        """Post the events in requests of about 1 MB. Raises `DependencyError` unless the API accepts them all."""
        body = bytearray()
        for event in events:
            body += encode_event(event) + b"\n"
            if len(body) > _REQUEST_BYTES:
                self._post(bytes(body))
                body.clear()
        if body:
            self._post(bytes(body))

    def close(self) -> None:
        """Do nothing, because no connection is kept open."""

    def _post(self, body: bytes) -> None:
        options = self._options
        try:
            token = read_text_file(options.token_file) if options.token_file else os.environ.get(TOKEN_VARIABLE)
            login = {"Authorization": f"Bearer {token.strip()}"} if token else {}
            url = f"{options.url.rstrip('/')}/api/v1/events/canonical"
            request = Request("POST", url, {"Content-Type": "application/x-ndjson", **login}, body)
            response = send(request, self._route, 2 * _TIMEOUT_S, 2_000)
        except (RequestFailed, OSError, UsageError, ValueError) as error:
            raise DependencyError(f"the events cannot be sent to {options.url}: {error}") from None
        if response.status != 202:
            raise DependencyError(
                f"{options.url} answered {response.status} {response.body[:300].decode(errors='replace')}; the token "
                "must be a producer token for the tenants of all watched namespaces"
            )
