"""`finality causes` and `finality jobs explain` on real servers give what the API gives."""

from __future__ import annotations

import json
from contextlib import closing

from finality.core.event import encode_event
from support.api.incident import CONTRACT, SLOW, incident_events
from support.api.served_site import ServedSite
from support.waiting import until


def test_the_commands_read_the_certified_log(stack1, tmp_path):
    (tmp_path / "events.ndjson").write_bytes(b"\n".join(map(encode_event, incident_events())))
    (tmp_path / "contract.json").write_text(json.dumps(CONTRACT))
    with closing(ServedSite(stack1, tmp_path)) as site:
        site.command("contracts", "apply", "contract.json")
        site.command("replay", "--source", "canonical", "events.ndjson")
        until(lambda: (site.request("causes") or {}).get("jobs") == 646, "the outcomes of all runs")
        report = json.loads(site.command("causes", "--contract", "nightly", "--json"))
        assert [cause["when"] for cause in report["causes"]] == [{"labels.node": "n3"}]
        assert report["causes"] == site.request("causes")["causes"]
        graph = json.loads(site.command("jobs", "explain", SLOW, "--json"))
        assert graph["scheduling"][0]["kind"] == "queue blocking"
        assert graph == site.request(f"jobs/{SLOW}/explanation")
