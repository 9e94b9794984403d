"""The quickstart's two runs, evaluated by the real state machine and served by the real API, without any server.

The contracts come from the page. The notes that the validator and the executor would write are added here.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec

from finality.api.access.session_routes import session_routes
from finality.api.http.serve import Server
from finality.core.contracts.read_yaml import load_contract
from finality.core.event import Event
from finality.features.actions.known_actions import ACTIONS, LOADED, KnownAction, KnownActions
from finality.features.actions.request_history import ORDER, Done
from finality.features.alerts.alert_state import ALERT, StoredAlert
from finality.features.alerts.outbox.conditions import add_job
from finality.features.alerts.problem import Problem
from finality.features.contracts.apply import Applied
from finality.runtime.telemetry.http_endpoints import Address
from manual.pages import fenced
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase
from support.api.gate_case import GateCase
from support.api.recurring_jobs import SITE
from support.histories.borg_history import encoded_event


@contextmanager
def served_run(folder: Path, *, is_rerun: bool) -> Iterator[str]:
    """The URL of the page of Monday's failed run, or of Tuesday's run that succeeds on its second attempt."""
    parts = re.findall(r"nightly\.yaml <<'END'\n(.*?)^END", "".join(fenced("QUICKSTART.md", "sh")), re.M | re.S)
    text = "".join(parts) if is_rerun else parts[0]
    contract, faults = load_contract(text, "nightly.yaml")
    assert contract is not None, faults
    job = f"default/canonical/laptop/nightly/{'tuesday' if is_rerun else 'monday'}"
    phases = ("RUNNING", "FAILED", "RUNNING", "SUCCEEDED") if is_rerun else ("RUNNING", "FAILED")
    start = int(time.time()) - 10
    events = [
        encoded_event(
            Event(job=job, name="nightly", attempt=1 + step // 2, at=str((start + step) * 10**9), phase=phase)
        )
        for step, phase in enumerate(phases)
    ]
    # Log time follows the events here, and it reaches the present only when two jobs agree on the time.
    clock = [encoded_event(Event(job=f"other/s/i/run/{name}", at=str(start * 10**9), phase="RUNNING")) for name in "ab"]
    gate = GateCase(is_local=True)
    gate.now = time.time_ns()
    routes = [session_routes(gate.gate), alert_routes(gate.gate, gate.gate.notes)]
    given = {"contracts": lambda: [Applied(contract, 1)], "noted": gate.gate.notes, "sites": lambda timeout_s: [SITE]}
    case = ApiCase(folder, clock + events, 1, routes, msgspec.yaml.decode(text.replace("{on:", '{"on":')), **given)
    with closing(case), closing(gate.gate):
        # The run's blocks follow the leader's record and the two blocks that set the clock.
        case.records = [msgspec.structs.replace(row, timestamp=(start + row.offset - 3) * 1000) for row in case.records]
        case.read()
        _add_notes(gate, case, job, (start + 1) * 1000)
        with closing(Server(case.app, Address("127.0.0.1", 0))) as server:
            yield f"http://{server.address}/jobs/{job}"


def _add_notes(gate: GateCase, case: ApiCase, job: str, failed_ms: int) -> None:
    gate.gate.put_note(ACTIONS.kind, LOADED, msgspec.to_builtins(KnownActions({"default": {"rerun": KnownAction(0)}})))
    for entry in (json.loads(row.entry) for row in case.entries()):
        if entry["kind"] == "command":
            done = Done(job, "rerun", 1, "done", failed_ms, request="./nightly.sh tuesday 2")
            gate.gate.put_note(ORDER, entry["id"], msgspec.to_builtins(done))
        elif entry.get("outcome") == "VIOLATED":
            alert = StoredAlert("default", "nightly", "VIOLATED")
            add_job(alert, Problem("VIOLATED", "default", "nightly", job, {}, {}, gate.now), failed_ms, 1)
            gate.gate.put_note(ALERT, "nightly", msgspec.to_builtins(alert))
