"""The pages of a service: alive while its loop moves, ready while it works, and numbers that Prometheus can read."""

from __future__ import annotations

import json
import socket
import urllib.error
import urllib.request

import pytest
from prometheus_client.parser import text_string_to_metric_families

from finality.core.errors import UsageError
from finality.core.metrics import MetricSample, Spread
from finality.runtime.telemetry.collect import ServiceMetrics, registry_of
from finality.runtime.telemetry.health import HANGS_S, Pulse
from finality.runtime.telemetry.http_endpoints import Address, address_of, serve_pages


class Service:
    """A loop that says whatever it is told to; the first reading of its numbers meets a change."""

    def __init__(self, samples: list[MetricSample]) -> None:
        self._samples = samples
        self._reads = 0

    def metrics(self) -> list[MetricSample]:
        self._reads += 1
        if self._reads == 1:
            raise RuntimeError("dictionary changed size during iteration")
        return self._samples


@pytest.fixture
def served():
    now = [100.0]
    pulse = Pulse(lambda: now[0])
    metrics = ServiceMetrics({"service": "ingest", "site": 'a"b\n'}, pulse)
    address = serve_pages(Address("127.0.0.1", 0), pulse, registry_of(metrics))

    def ask(path: str, method: str = "GET") -> tuple[int, str]:
        request = urllib.request.Request(f"http://{address}{path}", method=method)
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    return now, pulse, metrics, ask, address


def test_waiting_service_is_live_but_only_working_service_is_ready(served):
    now, pulse, _, ask, _ = served
    now[0] += 10 * HANGS_S  # it loads what there is
    assert ask("/livez")[0] == 200
    assert ask("/readyz") == (503, "the service is starting\n")
    pulse.beat()
    assert ask("/readyz") == (200, "ok\n")
    pulse.wait("no broker answers")
    assert ask("/livez")[0] == 200
    assert ask("/readyz") == (503, "no broker answers\n")
    pulse.beat()
    pulse.judge = lambda: "3 partitions catch up"
    assert ask("/readyz") == (503, "3 partitions catch up\n")
    now[0] += HANGS_S + 1
    assert ask("/livez") == (503, "the main loop has made no progress for 61 s\n")


def test_metrics_parse_in_prometheus_format(served):
    _, _, metrics, ask, _ = served
    spread = Spread((0.1, 1))
    for seconds in (0.1, 0.5, 7):
        spread.add(seconds)
    metrics.watch(
        Service(
            [
                MetricSample("finality_source_records_total", 7),
                MetricSample("finality_jobs_open", 3, ("0",)),
                MetricSample("finality_jobs_open", 4, ("1",)),
                MetricSample("finality_quorum_seconds", spread),
            ]
        )
    )
    families = {family.name: family for family in text_string_to_metric_families(ask("/metrics")[1])}
    who = {"service": "ingest", "site": 'a"b\n'}
    assert [row.value for row in families["finality_source_records"].samples if row.labels == who] == [7]
    assert {row.labels["partition"]: row.value for row in families["finality_jobs_open"].samples} == {"0": 3, "1": 4}
    buckets = {row.labels.get("le", row.name): row.value for row in families["finality_quorum_seconds"].samples}
    assert buckets["0.1"] == 1
    assert buckets["1.0"] == 2
    assert buckets["+Inf"] == 3
    assert buckets["finality_quorum_seconds_sum"] == pytest.approx(7.6)
    assert "process_resident_memory_bytes" in families


def test_other_pages_and_methods_are_refused(served):
    ask = served[3]
    assert ask("/x")[0] == 404
    assert ask("/metrics", "POST")[0] == 405


def test_stalled_client_does_not_block_other_requests(served):
    *_, ask, address = served
    with socket.create_connection(tuple(address)) as silent:
        silent.send(b"GET /livez")
        assert ask("/livez")[0] == 200


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("9464", ("127.0.0.1", 9464)),
        (":9464", ("127.0.0.1", 9464)),
        ("0.0.0.0:1", ("0.0.0.0", 1)),
        ("[::1]:80", ("::1", 80)),
    ],
)
def test_listen_address_is_parsed(text, address):
    assert address_of(text) == address


@pytest.mark.parametrize("text", ["", "x", "1.2.3.4", "::1", "host:70000", "a b:1", json.dumps("1")])
def test_invalid_listen_address_is_rejected(text):
    with pytest.raises(UsageError, match="write a port, or host:port"):
        address_of(text)


def test_listen_address_in_use_is_rejected(served):
    address = served[4]
    with pytest.raises(UsageError, match="use a free address"):
        serve_pages(address, Pulse(), registry_of(ServiceMetrics({}, Pulse())))
