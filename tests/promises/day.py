"""Plays one day of a company against an installation of Finality.

Every activity that takes time is a generator, which yields the time at which it resumes. The virtual installation runs
these generators from a queue, and the real one runs each in a thread.
"""

from __future__ import annotations

import json
from math import inf
from typing import Protocol
from urllib.parse import urlsplit

from promises import faults, operators, reporters
from promises.channel import Channel
from promises.model import Attempt
from promises.observer import Observations, Observer
from promises.plan import GOOD_METRICS, fail_with_error
from promises.receivers import Notification, read_messages
from promises.summaries import ReceivedSummary

_RETRY_S = 5
_TIMEOUT_S = 900
_REPORT_PATHS = ("events/", "ping/", "lineage")


class Installation(Protocol):
    """Finality with its servers, and the machines that run the company's scripts."""

    standby: str

    def now(self):
        """Return the time in seconds since the Unix epoch."""

    def spawn(self, activity):
        """Run a generator concurrently with the others."""

    def request(self, method, path, token, body):
        """Call the API of the active site. Return the status, which is 0 without a response, and the body."""

    def command(self, *arguments):
        """Run `finality` with these arguments. Return its exit code, and its output or its error."""

    def produce(self, value):
        """Write a record to the company's own topic, and return whether Kafka acknowledged it."""

    def published_outcomes(self):
        """Return the values on the active site's output topic, in the order of each partition."""

    def run_script(self, run, attempt, token):
        """Return a generator that runs an attempt under `finality exec`."""

    def begin_fault(self, fault):
        """Inject a fault. For a failover, stop replication."""

    def end_fault(self, fault):
        """End a fault. For a failover, destroy the active site."""

    def use_standby(self):
        """Direct all traffic to the site that has just become active."""


class Day:
    """Drives one day. `play` records observations in `seen`, and adds the reruns that Finality starts to `company`."""

    def __init__(self, company, finality: Installation, folder):
        self.company = company
        self.finality = finality
        self._folder = folder
        self.seen = Observations()
        self.observer = Observer(self)
        self._channel = Channel(finality.now, self.seen.messages)
        self.tokens = {}
        self.current_fault = None
        self.requests = set()  # the method and path of each write that the API accepted
        self.last_operation_at = -inf  # the time of the last write that was not a job's report
        self.phases = set()  # the phases of the canonical events that were sent

    def connect(self):
        """Create the tokens and the Source. This step runs first, and does not need the company."""
        return operators.connect(self)

    def play(self, tail_s):
        """Play the whole day. The final observation is `tail_s` after the last period."""
        yield from operators.apply_contracts(self)
        for activity in (self.observer.watch(), faults.inject_faults(self), *operators.activities(self)):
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
        """The producer's schema ID. It changes just as the registry fails, which pauses the Source."""
        return 1 + sum(fault.kind == "source" and fault.begin <= self.finality.now() for fault in self.company.faults)

    def request(self, method, path, tenant, document=None):
        """Send one request. Return the response body, or None while the API is unavailable."""
        body = document if isinstance(document, bytes) else b"" if document is None else json.dumps(document).encode()
        status, response = self.finality.request(method, f"/api/v1/{path}", self.tokens[tenant], body)
        if method != "GET" and 200 <= status < 300:
            self.record_write(method, path)
        is_switching_sites = self.current_fault is not None and self.current_fault.kind in faults.SITE_SWITCHES
        assert status < 300 or status in (429, 503) or is_switching_sites, (
            f"{method} {path} returned {status}: {response}"
        )
        return response if 200 <= status < 300 else None

    def call(self, *request):
        """Retry a request until it succeeds, and return the response body."""
        for _ in range(_TIMEOUT_S // _RETRY_S):
            if (response := self.request(*request)) is not None:
                return response
            yield self.finality.now() + _RETRY_S
        raise AssertionError(f"The API never answered {request[:2]}.")

    def command(self, *arguments, may_fail=False):
        """Retry a command until it succeeds. Commands other than `site` wait until an outage is over."""
        for _ in range(_TIMEOUT_S // _RETRY_S):
            if arguments[0] == "site" or not (self.current_fault and self.current_fault.stops_site):
                code, output = self.try_command(*arguments)
                if code == 0 or (may_fail and self.company.faults):
                    return output
                assert code != 2, f"finality {' '.join(arguments)}: {output}"
            yield self.finality.now() + _RETRY_S
        raise AssertionError(f"finality {' '.join(arguments)} never succeeded: {output}")

    def try_command(self, *arguments):
        """Run a command once. A success is recorded as a write to the API operation with the same name."""
        code, output = self.finality.command(*arguments)
        if code == 0:
            self.record_write("POST", f"operations/{arguments[0]}/{arguments[1]}")
        return code, output

    def record_write(self, method, path):
        self.requests.add((method, f"/api/v1/{path.partition('?')[0]}"))
        if not path.startswith(_REPORT_PATHS):
            self.last_operation_at = self.finality.now()

    def write(self, name, document):
        (self._folder / name).write_text(json.dumps(document))
        return str(self._folder / name)

    def plan_rerun(self, run, started_by, ending):
        """Return the attempt that an action starts."""
        attempt = Attempt(self.finality.now() + 1, 5 * self.company.unit, ending, {}, started_by)
        if ending == "succeeded":
            attempt.metrics = GOOD_METRICS
        fail_with_error(self.company, run, attempt)
        return attempt

    def serve(self, url, headers, body):
        """Handle a request to the company's endpoints. Return the status (0 drops the connection) and the body."""
        path = urlsplit(url).path
        fault = self.current_fault
        _, endpoint, *rest = path.split("/")
        headers = {name.lower(): value for name, value in headers.items()}
        if endpoint == "receivers":
            return self._receive(rest[0], headers, body), b""
        if endpoint == "slack":
            return self._channel.serve(rest[0], headers, body)
        if endpoint == "registry":
            schema = json.dumps({"schema": json.dumps(reporters.SCHEMA)}).encode()
            return (503, b"") if fault and fault.kind == "source" else (200, schema)
        if endpoint == "api":  # This is the proxy in front of both sites, through which `finality exec` reports.
            token = headers["authorization"].split()[1]
            status, response = self.finality.request("POST", url[url.index(path) :], token, body)
            tenant = next(tenant for tenant, known in self.tokens.items() if known == token)
            reporters.record_script_reports(self, tenant, json.loads(body), status == 202)
            self.requests.add(("POST", path))
            return status, response
        if endpoint == "actions":
            reporters.handle_action(self, rest[0], json.loads(body))
        elif endpoint == "heartbeat":
            self.seen.heartbeats.append(self.finality.now())
        return 200, b""

    def _receive(self, name, headers, body):
        now = self.finality.now()
        fault = self.current_fault
        fault_kind = fault.kind if fault and fault.target == name else ""
        if "webhook-id" in headers:
            self.seen.webhook_tries.append((now, name, headers["webhook-id"], body))
        if fault_kind == "receiver-503":
            self.seen.rejected_requests.append((now, name))
            return 503
        if "webhook-id" in headers:
            sent = json.loads(body)
            kind = sent["type"].rpartition(".")[2]
            if kind == "summary":
                self.seen.summaries.append(ReceivedSummary(now, headers["webhook-id"], sent["data"]))
            else:
                self.seen.notifications.append(Notification(now, name, headers["webhook-id"], kind, sent["data"]))
        else:
            (receiver,) = [one for one in self.company.receivers if one.name == name and one.until == inf]
            self.seen.messages.extend(read_messages(receiver, body, now))
        return 0 if fault_kind == "lost-response" else 200
