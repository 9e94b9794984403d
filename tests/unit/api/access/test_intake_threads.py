"""A single event is handled without a thread, and nothing that may take long runs on the server's loop."""

from __future__ import annotations

import json

from litestar.testing import TestClient

from finality.api.intake import admission, routes
from finality.core.records import SENDER
from support.api.intake_case import IntakeCase

EVENT = {"job": "acme/canonical/prod/run/1", "phase": "RUNNING"}


def test_only_large_requests_and_the_first_key_need_a_thread(monkeypatch):
    case = IntakeCase()
    threaded = []
    headers = {"Authorization": f"Bearer {case.access.add('operator').text}", "Content-Type": "application/json"}

    async def in_thread(function, *arguments):
        threaded.append(function.__name__)
        return function(*arguments)

    def threads_for(events):
        threaded.clear()
        answer = client.post("/api/v1/events/canonical", content=json.dumps([EVENT] * events), headers=headers)
        assert answer.json() == {"records": events}
        return threaded

    for module in (admission, routes):
        monkeypatch.setattr(module, "sync_to_thread", in_thread)
    with TestClient(case.app()) as client:
        assert threads_for(1) == ["signed"]
        assert threads_for(1) == []
        assert threads_for(500) == ["records_in", "signed"]
    assert [row.headers[-1][0] for row in case.records] == [SENDER] * 502
    assert len({row.headers for row in case.records}) == 1
    case.close()
