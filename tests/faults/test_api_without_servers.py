"""The HTTP API while Kafka answers nobody: what the index knows is told all the same, the rest is refused at once."""

from __future__ import annotations

import json
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

from finality.lab.demo import packaged
from finality.lab.stack import Stack
from support.api.served_site import ServedSite
from support.waiting import until

JOB = "acme/canonical/nightly/training/ranking-0309"


def status_of(site: ServedSite, path: str) -> int:
    """How a request ends."""
    try:
        with urlopen(f"{site.address}/api/v1/{path}", timeout=120) as answer:
            return answer.status
    except HTTPError as error:
        return error.code


def test_api_serves_jobs_while_all_brokers_are_frozen(stack3: Stack, tmp_path: Path) -> None:
    site = ServedSite(stack3, tmp_path)
    brokers = stack3.brokers()
    try:
        site.command("replay", "--source", "canonical", str(packaged("models.ndjson")))
        known = until(lambda: site.outcomes() if JOB in site.outcomes() else {}, "the job")
        for broker in brokers:
            broker.pause()
        assert site.outcomes().keys() >= known.keys()
        assert site.request(f"jobs/{JOB}/contract-state")["key"] == JOB
        assert site.request("summary")["outcomes"] is not None
        assert status_of(site, f"jobs/{JOB}/history") == 503
        for broker in brokers:
            broker.resume()
        late = {"job": f"{JOB}-late", "phase": "SUCCEEDED", "at": "2026-03-12T00:00:00Z"}
        (tmp_path / "late.ndjson").write_text(json.dumps(late) + "\n")
        site.command("replay", "--source", "canonical", str(tmp_path / "late.ndjson"))
        until(lambda: late["job"] in site.outcomes(), "news after the silence")
    finally:
        for broker in brokers:
            broker.resume()
        site.close()
