"""A real `finality serve --local` whose alerts go to a stand-in for Slack and to an SMTP server, both on loopback."""

from __future__ import annotations

import json
import signal
import time
from contextlib import ExitStack, closing, contextmanager

from aiosmtpd.controller import Controller

from finality.features.alerts.problem import CAUSES, NOTICES
from finality.lab.stack.tcp_ports import choose_ports
from serve.served import OPTIONS, Served, request
from support.cases.running import Running
from support.command import finality
from support.forking.product import COMMAND
from support.servers.environments import clean_variables
from support.tree import ROOT
from support.waiting import until
from support.web.alert_receivers import SECRET, Fault, WebhookServer
from support.web.inbox import Inbox
from support.web.slack_api import TOKEN, Message, SlackApiServer
from support.web.unhealthy_service import unhealthy_service

_CAUSES = [*CAUSES, *NOTICES, "CHANGE"]
_SETTINGS = """
[actions]
commands = ["./rerun.sh"]

[alerts]
link = "https://finality.example.com"
quiet = "1m"
probes = ["{service}"]

[alerts.receivers.slack]
kind = "slack"
url = "{slack}"
key = "{token}"
recipients = ["#alerts"]
allow.data = ["#data"]
allow.finance = ["#finance"]
causes = {causes}

[alerts.receivers.mail]
kind = "email"
url = "smtp://127.0.0.1:{mail}"
sender = "finality@example.com"
recipients = ["oncall@example.com"]
allow.data = ["example.com"]
allow.finance = ["example.com"]
causes = {causes}

[alerts.receivers.tickets]
kind = "webhook"
url = "{tickets}"
key = "{secret}"
tenants = ["fleet"]
"""
_ACTION = """
apiVersion: finality.dev/v1alpha1
kind: Action
metadata: {name: rerun, tenant: finance}
spec:
  approval: {expires: 30m}
  command: {run: [./rerun.sh]}
"""


def now_ms():
    return time.time_ns() // 10**6


class RecordingSlack(SlackApiServer):
    """`posts` has each message as it was posted, before any edit."""

    def __init__(self):
        super().__init__(now_ms, "#alerts", "#data", "#finance")
        self.posts = []

    def _post(self, arguments):
        message = super()._post(arguments)
        self.posts.append(Message(message.channel, message.ts, arguments))
        return message


class Site:
    def __init__(self, folder, slack, inbox, service_url):
        self.service_url = service_url
        self.folder = folder
        self.slack = slack
        self.inbox = inbox
        self._starts = 0
        self._served = None

    def start(self):
        self._starts += 1
        command = [*COMMAND, "--config", "finality.toml", "serve", "--local", *OPTIONS]
        log = self.folder / f"serve-{self._starts}.log"
        variables = clean_variables() | {"PYTHONPATH": str(ROOT / "services")}
        self._served = Served(Running("serve", command, log, self.folder, variables, fresh=True))
        until(lambda: self._served.page("/readyz")[0] == 200, lambda: str(self._served.process))

    def stop(self):
        if self._served is not None and self._served.process.code is None:
            self._served.process.signal(signal.SIGTERM)
            self._served.process.assert_exits(0)

    def command(self, *words):
        done = finality(*words, folder=self.folder, FINALITY_URL=self._served.url, FINALITY_ACTOR="operator")
        assert done.code == 0, done.err
        return done.out

    def get(self, path):
        return self._served.get(path)

    def post(self, path, body):
        status, text = request(f"{self._served.url}/api/v1/{path}", body)
        assert status < 300, text


@contextmanager
def running_site(folder):
    """The receiver `tickets` responds with 410, so that Finality has a problem of its own to report."""
    with ExitStack() as stack:
        slack = stack.enter_context(closing(RecordingSlack()))
        tickets = stack.enter_context(closing(WebhookServer(now_ms)))
        tickets.faults.extend([Fault(410)] * 10)
        mail = Controller(Inbox(), hostname="127.0.0.1", port=choose_ports(1)[0], ready_timeout=60)
        mail.start()
        stack.callback(mail.stop)
        service_url = stack.enter_context(unhealthy_service())
        addresses = {"slack": slack.url, "mail": mail.port, "tickets": tickets.url, "service": service_url}
        settings = _SETTINGS.format(**addresses, token=TOKEN, secret=SECRET, causes=json.dumps(_CAUSES))
        (folder / "finality.toml").write_text(settings)
        (folder / "actions").mkdir()
        (folder / "actions" / "rerun.yaml").write_text(_ACTION)
        (folder / "rerun.sh").write_text("#!/bin/sh\n")
        (folder / "rerun.sh").chmod(0o700)
        site = Site(folder, slack, mail.handler, service_url)
        stack.callback(site.stop)
        site.start()
        yield site
