"""The week of `morning.py` behind an API that applies contracts, and that also has a reader and another tenant."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from finality.api.access.session_routes import session_routes
from finality.api.caller_identity import Principal
from finality.api.http.app import build_app
from finality.api.http.change_stream import Changes
from finality.api.http.serve import Server
from finality.features.contracts.apply import Applied
from finality.runtime.telemetry.http_endpoints import Address
from support.across_runs.dependent_runs import MINUTE
from support.across_runs.morning import MorningPipelineSite
from support.api.api_case import api_dependencies
from support.api.gate_case import GateCase


class StoredWeek(MorningPipelineSite):
    def __init__(self, folder: Path, **specs: dict) -> None:
        limited = {"import": {"limits": {"runTime": "1h"}, "deadline": "6h"}}
        super().__init__(folder, time.time_ns() - 30 * MINUTE, **limited, **specs)

    def apply(self, contract):
        self.applied = [*(one for one in self.applied if one.name != contract.name), contract]
        return len(self.applied), []

    def principal(self, headers, cookies) -> Principal:
        return Principal("other", "reader", frozenset({"other"})) if "x-other" in headers else super().principal({}, {})

    def app(self):
        changes = Changes()
        changes.begin("ab", {0: 0})
        answers = {"contracts": lambda: [Applied(one, 1) for one in self.applied], "apply": self.apply}
        given = api_dependencies(self.jobs, changes, ticks=lambda: True, **answers)
        return build_app(given, self, [session_routes(GateCase(is_local=True).gate)])


@contextmanager
def served_week(folder: Path) -> Iterator[str]:
    site = StoredWeek(folder, mail={"selector": {"job": 'no: "<b>\u202e#', "labels": {"on": "1e3"}}, "alerts": {}})
    with closing(site), closing(Server(site.app(), Address("127.0.0.1", 0))) as server:
        yield f"http://{server.address}"
