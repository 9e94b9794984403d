"""The dashboard's placement page and a job's placement, in a real browser."""

from __future__ import annotations

import time
from contextlib import closing

from finality.api.access.session_routes import session_routes
from finality.api.backend.notes import NoteStore
from finality.api.http.serve import Server
from finality.core.notes import Notes, note_key
from finality.runtime.telemetry.http_endpoints import Address
from support.api.alert_routes import alert_routes
from support.api.api_case import ApiCase, model_events
from support.api.gate_case import GateCase
from support.placement.served_placer import served_placer
from support.web.visits import visited


def test_the_dashboard_shows_quota_against_use_and_each_decision(tmp_path):
    notes = Notes()
    noted = NoteStore()

    def say(kind, ident, says, ends):
        notes.put_note(note_key(kind, ident), says, time.time_ns(), ends)
        noted.take(notes, time.time_ns())

    with (
        served_placer(say, "acme/canonical/nightly/training/ranking-0309") as placer,
        closing(ApiCase(tmp_path, model_events(), noted=noted, placer=placer)) as case,
    ):
        case.app.register(alert_routes(case))
        case.app.register(session_routes(GateCase(is_local=True).gate))
        case.read()
        with closing(Server(case.app, Address("127.0.0.1", 0))) as server:
            assert visited("placement", f"http://{server.address}", tmp_path) == []
