"""Serves the virtual installation of `tests/promises` to a browser: the real services, without Kafka or Redis.

`POST /control` with `{"wait": SECONDS}` lets time pass, and `"outage"` first stops the API for so many seconds.
`"statuses"` sets what receivers answer, and `"record"` is written to the canonical source topic. It
returns the administrators' tokens, the time, the audit trail, and what the receivers, Slack and the actions got. The
event stream stays silent, because only one thread may run.
"""

from __future__ import annotations

import asyncio
import json
import os
import select
import socket
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler
from math import inf
from pathlib import Path
from types import SimpleNamespace

import httpx

from promises.configuration import Setup
from promises.model import Fault
from promises.virtual.installation import VirtualInstallation
from promises.virtual.substitution import load_product
from support.tree import ROOT
from support.web.slack_api import TOKEN, SlackWorkspace

# The workspace has only the first of these channels.
_SLACK_BOT = """[alerts.receivers.slack]
kind = "slack"
url = "{}/slack"
key = "{}"
allow.beta = ["#data-oncall", "#deleted"]
"""


@contextmanager
def served_virtual_site(folder, has_slack=False, has_tokens=True):
    """The site's URL. It needs a process of its own, because the substitution cannot be undone."""
    env = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
    command = [sys.executable, "-m", __name__, str(folder), *(["--slack"] if has_slack else [])]
    command += [] if has_tokens else ["--no-tokens"]
    with subprocess.Popen(command, cwd=ROOT / "tests", env=env, stdout=subprocess.PIPE, text=True) as process:
        try:
            address = process.stdout.readline().strip()
            assert address, "The virtual site did not start."
            yield address
        finally:
            process.kill()


class _Site(VirtualInstallation):
    def __init__(self, folder, has_slack, has_tokens):
        company = SimpleNamespace(seed=1, begin=int(time.time()) - 3600, faults=[], quiet="")
        setup = Setup(accepts_bad_records=True)
        if has_slack:
            setup.receivers.append(SimpleNamespace(until=inf, table=lambda url: _SLACK_BOT.format(url, TOKEN)))
        self.slack = SlackWorkspace(lambda: self.wall_ns() // 10**6, "#data-oncall")
        super().__init__(company, folder, True, setup)
        self.received = []
        self.statuses = {}
        self.streams = []
        words = ("api", "token", "add", "--role=admin", "--expires=60d")
        self.tokens = {
            tenant: self.command(*words, f"--name={tenant}-admin", f"--tenant={tenant}")[1].strip()
            for tenant in ("acme", "beta")
            if has_tokens
        }
        self.wait(30)

    def serve(self, url, headers, body):
        if "/slack/" in url:
            status, _, response = self.slack.call(url.rpartition("/")[2], headers, body)
            return status, response
        if status := self.statuses.get(url.rpartition("/")[2]):
            return status, b""
        if not url.endswith("/heartbeat"):
            self.received.append([url.rpartition("/")[2], json.loads(body)])
        return 200, b""

    def control(self, wait, outage=0, statuses=None, record=""):
        self.statuses = self.statuses if statuses is None else statuses
        if record:
            self._active.kafka.append("finality.raw.canonical", 0, None, record.encode(), ())
        if outage:
            self.begin_fault(fault := Fault("stop", "api", 0, 0))
            self.wait(outage)
            self.end_fault(fault)
        self.wait(wait)
        audit = self.command("audit", "--json")[1]
        slack = [message.text for message in self.slack.channels["#data-oncall"]]
        return {"tokens": self.tokens, "now": self.wall_ns(), "received": self.received, "audit": audit, "slack": slack}

    async def forward(self, request):
        response = await httpx.ASGITransport(self._active.named("api")[0].app).handle_async_request(request)
        await response.aread()
        return response


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        site = self.server
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if self.path == "/control":
            response = httpx.Response(200, json=site.control(**json.loads(body)))
        elif self.path == "/api/v1/events/stream":
            site.streams.append(self.connection.dup())
            response = httpx.Response(200, headers={"content-type": "text/event-stream"})
        else:
            url = f"http://{self.headers['host']}{self.path}"
            request = httpx.Request(self.command, url, headers=self.headers.items(), content=body)
            response = asyncio.run(site.forward(request))
        self.send_response_only(response.status_code)
        for name, value in response.headers.multi_items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.content)

    do_POST = do_PUT = do_DELETE = do_GET  # noqa: N815


def _serve(folder, has_slack, has_tokens):
    """A browser opens connections before it needs them, so one is read only when it has a request."""
    load_product()
    site = _Site(folder, has_slack, has_tokens)
    listener = socket.create_server(("127.0.0.1", 0))
    print(f"http://127.0.0.1:{listener.getsockname()[1]}", flush=True)
    waiting = [listener]
    while True:
        for ready in select.select(waiting, [], [])[0]:
            if ready is listener:
                waiting.append(listener.accept()[0])
                continue
            waiting.remove(ready)
            with ready, suppress(ConnectionError):
                _Handler(ready, ("127.0.0.1", 0), site)


if __name__ == "__main__":
    _serve(Path(sys.argv[1]), "--slack" in sys.argv, "--no-tokens" not in sys.argv)
