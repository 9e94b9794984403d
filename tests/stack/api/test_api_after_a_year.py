"""On real servers: a flood becomes replayable dead letters, and the index's users start on day 401."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.core.records import CHECKPOINT, KIND
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.load_state import verified_state
from finality.lab.stack import Stack
from finality.settings import load_context
from finality.site.open_site import open_site
from support.api.served_site import ServedSite
from support.command import faults_of
from support.servers.aging import age, mark
from support.waiting import until

pytestmark = pytest.mark.release
MORE = '[tenants.flood]\nevents_per_second = 0.1\n[fleets.etl]\ncontracts = ["*"]\n'
OPEN = "acme/canonical/prod/run/open"
FIRST_NS = 1_772_000_000 * 10**9
HOUR_NS = 3_600 * 10**9


@pytest.fixture
def site(stack1: Stack, tmp_path: Path) -> Iterator[ServedSite]:
    made = ServedSite(stack1, tmp_path, MORE)
    yield made
    made.close()


def send(site: ServedSite, prefix: str, hour: int, phase: str = "SUCCEEDED", jobs: int = 12) -> set[str]:
    keys = [f"{prefix}-{number}" for number in range(jobs)] if jobs > 1 else [prefix]
    lines = [json.dumps({"job": key, "phase": phase, "at": str(FIRST_NS + hour * HOUR_NS)}) for key in keys]
    (site.folder / "events.ndjson").write_text("\n".join(lines))
    site.command("replay", "--source", "canonical", str(site.folder / "events.ndjson"))
    return set(keys)


def listed(site: ServedSite) -> set[str]:
    return {row["key"] for row in json.loads(site.command("jobs", "list", "--json"))["jobs"]}


def test_a_flood_is_replayed_and_services_start_after_the_head_of_the_log_has_expired(site: ServedSite) -> None:
    send(site, OPEN, 0, "RUNNING", 1)
    flood = send(site, "flood/canonical/prod/run/job", 0)
    site.services.append(site.run("projector"))

    def letters() -> int:
        return sum(row["code"] == "RATE_LIMITED" for row in site.request("dead-letters") or ())

    until(lambda: 10 <= letters() == len(flood - site.outcomes().keys()), "a dead letter for each excess event")
    site.command("dead-letters", "replay", "--code", "RATE_LIMITED")
    until(lambda: flood | {OPEN} <= site.outcomes().keys(), "the replayed jobs")

    site.api.stop()
    opened = open_site(load_context(str(site.config)), "primary")
    unseen = send(site, "acme/canonical/prod/run/unseen", 1)
    until(lambda: unseen <= listed(site), "the jobs that the index lacks")
    old = mark(opened)

    def is_saved(partition: int) -> bool:
        saved = verified_state(opened.kafka, opened.names, opened.genesis_value, opened.home, partition)
        if isinstance(saved, str):
            return False
        return saved.block.offset >= old[opened.names.topic("log"), partition]

    recent = send(site, "acme/canonical/prod/run/recent", 2)
    until(lambda: recent <= listed(site), "the recent jobs")
    appender = KafkaAppender(opened.kafka, opened.names.topic("input"))
    for partition in range(2):  # This makes the reconciler save its state.
        appender.append(partition, None, b"", ((KIND, CHECKPOINT),))
    assert not appender.flush(60)
    appender.close()
    until(lambda: is_saved(0) and is_saved(1), "a saved state after the cut")
    age(opened, 401, old)

    site.api, site.address = site.serve()
    scaler = site.run("scaler", "--listen", "127.0.0.1:0", "--log-format", "json")
    site.services.append(scaler)
    site.start_validator()
    for service in (site.api, scaler, site.services[-1]):
        until(lambda service=service: "index_incomplete" in service.output, lambda service=service: f"{service}")
    assert "index_outdated" in site.api.output
    state = until(lambda: site.request(f"jobs/{OPEN}/contract-state"), "the open job")
    assert (state["phase"], state["expected"], state["proven"]) == ("RUNNING", {"phase": "SUCCEEDED"}, False)
    assert until(lambda: site.request(f"jobs/{min(recent)}/contract-state"), "a recent job")["proof"]["chain"]
    shown = json.loads(site.command("jobs", "show", OPEN, "--json"))
    assert (shown["phase"], shown["proven"], faults_of("jobs-show", shown)) == ("RUNNING", False, [])
