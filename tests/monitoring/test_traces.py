"""A producer's trace leads to the certified entry; seen by a receiver of OpenTelemetry's own protocol."""

from __future__ import annotations

from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from finality.core.names import Names
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.lab.stack import Stack
from finality.testing import running_finality
from support.cases.workload import SOURCE, borg_rows
from support.waiting import until

pytestmark = pytest.mark.release
TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"
SPAN = "00f067aa0ba902b7"


@pytest.fixture
def spans(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[Any]]:
    """What services started from here export."""
    found: list[Any] = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self) -> None:  # the library's name
            request = ExportTraceServiceRequest.FromString(self.rfile.read(int(self.headers["Content-Length"])))
            found.extend(span for row in request.resource_spans for part in row.scope_spans for span in part.spans)
            self.send_response(200)
            self.end_headers()

        def log_message(self, *words: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        monkeypatch.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", f"http://127.0.0.1:{server.server_port}")
        monkeypatch.setenv("OTEL_EXPORTER_OTLP_COMPRESSION", "none")
        monkeypatch.setenv("OTEL_BSP_SCHEDULE_DELAY", "200")
        yield found
        server.shutdown()


def test_trace_context_propagates_to_the_certified_entry(stack1: Stack, spans: list[Any]) -> None:
    with running_finality(stack1.primary.bootstrap, stack1.redis_url) as site:
        kafka = KafkaSettings.of({"bootstrap.servers": site.servers.kafka})
        raw = KafkaAppender(kafka, Names.of(site.namespace).raw(SOURCE))
        row = borg_rows(10)[0]
        raw.append(0, None, row, (("traceparent", f"00-{TRACE}-{SPAN}-01".encode()),))
        until(lambda: raw.flush(1.0) == 0, "the record")
        raw.close()
        until(lambda: {span.name for span in spans} >= {"finality ingest", "finality certify"}, "both spans")
    for span in spans:
        assert (span.trace_id.hex(), span.parent_span_id.hex()) == (TRACE, SPAN), span.name
        assert span.end_time_unix_nano >= span.start_time_unix_nano
