"""Schedules, warnings, error budgets and the report on a real site."""

from __future__ import annotations

import csv
import json
import time
from contextlib import closing
from datetime import UTC, datetime

from serve.served import request, write_config
from support.across_runs.dependent_runs import MINUTE, SECOND, document, key, run
from support.command import finality
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer


def site_with(serve, stack1, tmp_path, specs, more=""):
    """A running site with contracts, a function that sends events, and one that runs a command."""
    config = write_config(tmp_path, stack1, more=more)
    site = serve(config)
    site.logs("alerts_begin")

    def command(*words):
        return finality("--config", config, *words, folder=tmp_path)

    def send(events):
        for event in events:
            assert request(f"{site.url}/api/v1/events/canonical", event)[0] == 202

    (tmp_path / "c.yaml").write_text("\n---\n".join(json.dumps(document(*row, settle="2s")) for row in specs.items()))
    assert command("contracts", "apply", "c.yaml").code == 0
    return site, send, command


def test_a_warning_and_a_burning_budget_reach_the_receiver_and_the_report_has_the_proofs(serve, stack1, tmp_path):
    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as hook:
        receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{hook.url}/hook"\nkey = "{SECRET}"\n'
        specs = {"load": {"deadline": "1h", "alerts": {"atRisk": True}, "objective": {"met": "99%"}}}
        site, send, command = site_with(serve, stack1, tmp_path, specs, receiver + 'causes = ["AT_RISK", "BUDGET"]\n')
        now = time.time_ns()
        for number in range(6):
            send(run("load", number, now - (number + 3) * 60 * MINUTE, now - (number + 3) * 60 * MINUTE + 10 * MINUTE))
        send(run("load", "failed", now - MINUTE, now, "FAILED") + run("load", "slow", now - 40 * MINUTE, None))
        until(lambda: {body["data"]["cause"] for body in hook.bodies} == {"AT_RISK", "BUDGET"}, lambda: hook.bodies)
    assert [risk["key"] for risk in site.get("at-risk")] == [key("load", "slow")]
    assert site.metric("finality_at_risk_jobs")[0][1] == 1
    for source in ((), ("--api", site.url)):
        done = command("report", "--check", "--json", "--html", "r.html", "--runs-csv", "r.csv", *source)
        (row,) = done.document["contracts"]
        assert done.code == 1
        assert row["verdict"] == "missed"
        assert row["met"] == 6
        assert row["missed"] == 1
        (missed,) = [row for row in csv.DictReader((tmp_path / "r.csv").open()) if row["counts_as"] == "missed"]
        assert missed["chain"] == command("jobs", "show", missed["job"], "--json").document["proof"]["chain"]
        assert missed["chain"] in (tmp_path / "r.html").read_text()


def test_finish_times_and_missing_successes_are_judged_live(serve, stack1, tmp_path):
    now = time.time_ns()
    slot, due = (datetime.fromtimestamp((now - minutes * MINUTE) // SECOND, UTC) for minutes in (60, 30))
    specs = {
        "load": {"expect": {"onCalendar": f"{slot:%H:%M}", "finishBy": f"{due:%H:%M}"}},
        "backup": {"expect": {"successEvery": "1m", "grace": "1s"}},
    }
    site, send, command = site_with(serve, stack1, tmp_path, specs)
    until(lambda: all(row["minded"] for row in site.get("expected") or [{"minded": False}]), "the schedules")
    start = now - 60 * MINUTE
    send(run("load", "early", start, start + 20 * MINUTE)[1:] + run("load", "late", start, start + 50 * MINUTE)[1:])
    send(run("load", "open", start, None))
    for name, outcome in (("early", "SATISFIED"), ("late", "EXPIRED"), ("open", "EXPIRED")):
        site.shows(key("load", name), outcome)
    until(lambda: (site.get("jobs?contract=backup&outcome=VIOLATED") or {}).get("jobs"), "the missing backup")
    assert command("verify").code == 0
