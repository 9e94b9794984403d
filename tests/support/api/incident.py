"""A day on which one node goes bad and one run waits in a full queue, as events and behind the real API."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from finality.api.access.session_routes import session_routes
from finality.api.http.serve import Server
from finality.core.event import Event
from finality.runtime.telemetry.http_endpoints import Address
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase
from support.api.gate_case import GateCase
from support.histories.borg_history import encoded_event
from support.histories.planted_causes import SECOND, START, planted_runs

SLOW = "acme/canonical/prod/run/report-9"
CONTRACT = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "StatefulJob",
    "metadata": {"name": "nightly", "tenant": "acme"},
    "spec": {
        "selector": {"source": "canonical"},
        "targetState": {"phase": "SUCCEEDED"},
        "limits": {"latency": "10m"},
        "settle": "none",
    },
}


def key_of(ident: str, tenant: str = "acme") -> str:
    """The key of a run."""
    return f"{tenant}/canonical/prod/run/{ident}"


def run_events(
    key: str, times: tuple[float, ...], phase: str = "SUCCEEDED", zero: int = START + 1_000, **fields: Any
) -> list[Event]:
    """The events of a run.

    times: its creation, start and end, in seconds after `zero`. With fewer times, the run stays open.
    """
    ending = {name: fields.pop(name) for name in ("reason", "message") if name in fields}
    at = [str(zero + round(seconds * SECOND)) for seconds in times]
    steps = [("PENDING", "created", {}), ("RUNNING", "start", {}), (phase, "end", ending)]
    return [
        Event(job=key, at=time, phase=step, **{name: time}, **more, **fields)
        for time, (step, name, more) in zip(at, steps, strict=False)
    ]


def _report(number: int, zero: int) -> Iterator[Event]:
    """A run with three children. The last one waits for 9 minutes with six other runs, and transforms slowly."""
    key = key_of(f"report-{number}")
    begin = 3_000 * number
    wait = 0.2
    work = 60
    queue = {"queue": "reports"}
    if key == SLOW:
        wait = 540
        work = 300
        for other in range(6):
            times = (begin + other, begin + 400 + other, begin + 430)
            yield from run_events(key_of(f"export-{other}"), times, zero=zero, series="export", labels=queue)
    start = begin + wait
    yield from run_events(key, (begin, start, start + work + 50), zero=zero, series="report", labels=queue)
    for name, first, last in (("extract", 1, 40), ("audit", 2, 20), ("transform", 45, 45 + work)):
        times = (start + first - 0.1, start + first, start + last)
        yield from run_events(
            key_of(f"{name}-{number}"), times, zero=zero, name=name, series=f"report/{name}", parent=key
        )


def incident_events(zero: int = START + 1_000, kind: str = "midway") -> list[Event]:
    """Ten hours of runs in order of time. kind: see `planted_runs`."""
    events = [event for number in range(10) for event in _report(number, zero)]
    for run in planted_runs(kind, 1):
        start = (int(run.start or 0) - START) / SECOND
        fields = {"series": run.series, "labels": run.labels, "reason": run.reason, "message": run.message}
        events += run_events(run.job, (start - 0.2, start, start + 30), run.phase, zero, **fields)
    return sorted(events, key=lambda event: int(event.at))


def incident_case(folder: Path, events: list[Event], **what: Any) -> ApiCase:
    """The API on an index that the real fold filled."""
    case = ApiCase(folder, map(encoded_event, events), len(events), contract=CONTRACT, **what)
    known = case.entries()
    case.entries = lambda: known  # type: ignore[method-assign]
    case.read()
    return case


@contextmanager
def served_incident(folder: Path, kind: str = "midway") -> Iterator[str]:
    """The URL of an API whose incident ended an hour ago."""
    with closing(incident_case(folder, incident_events(time.time_ns() - 11 * 3_600 * SECOND, kind))) as case:
        case.app.register(alert_routes(case))
        case.app.register(session_routes(GateCase(is_local=True).gate))
        with closing(Server(case.app, Address("127.0.0.1", 0))) as server:
            yield f"http://{server.address}"
