"""A pipeline of import, report and mail with a week of history, behind the real API."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from finality.api.access.session_routes import session_routes
from finality.api.caller_identity import EVERYBODY, Principal
from finality.api.http.app import build_app
from finality.api.http.change_stream import Changes
from finality.api.http.serve import Server
from finality.features.contracts.apply import Applied
from finality.runtime.telemetry.http_endpoints import Address
from support.across_runs.dependent_runs import MINUTE, SECOND, contract, key, run
from support.across_runs.indexed_site import IndexedSite
from support.api.alert_routes import alert_routes
from support.api.api_case import api_dependencies
from support.api.gate_case import GateCase

DAY = 1440 * MINUTE
SPECS = {
    "import": {"deadline": "1h", "alerts": {"atRisk": True}, "objective": {"met": "80%"}},
    "report": {"deadline": "1h", "after": [{"series": "import", "within": "6h"}]},
    "mail": {
        "after": [{"series": "report", "within": "6h"}],
        "followedBy": [{"series": "<b>archive", "within": "1h", "when": "false"}],
    },
}
MINUTES = (10, 11, 9, 10, 80, 85, 10)  # of the earlier imports; a report takes 20


class MorningPipelineSite(IndexedSite):
    """`today` is the time at which today's runs are due."""

    def __init__(self, folder: Path, today: int, **specs: dict) -> None:
        self.applied = [contract(name, spec) for name, spec in (SPECS | specs).items()]
        super().__init__(folder / "index.sqlite", self.applied)
        self.today = today
        self.tick(today - MINUTE)
        self.start_validator()
        for day, minutes in enumerate(MINUTES):
            start = today - (len(MINUTES) - day) * DAY
            self.send_all(run("import", day, start, start + minutes * MINUTE, series="import"))
            self.send_all(run("report", day, start + 100 * MINUTE, start + 120 * MINUTE, series="report"))
        self.run_until(today, 10 * SECOND)

    def send_all(self, events: list[dict]) -> None:
        for event in events:
            self.event(event)

    def queue(self, name: str) -> None:
        self.event({"job": key(name, "today"), "name": name, "phase": "PENDING", "at": str(self.today)})

    def principal(self, headers, cookies) -> Principal:
        return Principal("other", "viewer", frozenset({"other"})) if "x-other" in headers else EVERYBODY

    def app(self):
        changes = Changes()
        applied = [Applied(one, 1) for one in self.applied]
        changes.begin("ab", {0: 0})
        given = api_dependencies(self.jobs, changes, contracts=lambda: applied, ticks=lambda: True)
        return build_app(given, self, [alert_routes(self), session_routes(GateCase(is_local=True).gate)])


def slow_morning(folder: Path) -> MorningPipelineSite:
    """Today's import has been running for half an hour, and the report waits for it."""
    site = MorningPipelineSite(folder, time.time_ns() - 30 * MINUTE)
    site.send_all(run("import", "today", site.today, None))
    site.queue("report")
    return site


@contextmanager
def served_morning(folder: Path) -> Iterator[str]:
    with closing(slow_morning(folder)) as site, closing(Server(site.app(), Address("127.0.0.1", 0))) as server:
        yield f"http://{server.address}"
