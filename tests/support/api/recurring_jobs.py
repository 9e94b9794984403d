"""Two weeks of recurring jobs, folded by the real engine and served by the real API, with alerts in memory.

To look at the dashboard with them: PYTHONPATH=tests python -m support.api.recurring_jobs 8600
"""

from __future__ import annotations

import json
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from finality.api.access.session_routes import session_routes
from finality.api.http.serve import Server
from finality.core.contracts.read_yaml import load_contract
from finality.features.alerts.alert_state import ALERT, StoredAlert
from finality.features.alerts.outbox.conditions import add_job
from finality.features.alerts.problem import Problem
from finality.features.contracts.apply import Applied
from finality.lab.example_jobs import recurring_events
from finality.options import AlertOptions, ReceiverOptions
from finality.runtime.telemetry.http_endpoints import Address
from finality.settings import Context
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase
from support.api.gate_case import GateCase
from support.histories.borg_history import encoded_event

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


def _open_alerts(gate: GateCase) -> None:
    now = gate.now // 10**6 - 95 * 60_000
    for contract, series, jobs in (("nightly-data", "", 2), ("default", "crm-sync", 3)):
        alert = StoredAlert("default", contract, "VIOLATED", series=series)
        for number in range(jobs):
            problem = Problem("VIOLATED", "default", contract, f"default/a/b/c/{number}", {}, {}, gate.now)
            add_job(alert, problem, now, 1)
        gate.gate.put_note(ALERT, contract, msgspec.to_builtins(alert))


@contextmanager
def served_series(folder: Path, port: int = 0) -> Iterator[str]:
    """The URL of an API with twenty series, whose caller is an administrator."""
    gate = GateCase(is_local=True)
    gate.now = time.time_ns()
    _open_alerts(gate)
    contract, faults = load_contract(json.dumps(CONTRACT), "contract")
    assert contract is not None, faults
    routes = [session_routes(gate.gate), alert_routes(gate.gate, gate.gate.notes)]
    events = map(encoded_event, recurring_events(gate.now))
    given = {"contracts": lambda: [Applied(contract, 1)], "noted": gate.gate.notes}
    receivers = {"on-call": ReceiverOptions(kind="slack", url="http://127.0.0.1:9/slack")}
    given["context"] = lambda: Context(sites={}, alerts=AlertOptions(receivers=receivers))
    case = ApiCase(folder, events, 1, routes, CONTRACT, sites=lambda timeout_s: [SITE], **given)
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
