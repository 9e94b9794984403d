"""A new user imports two weeks of recurring jobs, and then a run fails for real."""

from __future__ import annotations

import json
import time

import pytest

from finality.core.event import encode_event
from finality.lab.example_jobs import recurring_events
from serve.served import request, write_config
from support.command import finality
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

pytestmark = pytest.mark.release
HOUR = 3_600 * 10**9


def test_import_sends_no_alert_and_a_new_failure_does(serve, stack1, tmp_path):
    hook = WebhookServer(lambda: time.time_ns() // 10**6)
    receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{hook.url}/hook"\nkey = "{SECRET}"\n'
    config = write_config(tmp_path, stack1, more=receiver)
    served = serve(config)
    now = time.time_ns()
    history = recurring_events(now - 3 * HOUR, due=now - 3 * HOUR)
    (tmp_path / "history.ndjson").write_bytes(b"\n".join(map(encode_event, history)))

    def statuses():
        return {row["name"]: row["status"] for row in (served.get("series") or {"series": []})["series"]}

    def report(run, phase, **more):
        event = {"job": f"default/canonical/prod/run/{run}", "phase": phase, "series": "sitemap", "name": run, **more}
        assert request(f"{served.url}/api/v1/events/canonical", event)[0] == 202

    try:
        assert served.url
        done = finality("--config", config, "replay", "--source", "canonical", "history.ndjson", folder=tmp_path)
        assert done.code == 0, done
        jobs = len({event.job for event in history})
        until(lambda: len((served.get("jobs?limit=1000") or {"jobs": []})["jobs"]) == jobs, "the whole history")
        failing = {"billing-export", "crm-sync"}  # Five other series failed earlier and have recovered.
        until(lambda: {name for name, status in statuses().items() if status == "failing"} == failing, statuses)
        found = served.get("jobs?text=billing&series=billing-export")["jobs"]
        assert [row["display_name"] for row in found] == ["billing-export"] * 14

        report("sitemap-1", "FAILED", message="disk <b>full</b>", url="https://ci.example.com/1")
        until(lambda: hook.notifications, "the alert")
        assert statuses()["sitemap"] == "failing"
        report("sitemap-2", "SUCCEEDED")
        until(lambda: len(hook.notifications) > 1, "the resolution")
        assert [kind for kind, _ in hook.notifications] == ["opened", "resolved"]
        for text in ("sitemap-1", "disk <b>full</b>", "https://ci.example.com/1"):
            assert text in json.dumps(hook.bodies[0])
    finally:
        hook.close()
