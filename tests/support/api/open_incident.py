"""A failed run with 30 skipped dependants and an unrelated failure, as the real fold, outbox and API handle them."""

import json
import time
from contextlib import closing, contextmanager

from finality.api.access.session_routes import session_routes
from finality.api.http.serve import Server
from finality.core.contracts.read_yaml import load_contract
from finality.core.event import Event
from finality.features.alerts.rules.misses_from_entries import Problems
from finality.runtime.telemetry.http_endpoints import Address
from support.api.alert_case import MINUTE, AlertCase
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase
from support.api.gate_case import GateCase
from support.api.recurring_jobs import CONTRACT, SITE
from support.histories.borg_history import encoded_event
from support.web.alert_receivers import Fault

ERROR = 'Traceback (most recent call last):\n  File "orders.py", line 8\nOperationalError: <b>orders-db</b> timed out'
SPEC = {"selector": {"series": "analytics-*"}, "settle": "none"}


def _events(now):
    runs = [("raw-orders", "FAILED", ERROR), *((f"analytics-{n:02}", "SKIPPED", "") for n in range(30))]
    for number, (name, phase, message) in enumerate([*runs, ("backup", "FAILED", "no space left on device")]):
        start, end = (str(now - (900 - 20 * number - offset) * 10**9) for offset in (0, 10))
        key = f"default/canonical/prod/run/{name}"
        yield encoded_event(Event(job=key, series=name, phase=phase, message=message, start=start, end=end, at=end))


def _notify(jobs, gate):
    """Slack accepts its notifications, and the webhook is down. No evidence is folded, so only alerting has `after`."""
    after = CONTRACT | {"spec": SPEC | {"after": [{"series": "raw-orders", "within": "1h"}]}}
    contract, _ = load_contract(json.dumps(after), "contract")
    with closing(AlertCase("slack", "webhook")) as alerts:
        alerts.now = gate.now // 10**6 - 3 * MINUTE
        alerts.servers["webhook"].faults.extend([Fault(503)] * 100)
        alerts.alerting.mark(0, 0)
        problems = Problems(jobs, alerts.alerting, lambda *_: contract, clock=alerts)
        problems.begin(1)
        for _ in range(12):
            problems.step()
            alerts.run(10_000, 5_000)
    for key, value in alerts.kept.notes.lacking("api", gate.now).items():
        gate.gate.put_note(*key.decode().split("/", 1), json.loads(value)["says"])


@contextmanager
def served_open_incident(folder):
    """The URL of the API, whose caller is an administrator."""
    gate = GateCase(is_local=True)
    gate.now = time.time_ns()
    routes = [session_routes(gate.gate), alert_routes(gate.gate, gate.gate.notes)]
    given = {"sites": lambda timeout_s: [SITE], "noted": gate.gate.notes}
    case = ApiCase(folder, _events(gate.now), 1, routes, CONTRACT | {"spec": SPEC}, **given)
    with closing(case):
        case.read()
        _notify(case.jobs, gate)
        with closing(Server(case.app, Address("127.0.0.1", 0))) as server:
            yield f"http://{server.address}"
