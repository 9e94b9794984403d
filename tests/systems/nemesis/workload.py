"""Runs with a known truth, which are reported by HTTP, by `finality exec` and through a source topic."""

import json
import os
import random
import subprocess
import threading
import time
from dataclasses import dataclass
from datetime import UTC, datetime
from http.client import HTTPException
from itertools import count
from pathlib import Path

from confluent_kafka import Producer

from serve.served import request
from support.forking.product import COMMAND
from support.servers.faulty_link import OBSERVER

DEADLINE_S = 45
# More than ten new alerts of one tenant in a minute are sent as a summary, which need not name every run.
TENANTS = tuple(f"team-{number}" for number in range(12))
_CONTRACT = f"""
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {{name: nemesis, tenant: TENANT}}
spec:
  selector: {{job: "run-*"}}
  deadline: {DEADLINE_S}s
  settle: 5s
  alerts: {{groupBy: series}}
  compensations:
    - {{on: VIOLATED, action: repair, budget: 1, expires: 2m}}
    - {{on: EXPIRED, action: repair, budget: 1, expires: 2m}}
"""
_ACTION = """
apiVersion: finality.dev/v1alpha1
kind: Action
metadata: {name: repair, tenant: TENANT}
spec:
  rerun: false
  http: {url: "URL/action/${name}", idempotent: true}
"""
_EVERY_S = 1.0
_CHANNELS = ("http",) * 5 + ("topic",) * 4 + ("exec",)
_TRUTHS = ("succeeds",) * 17 + ("fails",) * 2 + ("hangs",)


@dataclass
class WorkloadRun:
    """`ended` is when the truth was complete, and `acknowledged` when the site had accepted the last report."""

    name: str
    tenant: str
    channel: str
    truth: str
    started: float
    ended: float = 0.0
    acknowledged: float = 0.0


class Workload:
    """Starts a run every second. Like a careful client, it repeats a report until the site has accepted it.

    `rejections` has the reports that got a status which tells a client to give up.
    """

    def __init__(self, seed, folder: Path, url, token, bootstrap, topic):
        self.runs = []
        self.rejections = []
        self._random = random.Random(f"workload {seed}")
        self._url = url
        self._token = token
        self._topic = topic
        self._spool = folder / "spool"
        self._environment = os.environ | {
            "FINALITY_URL": url,
            "FINALITY_TOKEN": token,
            "FINALITY_SPOOL": str(self._spool),
            "FINALITY_BACKGROUND": "none",
        }
        options = {"bootstrap.servers": bootstrap, "client.id": OBSERVER, "enable.idempotence": True}
        self._producer = Producer(options | {"message.timeout.ms": 0, "log_level": 0})
        self._stopped = threading.Event()
        self._closed = threading.Event()
        threading.Thread(target=self._start_runs, daemon=True).start()
        threading.Thread(target=self._keep_flushing, daemon=True).start()

    def stop(self):
        """Start no further runs."""
        self._stopped.set()

    def close(self):
        self._stopped.set()
        self._closed.set()

    def _start_runs(self):
        for number in count():
            if self._closed.wait(_EVERY_S):
                return
            self._producer.poll(0)
            if not self._stopped.is_set():
                channel = self._random.choice(_CHANNELS)
                truth = self._random.choice(_TRUTHS[:-1] if channel == "exec" else _TRUTHS)
                run = WorkloadRun(f"run-{number:04}", TENANTS[number % len(TENANTS)], channel, truth, time.time())
                self.runs.append(run)
                target = self._execute if channel == "exec" else self._report
                threading.Thread(target=target, args=(run, self._random.uniform(1, 8)), daemon=True).start()

    def _report(self, run, seconds):
        send = self._post if run.channel == "http" else self._produce
        event = {"job": f"{run.tenant}/canonical/prod/run/{run.name}", "name": run.name, "start": _iso(run.started)}
        reports = [event | {"phase": "RUNNING", "at": _iso(run.started)}]
        if run.truth == "hangs":
            run.ended = run.started + DEADLINE_S
        else:
            run.ended = run.started + seconds
            phase = "SUCCEEDED" if run.truth == "succeeds" else "FAILED"
            reports.append(event | {"phase": phase, "at": _iso(run.ended)})
        for report, due in zip(reports, (run.started, run.ended), strict=False):
            time.sleep(max(due - time.time(), 0))
            if not send(report):
                return
        run.acknowledged = time.time()

    def _post(self, event):
        while not self._closed.is_set():
            try:
                status, text = request(f"{self._url}/api/v1/events/canonical", event, self._token)
            except OSError, HTTPException:
                status = 503
                text = ""
            if status == 202:
                return True
            if status != 503:
                self.rejections.append(f"{event['name']}: HTTP {status}: {text}")
            self._closed.wait(self._random.uniform(2, 8))
        return False

    def _produce(self, event):
        errors = []
        delivered = threading.Event()

        def on_delivery(error, _):
            errors.append(error)
            delivered.set()

        self._producer.produce(self._topic, json.dumps(event), event["job"], on_delivery=on_delivery)
        while not delivered.wait(1):
            if self._closed.is_set():
                return False
        return errors == [None] or self._produce(event)

    def _execute(self, run, seconds):
        script = f"sleep {seconds:.1f}; exit {int(run.truth == 'fails')}"
        self._wrapper("--name", run.name, "--tenant", run.tenant, "--", "sh", "-c", script)
        run.ended = time.time()

    def _keep_flushing(self):
        """The manual recommends a timer for this. Overlapping flushes would overload a busy machine even more."""
        while not self._closed.wait(10):
            self._flush_spool()

    def _flush_spool(self):
        """Once the spool has been sent, the reports of every wrapper that had exited before count as acknowledged."""
        waiting = [run for run in self.runs if run.channel == "exec" and run.ended and not run.acknowledged]
        for tenant in {run.tenant for run in waiting}:
            has_reports = any(file.is_file() for file in self._spool.rglob("[!.]*"))
            if has_reports and self._wrapper("--flush", "--tenant", tenant) != 0:
                return
            for run in waiting:
                if run.tenant == tenant:
                    run.acknowledged = run.acknowledged or time.time()

    def _wrapper(self, *words):
        command = [*COMMAND, "exec", *words]
        return subprocess.run(command, env=self._environment, capture_output=True, check=False).returncode


def _iso(seconds):
    return datetime.fromtimestamp(seconds, UTC).isoformat()


def write_actions(folder: Path, url):
    (folder / "actions").mkdir()
    for tenant in TENANTS:
        (folder / "actions" / f"{tenant}.yaml").write_text(_ACTION.replace("URL", url).replace("TENANT", tenant))


def write_contracts(folder: Path):
    """Write a contract for each tenant, and return the files."""
    files = [folder / f"{tenant}.yaml" for tenant in TENANTS]
    for file in files:
        file.write_text(_CONTRACT.replace("TENANT", file.stem))
    return files
