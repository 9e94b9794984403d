"""A team excuses a run, and shares, pauses and retires a series, at a real site that restarts in between."""

import json
import time
from contextlib import closing

import pytest

from serve.served import request, write_config
from support.across_runs.dependent_runs import document
from support.command import finality
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

pytestmark = pytest.mark.release


class Team:
    def __init__(self, served, config):
        self.served = served
        self._config = config

    def command(self, *words):
        done = finality("--config", self._config, *words, folder=self._config.parent)
        assert done.code == 0, done

    def apply(self, tenant, name, **spec):
        tree = document(name, spec, selector={"series": name}, settle="none")
        tree["metadata"]["tenant"] = tenant
        (self._config.parent / "contract.json").write_text(json.dumps(tree))
        self.command("contracts", "apply", "contract.json")

    def run(self, tenant, series, phase, outcome):
        now = str(time.time_ns())
        event = {
            "job": f"{tenant}/canonical/prod/run/{now}",
            "series": series,
            "phase": phase,
            "start": now,
            "end": now,
        }
        assert request(f"{self.served.url}/api/v1/events/canonical", event)[0] == 202
        self.served.shows(event["job"], outcome)
        return event["job"]

    def statuses(self):
        page = self.served.get("series?tenant=acme")
        return page and {row["name"]: row["status"] for row in page["series"]}


def test_series_can_be_excused_shared_paused_and_retired_across_restarts(serve, stack1, tmp_path):
    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as hook:
        receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{hook.url}/hook"\nkey = "{SECRET}"\n'
        config = write_config(tmp_path, stack1, more=f'{receiver}owners = ["payments"]\n')
        team = Team(serve(config), config)
        team.served.logs("alerts_begin")
        team.apply("acme", "load", owner="payments")
        team.apply("beta", "report", after=[{"series": "load", "tenant": "acme", "within": "1h"}])

        failed = team.run("acme", "load", "FAILED", "VIOLATED")
        until(lambda: hook.notifications, "the alert")
        team.command("jobs", "excuse", failed, "--reason", "the bank was closed")
        until(
            lambda: len(hook.notifications) == 2 and team.statuses() == {"load": "ok"}, "the excuse to close the alert"
        )
        assert "the bank was closed" in hook.bodies[-1]["data"]["reason"]

        team.command("series", "share", "load", "--with", "beta", "--api", team.served.url)
        team.run("acme", "load", "SUCCEEDED", "SATISFIED")
        report = team.run("beta", "report", "SUCCEEDED", "SATISFIED")
        assert "acme/canonical" not in json.dumps(team.served.get(f"jobs/{report}/history"))

        team.command("series", "pause", "load", "--for", "3d")
        minutely = {"cron": "* * * * *", "grace": "1s"}
        team.apply("acme", "load", owner="payments", expect=minutely)
        team.apply("acme", "other", owner="payments", expect=minutely)
        time.sleep(60 - time.time() % 60)  # The first slot is at a full minute.
        until(lambda: len(hook.notifications) == 3, "the missed run of the series that is not paused")
        assert len(team.served.get("jobs?tenant=acme&series=load")["jobs"]) == 2

        serve.kill_all()
        team.command("series", "retire", "other", "--tenant", "acme", "--reason", "replaced")
        team.served = serve(config)
        until(lambda: "replaced" in hook.bodies[-1]["data"].get("reason", ""), "the retirement to close the alert")
        until(lambda: team.statuses() == {"load": "ok"}, team.statuses)
        team.run("acme", "other", "SUCCEEDED", "SATISFIED")
        assert "other" in team.statuses()


def test_a_rename_survives_a_restart_and_verifies(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    team = Team(serve(config), config)
    team.served.logs("alerts_begin")
    team.apply("acme", "load", targetState={"metrics": {"rows": "> 0"}})
    team.run("acme", "load", "SUCCEEDED", "UNPROVEN")
    team.command("series", "rename", "load", "import", "--tenant", "acme")
    team.run("acme", "load", "SUCCEEDED", "UNPROVEN")
    serve.kill_all()
    team.served = serve(config)
    team.run("acme", "import", "SUCCEEDED", "UNPROVEN")
    until(lambda: team.statuses() == {"import": "failing"}, team.statuses)
    team.command("verify")
