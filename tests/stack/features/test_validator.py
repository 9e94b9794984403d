"""The validator on real servers: who drifts, whose probe fails and how jobs ended is told once, over restarts, too."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import grpc
import pytest

from finality.api.stream.server import SERVICE, message
from finality.components import validator as validator_component
from finality.components import validator_loop
from finality.components.launch import Launch
from finality.host.shared_resources import Shared
from finality.lab.stack import Stack
from finality.settings import load_context
from support.api.served_site import ServedSite
from support.command import faults_of
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

CONTRACT = """
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {{name: {name}, tenant: acme}}
spec:
  selector: {{job: "{name}*"}}
  settle: {settle}
  livenessProbe: {{httpGet: {{url: "{url}", period: 50ms, failureThreshold: 2}}}}
"""


class Model(BaseHTTPRequestHandler):
    """Is ill."""

    def do_GET(self) -> None:
        self.send_error(503)

    def log_message(self, *_: Any) -> None:
        """Quietly."""


class Case:
    """A site whose validator runs in this process, and who is told."""

    def __init__(self, stack: Stack, folder: Path) -> None:
        self.receiver = WebhookServer(lambda: time.time_ns() // 10**6)
        self.model = ThreadingHTTPServer(("127.0.0.1", 0), Model)
        Thread(target=self.model.serve_forever, daemon=True).start()
        self.url = f"http://127.0.0.1:{self.model.server_port}"
        more = (
            f'[alerts]\nprobes = ["{self.url}"]\n[alerts.receivers.hook]\nkind = "webhook"\n'
            f'url = "{self.receiver.url}/hook"\nkey = "{SECRET}"\n'
        )
        self.site = ServedSite(stack, folder, more)
        self.service = self.begin()

    def begin(self) -> Any:
        shared = Shared(load_context(str(self.site.config)), "primary")
        return validator_component.build(Launch(shared, listen="127.0.0.1:0"))

    def apply(self, **settle: str) -> None:
        file = self.site.folder / "contracts.yaml"
        rows = [CONTRACT.format(name=name, settle=text, url=f"{self.url}/healthz") for name, text in settle.items()]
        file.write_text("---".join(rows))
        self.site.command("contracts", "apply", str(file))

    def send(self, hour: int, **phases: str) -> None:
        """Phases by job, _ for -."""
        events = [
            {
                "job": f"acme/canonical/nightly/training/{name.replace('_', '-')}",
                "name": name.replace("_", "-"),
                "phase": phase,
                "at": f"2026-03-12T{hour:02}:00:00Z",
                "revision": hour,
            }
            for name, phase in phases.items()
        ]
        file = self.site.folder / "events.ndjson"
        file.write_text("".join(f"{json.dumps(event)}\n" for event in events))
        self.site.command("replay", "--source", "canonical", str(file))

    def told(self) -> list[tuple[str, str, str]]:
        """Cause, contract, and whether it was opened or resolved."""
        return [
            (body["data"]["cause"], body["data"]["contract"], body["type"].removeprefix("finality.alert."))
            for body in self.receiver.bodies
        ]

    def run_until(self, condition: Callable[[], object], what: str) -> None:
        until(condition, lambda: f"{what}; told was {self.told()}", self.service.step)

    def close(self) -> None:
        self.service.close()
        self.site.close()
        self.receiver.close()
        self.model.shutdown()
        self.model.server_close()


@pytest.fixture(autouse=True)
def frequent_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(validator_loop, "LOOK_S", 0.1)


@pytest.fixture
def case(stack1: Stack, tmp_path: Path) -> Iterator[Case]:
    made = Case(stack1, tmp_path)
    yield made
    made.close()


def test_drift_probe_and_outcome_alerts_are_sent_once(case: Case) -> None:
    case.apply(slow="1h", quick="none")
    case.send(1, quick_0="FAILED")
    case.run_until(lambda: case.service.tells, "the end of the log")
    assert case.told() == [], "what was before anybody was to be told is no news"

    case.send(2, slow_1="FAILED", quick_1="FAILED")  # the slow one may be mended for an hour, and nobody does
    opened = {("DRIFT", "slow", "opened"), ("PROBE", "slow", "opened"), ("VIOLATED", "quick", "opened")}
    case.run_until(lambda: opened <= set(case.told()), "three alerts")

    ask = grpc.insecure_channel(str(case.service.address)).unary_unary(
        f"/{SERVICE}/GetJob", message("JobRequest").SerializeToString, message("Job").FromString
    )
    job = ask(message("JobRequest")(key="acme/canonical/nightly/training/slow-1"), timeout=60)
    assert (job.outcome, job.due, dict(job.delta)) == ("", True, {"phase": "UNMET"})

    case.service.close()
    case.service = case.begin()  # knows the notes only
    case.send(3, slow_1="SUCCEEDED")
    case.send(5, quick_2="SUCCEEDED")  # an hour of the log is over, so the slow one is final
    resolved = {("DRIFT", "slow", "resolved"), ("PROBE", "slow", "resolved")}  # quick-2 is another series than quick-1
    case.run_until(lambda: resolved <= set(case.told()), "their ends")
    assert sorted(case.told()) == sorted(opened | resolved), "each once"

    key = "acme/canonical/nightly/training/quick-1"
    receipt = json.loads(case.site.command("alerts", "why", key, "--json"))
    assert faults_of("alerts-why", receipt) == []
    assert [row["state"] for row in receipt["notifications"]] == ["sent"]
    until(lambda: case.site.request(f"jobs/{key}/notifications") == receipt, "the same receipt from the API")
    assert "did not miss its contract" in case.site.command("alerts", "why", key.replace("-1", "-2"))
