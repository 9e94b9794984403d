"""The HTTP API as a process, on real servers: every address, the page's examples, and a restart with a stream open."""

from __future__ import annotations

import json
import re
import signal
import subprocess
from collections.abc import Iterator
from urllib.request import Request, urlopen

import pytest

from finality.client import Finality
from finality.lab.demo import packaged
from finality.lab.stack import Stack
from support.api.served_api import run_in_background
from support.api.served_site import EXPECTED_OUTCOMES, ServedSite
from support.command import finality
from support.tree import ROOT
from support.waiting import TIMEOUT_S, until

KEY = "acme/canonical/nightly/training/ranking-0309"
PLAIN = (
    *("summary", "partitions", "sites", "alerts", "takeovers", "contracts", "drills", "dead-letters"),
    *("openapi.json", "session"),
)
EXAMPLES = re.findall(r"^curl .*$", (ROOT / "docs/reference/API.md").read_text("utf-8"), re.M)


@pytest.fixture(scope="module")
def site(stack1: Stack, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServedSite]:
    made = ServedSite(stack1, tmp_path_factory.mktemp("api"))
    try:
        text = packaged("contracts/models.yaml").read_text("utf-8")
        applied = until(lambda: made.request("contracts", "PUT", {"text": text}), "the contract")
        assert applied["name"] == "nightly-models"
        made.replay_model_runs()
        yield made
    finally:
        made.close()


def test_served_endpoints_return_the_expected_data(site: ServedSite) -> None:
    for path in PLAIN:
        assert until(lambda path=path: site.request(path) is not None, path)
    state = site.request(f"jobs/{KEY}/contract-state")
    assert state["outcome"] == "VIOLATED"
    assert state["delta"] == {"metrics.accuracy": "UNMET"}
    history = site.request(f"jobs/{KEY}/history")
    assert history[-1]["index"] == state["proof"]["index"]
    assert site.request(f"jobs/{KEY}/verify", "POST")["ok"] is True
    partitions = site.request("partitions")
    assert len(partitions) == 2
    assert sum(row["published"] for row in partitions) > len(EXPECTED_OUTCOMES)


@pytest.mark.parametrize("line", EXAMPLES)
def test_the_examples_of_the_page_work(site: ServedSite, line: str) -> None:
    told = line.replace("http://127.0.0.1:8080", site.address).replace("curl ", "curl --silent --show-error --fail ")
    if "-N" not in line:
        done = subprocess.run(["bash", "-c", told], capture_output=True, check=True, timeout=120)
        assert "ranking-0309" in done.stdout.decode()
        return
    with subprocess.Popen(["bash", "-c", f"exec {told}"], stdout=subprocess.PIPE) as stream:
        assert stream.stdout is not None
        assert stream.stdout.readline() == b"retry: 2000\n"
        stream.terminate()


def test_stream_resumes_after_a_restart(site: ServedSite) -> None:
    with urlopen(f"{site.address}/api/v1/events/stream", timeout=120) as stream:
        lines = iter(stream.readline, b"")
        last = next(line for line in lines if line.startswith(b"id: ")).decode().removeprefix("id: ").strip()
        site.api.stop()
        site.api.assert_exits(0)
        assert list(lines)[-1:] in ([], [b"\n"]), "it ends between two events"
    event = '{"job": "acme/canonical/nightly/training/late", "phase": "SUCCEEDED", "at": "2026-03-12T00:00:00Z"}\n'
    (site.folder / "late.ndjson").write_text(event)
    site.command("replay", "--source", "canonical", str(site.folder / "late.ndjson"))
    site.api, site.address = site.serve()
    asked = Request(f"{site.address}/api/v1/events/stream", headers={"Last-Event-ID": last})
    with urlopen(asked, timeout=120) as stream:
        told: list[str] = []
        while not told or not told[-1].endswith("/late"):
            line = stream.readline()
            assert line, f"the stream ended after {told}"
            told += [json.loads(line.removeprefix(b"data: "))["key"]] if line.startswith(b"data: ") else []
    # its time lets the deadline of the only open job pass
    assert set(told) <= {"acme/canonical/nightly/scoring/ranking-0310", "acme/canonical/nightly/training/late"}
    assert len(site.outcomes()) == len(EXPECTED_OUTCOMES) + 1


def test_python_client_sends_an_event_and_waits_for_its_outcome(site: ServedSite) -> None:
    client = Finality(site.address)
    metrics = {"accuracy": 0.95, "throughput": 1300}
    event = {"job": "acme/canonical/nightly/training/..", "phase": "SUCCEEDED", "at": "2026-03-12T00:00:00Z"}
    with client.changes() as changes:
        told = run_in_background(lambda: next(job for job in changes if job.key == event["job"]))
        until(lambda: changes.place, "the stream")
        assert client.send({**event, "start": event["at"], "metrics": metrics, "labels": {"team": "models"}}) == 1
        state = client.wait(event["job"], timeout=TIMEOUT_S, every=0.1)
        assert state.outcome == "SATISFIED"
        assert state.contract[0] == "nightly-models"
        assert told.result(TIMEOUT_S).outcome == "SATISFIED"
    assert [row.name for row in client.sites() if row.here and row.role == "active"] == ["primary"]


def test_outcome_is_certified_while_the_api_is_frozen(site: ServedSite) -> None:
    key = "acme/canonical/nightly/training/unseen"
    event = {"job": key, "phase": "FAILED", "at": "2026-03-12T00:00:00Z", "labels": {"team": "models"}}
    (site.folder / "unseen.ndjson").write_text(json.dumps(event))
    site.api.signal(signal.SIGSTOP)
    try:
        site.api.wait_until_suspended()
        site.command("replay", "--source", "canonical", str(site.folder / "unseen.ndjson"))
        words = ("--config", site.config, "jobs", "show", key, "--json")
        until(lambda: "VIOLATED" in finality(*words, folder=site.folder).out, "its outcome")
    finally:
        site.api.signal(signal.SIGCONT)
    until(lambda: site.outcomes().get(key) == "VIOLATED", "the same in the API")


def test_listening_on_a_public_address_requires_a_token(site: ServedSite) -> None:
    """The address is one of documentation, which no machine has."""
    done = finality("--config", site.config, "run", "api", "--listen", "192.0.2.1:8080", folder=site.folder)
    assert done.code == 2
    assert "no token exists yet" in done.err
