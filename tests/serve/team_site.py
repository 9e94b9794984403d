"""A running site that requires tokens, with a folder, a topic, two actions and a receiver for each of two teams."""

from __future__ import annotations

import json
import sys
from contextlib import chdir

from typer.testing import CliRunner

from finality.api.access.token_admin import Tokens
from finality.cli.main import command_line
from finality.client import Finality
from finality.core.errors import FinalityError
from finality.settings import load_context
from serve.served import write_config
from support.command import CommandResult
from support.servers.kafka_case import fresh_name
from support.waiting import until
from support.web.alert_receivers import SECRET

TEAMS = ("acme", "beta")


def document(kind, tenant, name, **spec):
    metadata = {"name": name, "tenant": tenant}
    return json.dumps({"apiVersion": "finality.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})


def contract(tenant, name, limit="1h", **more):
    return document("StatefulJob", tenant, name, selector={"series": name}, limits={"runTime": limit}, **more)


def source(tenant, name, **more):
    return document("Source", tenant, name, id="id", phase={"from": "status", "map": {"ok": "SUCCEEDED"}}, **more)


class TeamSite:
    """Commands run in `home`, which has no configuration. `root` is a client with an admin's token for all tenants."""

    def __init__(self, serve, stack, kafka, receiver, folder):
        self.kafka = kafka
        self.receiver = receiver
        self.home = folder / "home"
        self.topics = {team: kafka.create(f"{team}.{fresh_name()}", 1, {}) for team in TEAMS}
        text = f'[actions]\ncommands = ["{sys.executable}"]\n[topics.allow]\nacme = ["acme.*"]\nbeta = ["beta.*"]\n'
        text += '[alerts.receivers.mail]\nkind = "email"\nurl = "smtp://127.0.0.1:9"\nsender = "finality@example.com"\n'
        text += 'allow.acme = ["acme.example"]\nallow.beta = ["beta.example"]\n'
        (folder / "actions").mkdir()
        for team in TEAMS:
            text += f'[alerts.receivers.{team}]\nkind = "webhook"\nurl = "{receiver.url}"\nkey = "{SECRET}"\n'
            text += f'tenants = ["{team}"]\n'
            for name, more in (("restart", {}), ("restore", {"approval": {"expires": "30m"}})):
                action = document("Action", team, name, command={"run": [sys.executable, "-c", "pass"]}, **more)
                (folder / "actions" / f"{team}-{name}.yaml").write_text(action)
            self._write_files(team)
        self.config = write_config(folder, stack, more=text)
        self.served = serve(self.config)
        self.served.runs("ingest", "reconciler", "projector", "api", "validator", "executor")
        self.url = self.served.url
        self.served.token = Tokens(load_context(str(self.config))).add("root", "admin", ["*"]).text
        self.root = Finality(self.url, token=self.served.token)
        until(lambda: self.remote("actions list").code == 0 and self.served.get("actions"), "the token and the actions")

    def token(self, name, role, *tenants):
        return self.root.create_token(name, role, list(tenants)).token

    def direct(self, line):
        return self._run(line, FINALITY_CONFIG=str(self.config), FINALITY_ACTOR="root")

    def remote(self, line):
        return self._run(line, FINALITY_CONFIG=None, FINALITY_URL=self.url, FINALITY_TOKEN=self.served.token)

    def populate(self, team):
        """Give a team something of every kind, and return the names and IDs."""
        root = self.root
        job = f"{team}/canonical/prod/run/"
        self.kafka.fill(self.topics[team], [b'{"id": "1", "status": "ok"}', b'{"status": "ok"}'])
        root.apply(self.home / team)
        root.send({"job": job + name, "series": "payroll", "phase": "FAILED"} for name in "123")
        root.send({"job": job + "open", "series": "ledger", "phase": "RUNNING"})
        self.served.shows(job + "open", "")
        for name in "123":
            self.served.shows(job + name, "VIOLATED")
        for name in "12":
            root.rerun(job + name, "restore")
        approve, reject = (
            until(lambda key=job + name: root.action_requests(job=key, waiting=True)["orders"], "a request")[0]["id"]
            for name in "12"
        )
        alerts = until(
            lambda: [row for row in root.alerts() if row["notified"] == [team] and row["jobs"] == 3], "an alert"
        )
        letters = until(lambda: root.dead_letters(topic=self.topics[team])["letters"], "a dead letter")
        return {
            "team": team,
            "job": job + "3",
            "open": job + "open",
            "topic": self.topics[team],
            "alert": alerts[0]["id"],
            "letter": letters[0]["place"],
            "silence": root.silence("new disks", 60, tenant=team, contract="ledger"),
            "approve": approve,
            "reject": reject,
        }

    def _run(self, line, **environment):
        """The commands run in this process, because the tests need hundreds of them."""
        with chdir(self.home):
            done = CliRunner().invoke(command_line(line.split()[0]), line, env=environment)
        if isinstance(error := done.exception, FinalityError):
            return CommandResult(error.exit_code, done.stdout, f"{done.stderr}{error}")
        if isinstance(error, Exception):
            raise error
        return CommandResult(done.exit_code, done.stdout, done.stderr)

    def _write_files(self, team):
        (self.home / team).mkdir(parents=True)
        files = {
            f"{team}/payroll.yaml": contract(team, "payroll"),
            f"{team}/ledger.yaml": contract(team, "ledger", expect={"cron": "0 3 29 2 *", "grace": "10m"}),
            f"{team}/payments.yaml": source(team, "payments", topics=[self.topics[team]]),
            f"{team}-next.yaml": contract(team, "payroll", "2h"),
            f"{team}-extra.yaml": contract(team, "extra"),
            f"{team}-hooks.yaml": source(team, "hooks"),
            f"{team}-invalid.yaml": contract(team, "payroll", "soon"),
        }
        for name, text in files.items():
            (self.home / name).write_text(text)
