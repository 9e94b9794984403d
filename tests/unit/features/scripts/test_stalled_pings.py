"""Pings that wait for a stalled API, from clients that give up waiting, still describe the run as it happened."""

from __future__ import annotations

import socket
import sys
import threading
import time
from contextlib import contextmanager
from urllib.parse import urlsplit

import httpx
import pytest

from support.api.intake_case import IntakeCase
from support.records.folded import folded
from support.waiting import until

pytestmark = pytest.mark.slow


@pytest.fixture
def case():
    made = IntakeCase()
    made.url, made.key = made.serve(), made.access.add("producer", ("acme",)).text
    yield made
    made.close()


def ping_and_leave(case, path):
    """Returns a time before the ping was sent and one after it."""
    address = urlsplit(case.url)
    with socket.create_connection((address.hostname, address.port)) as client:
        before = time.time_ns()
        client.sendall(f"GET /hc/{case.key}/{path} HTTP/1.1\r\nHost: {address.netloc}\r\n\r\n".encode())
        return before, time.time_ns()


@contextmanager
def stalled(case):
    began = threading.Event()
    ends = threading.Event()
    send = case.send

    async def block(*_):
        case.send = send
        began.set()
        ends.wait(60)

    case.send = block
    ping_and_leave(case, "other?rid=1")
    assert began.wait(20)
    try:
        yield
        time.sleep(0.5)
    finally:
        ends.set()


def is_within(moment, bounds):
    """Each ping waits for at least half a second. A busy machine can only make its time seem earlier."""
    return bounds[0] - 10 * 10**9 <= moment <= bounds[1] + 250 * 10**6


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports when a request arrived")
@pytest.mark.parametrize("query", ["?rid=7", ""])
def test_a_stall_changes_neither_the_start_nor_the_end_of_a_run(case, query):
    with stalled(case):
        started = ping_and_leave(case, f"backup/start{query}")
        time.sleep(0.5)
        ended = ping_and_leave(case, f"backup/0{query}")
    until(lambda: len(case.events) == 2, "both pings")
    (job,) = folded(case.events).values()
    assert is_within(job.start, started)
    assert is_within(job.end, ended)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports when a request arrived")
def test_a_stall_does_not_lengthen_a_run_without_a_rid(case):
    httpx.get(f"{case.url}/hc/{case.key}/backup/start", trust_env=False).raise_for_status()
    with stalled(case):
        ended = ping_and_leave(case, "backup/0")
    until(lambda: len(case.events) == 2, "both pings")
    (job,) = folded(case.events).values()
    assert is_within(job.end, ended)


def test_a_start_its_retry_and_its_ending_are_one_run_when_they_are_read_together(case, monkeypatch):
    """The retry arrived a minute after the start, which is too late for a retry unless the API was stalled."""
    arrivals = iter([time.time_ns() - seconds * 10**9 for seconds in (120, 120, 60, 0)])
    monkeypatch.setattr("finality.api.intake.script_routes.arrival_of", lambda scope: next(arrivals))
    with stalled(case):
        for path in ("backup/start", "backup/start", "backup/0"):
            ping_and_leave(case, path)
    until(lambda: len(case.events) == 3, "all pings")
    (job,) = folded(case.events).values()
    assert job.phase == "SUCCEEDED"
    assert 0 < job.start <= job.end
