"""Fleets on real servers: jobs that wait bring workers, KEDA is told the same, and sizes stay while Kafka is away."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import grpc
import pytest

from finality.features.scaling.keda_server import message
from finality.features.scaling.local_workers import workers_in
from finality.lab.stack import Stack
from finality.lab.stack.tcp_ports import choose_ports
from support.api.served_site import ServedSite
from support.cases.running import Running
from support.command import faults_of, finality
from support.waiting import until

FLEETS = """
[fleets.far]
max_workers = 5
contracts = ["default"]
[fleets.advised]
max_workers = 2
advise = true
command = ["{python}", "-c", "open('began', 'w')"]
contracts = ["default"]
[fleets.own]
service = "ingest"
records = 10
min_workers = 2
max_workers = 4
[fleets.near]
max_workers = 3
command = ["{python}", "-c", "import time; time.sleep(600)"]
contracts = ["default"]
"""


@pytest.fixture
def site(stack1: Stack, tmp_path: Path) -> Iterator[ServedSite]:
    made = ServedSite(stack1, tmp_path, FLEETS.format(python=sys.executable), "ticks")
    yield made
    made.close()
    ended = finality("--config", made.config, "fleets", "stop", "near", folder=made.folder)
    assert ended.code == 0
    assert workers_of(made) == []
    assert ended.out.startswith("stopped ")


def workers_of(site: ServedSite) -> list[object]:
    return [row for folder in (site.folder / ".finality" / "fleets").glob("*/near") for row in workers_in(folder)]


def events(site: ServedSite, phase: str, numbers: range) -> None:
    lines = [
        {"job": f"acme/canonical/here/run/{n}", "phase": phase, "at": f"2026-03-12T00:00:{n:02}Z"} for n in numbers
    ]
    file = site.folder / f"{phase}.ndjson"
    file.write_text("".join(json.dumps(line) + "\n" for line in lines))
    site.command("replay", "--source", "canonical", str(file))


def told(address: str, fleet: str = "far") -> float:
    """What KEDA is told of a fleet."""
    asked = message("GetMetricsRequest")
    with grpc.insecure_channel(address) as channel:
        ask = channel.unary_unary(
            "/externalscaler.ExternalScaler/GetMetrics",
            asked.SerializeToString,
            message("GetMetricsResponse").FromString,
        )
        trigger = message("ScaledObjectRef")(scalerMetadata={"fleet": fleet})
        answer = ask(asked(scaledObjectRef=trigger), timeout=120, wait_for_ready=True)
    return float(answer.metricValues[0].metricValueFloat)


def test_pending_jobs_scale_the_fleet_and_decisions_give_the_reason(site: ServedSite, stack1: Stack) -> None:
    (port,) = choose_ports(1)
    scaler = site.run("scaler", "--listen", f"127.0.0.1:{port}")
    fleet = site.run("fleet")
    site.services += [scaler, fleet]
    until(lambda: len(workers_of(site)) == 1, lambda: f"the first worker of {fleet}")
    assert told(f"127.0.0.1:{port}") == 1
    events(site, "PENDING", range(4))
    until(lambda: len(workers_of(site)) == 3, lambda: f"its most; {fleet}")
    until(lambda: told(f"127.0.0.1:{port}") == 5, lambda: f"all that may be; {scaler}")
    sizes = {"primary/far": 5, "primary/near": 3, "primary/advised": 2, "primary/own": 2}
    until(
        lambda: {row["name"]: row["workers"] for row in site.request("fleets") or []} == sizes, "the API to know them"
    )
    assert not (site.folder / "began").exists(), "advice starts nobody"

    shown = finality("--config", site.config, "decisions", "show", "primary/far", "--json", folder=site.folder).document
    assert faults_of("decisions-show", shown) == []
    grown = next(row for row in shown["decisions"] if row["after"] == 5)
    assert grown["waiting"] == 4
    assert grown["busy"] == 0
    assert [rule["name"] for rule in grown["rules"] if rule["says"] == "yes"] == ["load"]
    listed = finality("--config", site.config, "fleets", "list", "--json", folder=site.folder).document
    assert faults_of("fleets-list", listed) == []
    assert {row["fleet"]: row["workers"] for row in listed["fleets"]} == sizes

    site.services[1].stop()  # ingest
    events(site, "PENDING", range(4, 60))
    until(lambda: told(f"127.0.0.1:{port}", "own") == 4, lambda: f"workers for what is unread; {scaler}")

    (broker,) = stack1.brokers()
    broker.pause()
    try:
        until(lambda: "sizes_stay" in scaler.output, lambda: f"it to say that it knows nothing: {scaler}")
        assert told(f"127.0.0.1:{port}") == 5
    finally:
        broker.resume()

    known = {worker.pid for worker in workers_of(site)}  # type: ignore[attr-defined]
    fleet.stop()
    again: Running = site.run("fleet")
    site.services[-1] = again
    until(lambda: "3 workers still running" in again.output, lambda: f"them to be found by {again}")
    assert {worker.pid for worker in workers_of(site)} == known  # type: ignore[attr-defined]
