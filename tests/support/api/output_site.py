"""A site that keeps output, in this process: the real intake, writer, fold, job index and API, without Kafka."""

from __future__ import annotations

import time
from contextlib import closing, contextmanager
from itertools import count

import httpx

from finality.api.access.session_routes import session_routes
from finality.api.backend.notes import NoteStore
from finality.api.http.serve import Server
from finality.core.notes import Notes
from finality.features.redaction.records import REDACTIONS, Redaction
from finality.features.run_output.store import OutputStore
from finality.features.run_output.writer import writer_for
from finality.options import RunOutputOptions
from finality.runtime.telemetry.http_endpoints import Address
from finality.settings import Context
from finality.sources.event_rules import RuleSettings
from support.api.alert_routes import alert_routes
from support.api.api_case import CONTRACT, ApiCase
from support.api.intake_case import IntakeCase
from support.histories.borg_history import encoded_event
from support.waiting import until

_SPEC = {"selector": {"source": "script"}}


class OutputSite:
    """Reports go to `url` and `http`. `publish` folds them, and `reader` then queries the API of that moment."""

    def __init__(self, folder, rules=None, is_on=True, settle="none", metrics=None):
        rules = rules or RuleSettings()
        self.folder = folder
        self.options = RunOutputOptions(str(folder / "output") if is_on else "")
        self.store = OutputStore(self.options)
        self.writer = writer_for(self.options, rules, self.find_run)
        self.intake = IntakeCase(True, rules)
        self.catching_up = ""
        self.intake.script_options = {"outputs": self.writer, "index": self}
        self.url = self.intake.serve()
        self.http = httpx.Client(base_url=f"{self.url}/api/v1/", params={"tenant": "acme"}, trust_env=False)
        target = {"phase": "SUCCEEDED", "metrics": metrics} if metrics else {"phase": "SUCCEEDED"}
        self._contract = CONTRACT | {"spec": _SPEC | {"targetState": target, "settle": settle}}
        self._notes = NoteStore()
        self._numbers = count()
        self._closing = []
        self.case = None

    def job(self, key):
        """See `IndexReader`."""
        return self.case and self.case.jobs.job(key)

    def find_run(self, key):
        return row.run if (row := self.job(key)) else None

    def ping(self, path, text="", **query):
        answer = self.http.post(f"ping/{path}", content=text.encode(), params={"tenant": "acme", **query})
        assert answer.status_code == 200, answer.text

    def report(self, ident, phase, text, start_ns, **more):
        """Report an attempt that took a second, and its output, as the wrapper does."""
        run = {"name": "backup", "id": ident, "phase": phase, "start": start_ns, "end": start_ns + 10**9}
        assert self.http.post("script-runs", json=[run | {"message": text[-4_000:]} | more]).status_code == 202
        assert self.http.post("script-outputs", json=run | {"streams": [{"head": text}]}).status_code == 202

    def await_writes(self):
        until(lambda: self.writer is None or not self.writer._queued, "the queue of outputs to empty")

    def publish(self):
        """Return the key of the run that was reported last."""
        self.await_writes()
        folder = self.folder / f"index-{next(self._numbers)}"
        folder.mkdir()
        context = Context(sites={}, run_output=self.options)
        events = map(encoded_event, self.intake.events)
        self.case = ApiCase(folder, events, 1, (), self._contract, context=lambda: context, noted=self._notes)
        self.case.app.register(alert_routes(self.case))
        self.case.app.register(session_routes(self.intake.access.gate))
        self.case.read()
        server = Server(self.case.app, Address("127.0.0.1", 0))
        self.address = f"http://{server.address}"
        self.reader = httpx.Client(base_url=f"{self.address}/api/v1/", trust_env=False)
        self._closing += [self.reader, server, self.case]
        return self.intake.events[-1].job

    def output(self, key, **fields):
        answer = self.reader.post("operations/jobs/logs", json={"key": key, **fields})
        assert answer.status_code == 200, answer.text
        return answer.json()

    def redact(self, *keys):
        """Make these the redacted jobs."""
        notes = Notes()
        for key in keys:
            REDACTIONS.put(notes, key, Redaction("acme"), time.time_ns())
        self._notes.take(notes, time.time_ns())

    def stored_bytes(self):
        return b"".join(path.read_bytes() for path in (self.folder / "output").rglob("*") if path.is_file())

    def close(self):
        for part in (self.http, self.intake, *self._closing, *filter(None, [self.writer])):
            part.close()


@contextmanager
def served_outputs(folder):
    """The URL of a dashboard with a long output, a run with two attempts, one with an excerpt, and a silent one."""
    warning = "WARNING (a.b): <b>empty\u202e\n"
    copied = "".join(f"\x1b[32mINFO\x1b[0m copied part {number}\n" for number in range(8_000))
    error = "Traceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: '<img src=x onerror=alert(1)>'\n"
    start = time.time_ns() - 30 * 10**9
    with closing(OutputSite(folder)) as site:
        site.ping("backup/fail", warning + copied + warning + error + "INFO cleaned up\n" * 80, rid="long")
        older = {"name": "backup", "id": "excerpt", "phase": "FAILED", "message": "an older wrapper\nERROR: no disk"}
        site.http.post("script-runs", json=[older | {"start": start, "end": start}])
        site.ping("backup/3", rid="silent")
        site.report("twice", "FAILED", "first error", start)
        site.report("twice", "FAILED", "second error", start + 10**10, is_retry=True)
        site.publish()
        yield site.address
