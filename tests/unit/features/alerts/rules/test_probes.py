"""Signs of life of contracts, from a real server on this machine."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any

import pytest

from finality.core.contracts.contract import Contract, contract_of_tree
from finality.features.alerts.rules.liveness_probes import Probed, Probes
from support.waiting import until


class Model(ThreadingHTTPServer):
    """Answers with `code`."""

    code = 200
    asked = 0

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Answer)
        self.address = f"http://127.0.0.1:{self.server_port}"


class _Answer(BaseHTTPRequestHandler):
    server: Model

    def do_GET(self) -> None:
        self.server.asked += 1
        self.send_response(self.server.code)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        """Quietly."""


@pytest.fixture
def model() -> Iterator[Model]:
    server = Model()
    Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    yield server
    server.shutdown()
    server.server_close()


def contract(url: str) -> Contract:
    """One that fails at the second bad answer."""
    tree = {
        "apiVersion": "finality.dev/v1alpha1",
        "kind": "StatefulJob",
        "metadata": {"name": "nightly"},
        "spec": {"livenessProbe": {"httpGet": {"url": url, "period": "1ms", "failureThreshold": 2}}},
    }
    made, faults = contract_of_tree(tree)
    assert made is not None, faults
    return made


def test_a_probe_fails_at_its_threshold_and_recovers_on_the_next_success(model: Model) -> None:
    with ThreadPoolExecutor(2) as pool:
        probes = Probes([model.address], pool)
        assert probes.watch([contract(f"{model.address}/healthz")]) == []
        found: list[Probed] = []
        now = iter(range(10**9, 10**15, 10**9))

        def told() -> bool:
            found.extend(probes.step(next(now)))
            return bool(found)

        def asked(more: int) -> None:
            target = model.asked + more
            until(lambda: probes.step(next(now)) == [] and model.asked >= target, "the probe to ask")

        asked(3)
        model.code = 302
        asked(3)  # a redirect is an answer, and nobody follows it
        model.code = 503
        until(told, "a change")
        assert found == [Probed("default", "nightly", "HTTP 503")]
        model.code = 200
        found.clear()
        until(told, "a change")
        assert found == [Probed("default", "nightly", "")]
        model.code = 503
        found.clear()
        until(told, "a change")
        assert probes.watch([]) == [Probed("default", "nightly", "")], "nobody asks any more"


def test_a_url_outside_the_allowlist_is_not_probed(model: Model) -> None:
    with ThreadPoolExecutor(2) as pool:
        probes = Probes([f"{model.address}/healthz"], pool)
        probes.watch([contract(f"{model.address}/admin")])
        for now in range(5):
            assert probes.step(now * 10**9) == []
    assert model.asked == 0
