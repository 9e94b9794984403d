"""A virtual site on which the tenant acme has one of everything: runs, an alert, a rollout and so on.

Creating it replaces the product's clocks, threads and connections for good, so each story needs a process of its own.
"""

import asyncio
import io
import json
import os
from contextlib import redirect_stderr, redirect_stdout
from types import SimpleNamespace
from unittest.mock import patch
from urllib.error import HTTPError

import httpx
import msgspec

from finality.api.backend import status as status_store
from finality.cli.main import command_line
from finality.client import http_transport
from finality.core.errors import FinalityError
from finality.formats.document_files import DocumentFile
from finality.site import roles
from finality.site.roles import statuses_of
from promises.model import Fault
from promises.virtual.installation import VirtualInstallation

BEGIN_S = 1_700_038_800  # 09:00 UTC
SECOND_NS = 10**9
URL = "http://127.0.0.1:8080"
CALLERS = {"reader": ("reader", "acme"), "operator": ("operator", "acme"), "stranger": ("operator", "beta")}
FAILED = "acme/canonical/prod/run/load-1"

# The models of Kafka and Redis cannot report a site's status.
_STATUS = {
    "site": "primary",
    "active": True,
    "epoch": 1,
    "fold": 4,
    "quorum": 1,
    "voters": [{"voter": "r1", "lives": True, "leads": [0, 1], "behind": 0}],
    "partitions": [],
    "alerts": [],
    "unreachable": ["redis://primary does not respond"],
}


def contract(name, **spec):
    """The text of a contract for the series with the same name."""
    document = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
    document["metadata"] = {"name": name, "tenant": "acme"}
    document["spec"] = {"selector": {"series": name}, "settle": "none", **spec}
    return json.dumps(document)


def contract_file(name, **spec):
    return DocumentFile(f"{name}.yaml", contract(name, **spec).encode())


class TeamSite:
    """`received` has the receiver's name and the body of every notification. `statuses` overrides their responses."""

    def __init__(self, folder, has_standby=False, setup=None):
        faults = [Fault("switchover", "", 0, 0)] if has_standby else []  # This creates the site, but never happens.
        company = SimpleNamespace(seed=1, begin=BEGIN_S, quiet="", faults=faults)
        self.asked_site = "primary"
        self.installation = VirtualInstallation(company, folder, False, setup)
        self.installation.serve = self._receive
        self.wait = self.installation.wait
        self.received = []
        self.statuses = {}
        roles.status_of = lambda context, name: dict(_STATUS)
        status_store.statuses_of = statuses_of
        http_transport.build_opener = lambda *_: SimpleNamespace(open=self._open)
        self.tokens = {name: self._token(name, *access) for name, access in CALLERS.items()}
        self.tokens["root"] = self._token("root", "admin", "*")
        self.wait(30)

    def populate(self):
        self.apply("load", owner="payments", runbook="https://wiki.example.com/load")
        self.apply("sync", expect={"cron": "0 3 * * *", "grace": "10m"})
        self.send("load-1", "load", "RUNNING", name="Load the ledger", labels={"tier": "gold"})
        self.wait(10)
        self.send("load-1", "load", "FAILED", message="disk full")
        self.send("sync-1", "sync", "RUNNING")
        self.wait(90)
        self.ok("POST", f"jobs/{FAILED}/rerun", {"action": "ticket"})
        self.start_rollout("sync", expect={"cron": "0 4 * * *", "grace": "10m"})
        self.ok("POST", "silences", {"tenant": "acme", "series": "sync", "minutes": 600, "reason": "new disks"})
        self.wait(70)

    def apply(self, name, **spec):
        self.ok("PUT", "contracts", {"text": contract(name, **spec)})
        self.wait(10)

    def start_rollout(self, name, **spec):
        self.ok("POST", "operations/rollouts/start", {"file": contract_file(name, **spec), "options": {}})

    def send(self, ident, series, phase, **fields):
        time_ns = self.installation.wall_ns() - SECOND_NS
        event = {"job": f"acme/canonical/prod/run/{ident}", "series": series, "phase": phase, **fields}
        event["start" if phase == "RUNNING" else "end"] = str(time_ns)
        self.ok("POST", "events/canonical", event)

    def produce(self, value, key=None, source="canonical"):
        """Write a record to a source topic, as a Kafka producer does."""
        self.installation.sites["primary"].kafka.append(f"finality.raw.{source}", 0, key, value, ())

    def request(self, caller, method, path, body=None):
        """The response of the API to a path below `/api/v1`."""
        content = b"" if body is None else msgspec.json.encode(body)
        headers = {"authorization": f"Bearer {self.tokens[caller]}", "content-type": "application/json"}
        return self._forward(httpx.Request(method, f"{URL}/api/v1/{path}", headers=headers, content=content))

    def ok(self, method, path, body=None):
        response = self.request("root", method, path, body)
        assert response.is_success, (path, response.text)
        return response.json() if response.content else None

    def command(self, line, caller="operator"):
        """Run a command through the API, and return its exit code, its output and its messages."""
        words = line.split()
        output = io.StringIO()
        messages = io.StringIO()
        variables = {"FINALITY_URL": URL, "FINALITY_TOKEN": self.tokens[caller]}
        with redirect_stdout(output), redirect_stderr(messages), patch.dict(os.environ, variables):
            try:
                code = command_line(words[0])(words, standalone_mode=False) or 0
            except FinalityError as error:
                code = error.exit_code
                messages.write(str(error))
        return {"code": code, "out": output.getvalue(), "err": messages.getvalue()}

    def _token(self, name, role, tenant):
        words = ("api", "token", "add", "--name", name, "--role", role, "--tenant", tenant)
        return self.installation.command(*words)[1].strip()

    def _receive(self, url, headers, body):
        name = url.rpartition("/")[2]
        if "/receivers/" in url:
            self.received.append((name, json.loads(body)))
        return self.statuses.get(name, 200), b""

    def _forward(self, request):
        (api,) = self.installation.sites[self.asked_site].named("api")

        async def call():
            response = await httpx.ASGITransport(api.app).handle_async_request(request)
            await response.aread()
            return response

        return asyncio.run(call())

    def _open(self, request, timeout):
        headers = request.header_items()
        response = self._forward(
            httpx.Request(request.get_method(), request.full_url, headers=headers, content=request.data)
        )
        opened = HTTPError(request.full_url, response.status_code, "", response.headers, io.BytesIO(response.content))
        if response.is_error:
            raise opened
        return opened
