"""Plays one day of a company against an installation of Finality.

Whatever takes time is a generator that yields the time at which it wants to continue. The virtual installation runs
these generators from a queue, and the real one gives each a thread.
"""

from __future__ import annotations

import json
from math import inf
from typing import Protocol
from urllib.parse import urlsplit

from promises import faults, operators, reporters
from promises.model import Attempt
from promises.observer import Observer, Seen
from promises.plan import GOOD, fail_with_error
from promises.receivers import Notification, read_messages

_RETRY_S = 5
_PATIENCE_S = 900
_REPORT_PATHS = ("events/", "ping/", "lineage")


class Installation(Protocol):
    """Finality with its servers, and the machines that run the company's scripts."""

    standby: str

    def now(self):
        """The time in seconds since the Unix epoch."""

    def spawn(self, activity):
        """Run a generator beside the others."""

    def request(self, method, path, token, body):
        """Call the API of the active site. Return the status, which is 0 without a response, and the body."""

    def command(self, *words):
        """Run `finality` with these arguments. Return its exit code, and its output or its error."""

    def produce(self, value):
        """Write a record to the company's own topic, and return whether Kafka acknowledged it."""

    def published_outcomes(self):
        """The values on the active site's topic of outcomes, in the order of each partition."""

    def run_script(self, run, attempt, token):
        """A generator that runs an attempt under `finality exec`."""

    def begin_fault(self, fault):
        """Break something. A failover begins when replication stops."""

    def end_fault(self, fault):
        """Repair it. For a failover, destroy the active site instead."""

    def use_standby(self):
        """Direct all traffic to the site that has just taken over."""


class Day:
    """`play` fills `seen`, and adds to `company` what Finality made happen there."""

    def __init__(self, company, finality: Installation, folder):
        self.company = company
        self.finality = finality
        self._folder = folder
        self.seen = Seen()
        self.observer = Observer(self)
        self.tokens = {}
        self.current_fault = None
        self.requests = set()  # the method and path of each write that the API accepted
        self.operated_at = -inf  # the time of the last write that was not a job's report
        self.phases = set()  # those of the canonical events

    def connect(self):
        """The first step, which does not need the company yet."""
        return operators.connect(self)

    def play(self, tail_s):
        """The whole day. The last look is `tail_s` after the last period."""
        yield from operators.apply_contracts(self)
        for activity in (self.observer.watch(), faults.strike(self), *operators.activities(self)):
            self.finality.spawn(activity)
        for run in sorted((run for run in self.company.runs if run.trigger != "import"), key=lambda run: run.due):
            yield run.due
            for attempt in run.started_by("scheduler"):
                reporters.start(self, run, attempt)
        yield self.company.end + tail_s
        while self.current_fault:
            yield self.finality.now() + tail_s
        yield from self.observer.finish()

    @property
    def schema_id(self):
        """The producer starts to use a new schema just as the registry fails, which pauses the Source."""
        return 1 + sum(fault.kind == "source" and fault.begin <= self.finality.now() for fault in self.company.faults)

    def request(self, method, path, tenant, document=None):
        """The response's body, or None while the API is unavailable."""
        body = document if isinstance(document, bytes) else b"" if document is None else json.dumps(document).encode()
        status, answer = self.finality.request(method, f"/api/v1/{path}", self.tokens[tenant], body)
        if method != "GET" and 200 <= status < 300:
            self.note_write(method, path)
        is_moving = self.current_fault is not None and self.current_fault.kind in faults.TAKEOVERS
        assert status < 300 or status in (429, 503) or is_moving, f"{method} {path} returned {status}: {answer}"
        return answer if 200 <= status < 300 else None

    def call(self, *request):
        """Repeat a request until it succeeds."""
        for _ in range(_PATIENCE_S // _RETRY_S):
            if (answer := self.request(*request)) is not None:
                return answer
            yield self.finality.now() + _RETRY_S
        raise AssertionError(f"The API never answered {request[:2]}.")

    def command(self, *words, may_refuse=False):
        """Repeat a command until it succeeds. Routine work waits until an outage is over."""
        for _ in range(_PATIENCE_S // _RETRY_S):
            if words[0] == "site" or not (self.current_fault and self.current_fault.stops_site):
                code, output = self.try_command(*words)
                if code == 0 or (may_refuse and self.company.faults):
                    return output
                assert code != 2, f"finality {' '.join(words)}: {output}"
            yield self.finality.now() + _RETRY_S
        raise AssertionError(f"finality {' '.join(words)} never succeeded: {output}")

    def try_command(self, *words):
        """A command calls the same operation as the route with its name does."""
        code, output = self.finality.command(*words)
        if code == 0:
            self.note_write("POST", f"operations/{words[0]}/{words[1]}")
        return code, output

    def note_write(self, method, path):
        self.requests.add((method, f"/api/v1/{path.partition('?')[0]}"))
        if not path.startswith(_REPORT_PATHS):
            self.operated_at = self.finality.now()

    def write(self, name, document):
        (self._folder / name).write_text(json.dumps(document))
        return str(self._folder / name)

    def plan_rerun(self, run, started_by, ending):
        """The attempt that an action starts."""
        attempt = Attempt(self.finality.now() + 1, 5 * self.company.unit, ending, {}, started_by)
        if ending == "succeeded":
            attempt.metrics = GOOD
        fail_with_error(self.company, run, attempt)
        return attempt

    def serve(self, url, headers, body):
        """The company's own endpoints. Return the status, or 0 to drop the connection, and the body."""
        path = urlsplit(url).path
        fault = self.current_fault
        _, endpoint, *rest = path.split("/")
        headers = {name.lower(): value for name, value in headers.items()}
        if endpoint == "receivers":
            return self._receive(rest[0], headers, body), b""
        if endpoint == "registry":
            schema = json.dumps({"schema": json.dumps(reporters.SCHEMA)}).encode()
            return (503, b"") if fault and fault.kind == "source" else (200, schema)
        if endpoint == "api":  # This is the proxy in front of both sites, through which `finality exec` reports.
            token = headers["authorization"].split()[1]
            status, answer = self.finality.request("POST", url[url.index(path) :], token, body)
            tenant = next(tenant for tenant, known in self.tokens.items() if known == token)
            reporters.note_script_reports(self, tenant, json.loads(body), status == 202)
            self.requests.add(("POST", path))
            return status, answer
        if endpoint == "actions":
            reporters.act(self, rest[0], json.loads(body))
        elif endpoint == "heartbeat":
            self.seen.heartbeats.append(self.finality.now())
        return 200, b""

    def _receive(self, name, headers, body):
        now = self.finality.now()
        fault = self.current_fault
        trouble = fault.kind if fault and fault.target == name else ""
        if trouble == "receiver-503":
            self.seen.refusals.append((now, name))
            return 503
        if "webhook-id" in headers:
            sent = json.loads(body)
            kind = sent["type"].rpartition(".")[2]
            self.seen.notifications.append(Notification(now, name, headers["webhook-id"], kind, sent["data"]))
        else:
            (receiver,) = [one for one in self.company.receivers if one.name == name and one.until == inf]
            self.seen.messages.extend(read_messages(receiver, body, now))
        return 0 if trouble == "lost-response" else 200
