"""The API's whole path to the notes: its cost, and tokens under outages, expiry and concurrent requests."""

from __future__ import annotations

import sys
import tracemalloc
from concurrent.futures import ThreadPoolExecutor

import pytest

from finality.api.access.tokens import TOKENS
from finality.core.errors import DependencyError
from finality.site.audit.stored_changes import noted_changes
from support.notes.loaded_api import LoadedApi


def work_of(action):
    """The Python lines that ran, and the peak of allocated bytes, which reveals a copy made inside one line."""
    lines, tracer = 0, sys.gettrace()

    def count(frame, event, argument):
        nonlocal lines
        lines += event == "line"
        return count

    tracemalloc.start()
    sys.settrace(count)
    try:
        action()
        return lines, tracemalloc.get_traced_memory()[1]
    finally:
        sys.settrace(tracer)
        tracemalloc.stop()


def test_reads_and_writes_cost_the_same_with_100_notes_and_with_20000():
    found = []
    for api in (LoadedApi(100), LoadedApi(20_000)):
        for _ in range(3):
            api.serve()
        lines, peaks = zip(*(work_of(api.serve) for _ in range(5)), strict=True)
        found.append((min(lines), min(peaks)))  # A dictionary grows now and then.
    few, many = found
    assert many[0] == few[0] > 100
    assert many[1] < 1.25 * few[1]


def test_a_revocation_during_an_outage_applies_at_once_and_is_stored_and_audited_later():
    api = LoadedApi(0)
    session = api.gate.sign_in(api.token.text)
    api.link.error = "no broker"
    with pytest.raises(DependencyError, match="no broker"):
        TOKENS.delete(api.gate.notes.records, api.token.id, api.now, by="bob", via=api.gate.put_note)
    assert api.principal() is None
    assert api.keeper.register.session(session.text, api.now) is None
    api.link.error, api.now = "", api.now + 6 * 10**9
    api.other.follow()
    assert b'"says":null' in api.link.stored[f"token/{api.token.id}".encode()]
    assert noted_changes(api.other.notes, api.now)[-1].summary == "bob (unverified) removed token ann"


def test_a_session_expires_without_any_write_and_then_leaves_the_topic():
    api = LoadedApi(0)
    session = api.gate.sign_in(api.token.text)
    api.now = session.ends
    assert api.keeper.register.session(session.text, api.now) is None
    api.keeper.step()
    assert [value for key, value in api.link.stored.items() if key.startswith(b"session/")] == [None]


def test_requests_read_while_another_thread_writes():
    api = LoadedApi(100)
    interval = sys.getswitchinterval()
    noted = api.gate.notes
    sys.setswitchinterval(1e-5)
    try:
        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(lambda: [api.serve() for _ in range(100)])
            while not writing.done():
                assert api.principal()
                assert len(noted.listing.alerts(0)) >= 20
                assert all(record.node == "n" for record in noted.interventions.values())
            writing.result()
    finally:
        sys.setswitchinterval(interval)
    assert len(noted.listing.alerts(0)) == 120
