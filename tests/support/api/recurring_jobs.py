"""Two weeks of recurring jobs, folded by the real engine and served by the real API, with alerts in memory.

To look at the dashboard with them: PYTHONPATH=tests python -m support.api.recurring_jobs 8600
"""

from __future__ import annotations

import json
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple
from unittest.mock import patch

import msgspec

from finality.alerting.problem import Problem
from finality.alerting.standing import ALERT, Standing
from finality.api.access.session_routes import session_routes
from finality.api.http.serve import Server
from finality.api.routes.alerts import alert_routes
from finality.core.contracts.read_yaml import load_contract
from finality.core.event import Event
from finality.core.job_key import job_key
from finality.core.log.genesis import FOLD_VERSION, decode_genesis, encode_genesis
from finality.runtime.telemetry.serve_pages import Address
from finality.site.contracts import Applied
from support.api.api_case import ApiCase
from support.api.gate_case import GateCase
from support.histories import log_history
from support.histories.borg_history import genesis, written

__all__ = ["CONTRACT", "current_fold", "recurring_events", "served_series"]

MINUTE, HOUR = 60 * 10**9, 3_600 * 10**9
ERROR = (
    'psycopg2.OperationalError: connection to server at "billing-db.internal", port 5432 failed: timeout expired\n'
    '  File "/opt/airflow/dags/billing.py", line 88, in load_invoices'
)
CONTRACT = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "StatefulJob",
    "metadata": {"name": "nightly-data", "tenant": "default"},
    "spec": {
        "selector": {"job": "*", "labels": {"tier": "critical"}},
        "targetState": {"phase": "SUCCEEDED", "metrics": {"rows": ">= 40000"}},
        "limits": {"runTime": "45m"},
        "expect": {"cron": "0 1 * * *"},
        "deadline": "2h",
        "settle": "none",
    },
}
SITE = {"site": "primary", "role": "active", "epoch": 1}
SITE |= {name: [] for name in ("voters", "partitions", "alerts", "debts", "unreachable")}


class Recurring(NamedTuple):
    """every: hours. takes: minutes. odd: the phase of unusual runs, counted back from the latest one, which is 0."""

    name: str
    source: str
    every: int
    takes: float
    odd: dict[int, str] = {}  # noqa: RUF012
    error: str = "exit code 1"
    tier: str = "standard"


JOBS = [
    Recurring("billing-export", "openlineage", 24, 28, {0: "FAILED", 9: "FAILED"}, ERROR, "critical"),
    Recurring("warehouse-load", "openlineage", 24, 21, {0: "MISSED"}, tier="critical"),
    Recurring("crm-sync", "kubernetes", 6, 4, dict.fromkeys((0, 1, 2, 17), "FAILED"), "OOMKilled: exceeded 2Gi"),
    Recurring("churn-model-training", "mlflow", 24, 95, {0: "RUNNING", 6: "CANCELLED"}),
    Recurring("db-backup", "kubernetes", 24, 12, {7: "FAILED"}, "pg_dump: no space left on device"),
    Recurring("search-reindex", "argo", 24, 31, {0: "UNMEASURED"}, tier="critical"),
    Recurring("shop/api: nightly tests", "github", 24, 14, {3: "FAILED", 8: "FAILED"}, "3 tests failed"),
    Recurring("dbt build: marts", "dbt", 8, 9, {11: "FAILED"}),
    Recurring("log-rotation", "kubernetes", 12, 0.3),
    Recurring("certificate-renewal", "kubernetes", 72, 0.1),
    Recurring("currency-rates", "openlineage", 8, 1, {5: "FAILED", 21: "FAILED"}, "HTTP 429"),
    Recurring("fraud-scoring", "openlineage", 12, 18, {0: "RUNNING"}),
    Recurring("gdpr-deletions", "kubernetes", 24, 6),
    Recurring("inventory-snapshot", "argo", 12, 3),
    Recurring("marketing_attribution.build_sessions", "openlineage", 24, 52),
    Recurring("mobile/release-build", "jenkins", 48, 33, {2: "CANCELLED"}),
    Recurring("newsletter-send", "kubernetes", 168, 7),
    Recurring("partner-feed-import", "openlineage", 12, 2, {4: "FAILED"}),
    Recurring("sitemap", "kubernetes", 24, 0.8),
    Recurring("weekly-finance-report", "openlineage", 168, 64),
]


def _run(job: Recurring, back: int, start: int, chance: Random) -> Iterator[Event]:
    phase = job.odd.get(back, "SUCCEEDED")
    ident = f"{chance.getrandbits(48):012x}"
    key = job_key("default", job.source, "prod", "run", ident)
    said: dict[str, Any] = {"job": key, "name": job.name, "series": job.name, "labels": {"tier": job.tier}}
    if phase == "MISSED":
        yield Event(**said, phase="FAILED", reason="NEVER_BEGAN", created=str(start), slot=str(start), at=str(start))
        return
    said["url"] = f"https://{job.source}.example.com/runs/{ident}"
    took = int(job.takes * MINUTE * chance.uniform(0.85, 1.15) * (1 - back * job.every / 1_500))
    attempts = 2 if job.error == ERROR and not back else 1
    for attempt in range(1, attempts + 1):
        first, last = start + (attempt - 1) * (took + 5 * MINUTE), start + attempt * took + (attempt - 1) * 5 * MINUTE
        said |= {"attempt": attempt, "max_attempts": attempts, "start": str(first)}
        yield Event(**said, phase="RUNNING", at=str(first))
        if phase != "RUNNING":
            rows = {"rows": str(chance.randrange(44_000, 52_000) if phase == "SUCCEEDED" else 31_250)}
            more = {"message": job.error * (phase == "FAILED"), "metrics": rows if job.tier == "critical" else {}}
            if phase == "UNMEASURED":
                phase, more = "SUCCEEDED", {}
            yield Event(**said, **more, phase=phase, at=str(last), end=str(last))
    if attempts > 1:
        yield from _tasks(key, first, took)


def _tasks(parent: str, start: int, took: int) -> Iterator[Event]:
    """Children without names, so that they add no series."""
    for number, task in enumerate(("extract_orders", "validate", "load_invoices")):
        first, last = (str(start + part * took // 3) for part in (number, number + 1))
        ending = {"phase": "FAILED", "message": ERROR} if task == "load_invoices" else {"phase": "SUCCEEDED"}
        key = job_key("default", "openlineage", "prod", "task", task)
        yield Event(job=key, parent=parent, start=first, end=last, at=last, **ending)


def recurring_events(now: int) -> list[Event]:
    """The events in the order of their times, up to `now` in ns."""
    chance, events = Random(7), []
    for job in JOBS:
        ago = 20 if job.odd.get(0) == "RUNNING" else chance.randrange(80, 50 * min(job.every, 12))
        for back in range(max(14 * 24 // job.every, 2)):
            events += _run(job, back, now - ago * MINUTE - back * job.every * HOUR, chance)
    return sorted(events, key=lambda event: int(event.at))


def current_fold() -> AbstractContextManager[object]:
    """Within this, `attested_log` uses the newest fold version, whose entries describe their jobs."""
    current = encode_genesis(msgspec.structs.replace(decode_genesis(genesis()), fold_version=FOLD_VERSION))
    return patch.object(log_history, "genesis", lambda: current)


def _open_alerts(gate: GateCase) -> None:
    now = gate.now // 10**6 - 95 * 60_000
    for contract, series, jobs in (("nightly-data", "", 2), ("default", "crm-sync", 3)):
        alert = Standing("default", contract, "VIOLATED", series=series)
        for number in range(jobs):
            alert.add(Problem("VIOLATED", "default", contract, f"default/a/b/c/{number}", {}, {}, gate.now), now, 1)
        gate.gate.say(ALERT, contract, msgspec.to_builtins(alert))


@contextmanager
def served_series(folder: Path, port: int = 0) -> Iterator[str]:
    """The address of an API with twenty series, whose caller is an administrator."""
    gate = GateCase(is_local=True)
    gate.now = time.time_ns()
    _open_alerts(gate)
    contract, faults = load_contract(json.dumps(CONTRACT), "contract")
    assert contract is not None, faults
    routes = [session_routes(gate.gate), alert_routes(gate.gate, gate.gate.noted.listing, gate.gate)]
    events = map(written, recurring_events(gate.now))
    given = {"contracts": lambda: [Applied(contract, 1)], "noted": gate.gate.noted}
    with current_fold():
        case = ApiCase(folder, events, 1, routes, CONTRACT, sites=lambda patience_s: [SITE], **given)
    with closing(case):
        known = case.entries()
        case.entries = lambda: known  # type: ignore[method-assign]
        case.records = [msgspec.structs.replace(row, timestamp=gate.now // 10**6) for row in case.records]
        case.read()
        with closing(Server(case.app, Address("127.0.0.1", port))) as server:
            yield f"http://{server.address}"


if __name__ == "__main__":
    with TemporaryDirectory() as temporary, served_series(Path(temporary), int(sys.argv[1])) as address:
        sys.stdout.write(f"{address}\n")
        sys.stdout.flush()
        threading.Event().wait()
