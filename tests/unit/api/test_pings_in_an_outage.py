"""While Kafka gives no answer, pings fail together and in time, instead of queueing behind each other."""

import asyncio
import threading

import pytest

from finality.api.intake import ping_pairing
from finality.api.intake.ping_pairing import OpenRuns
from finality.core.errors import DependencyError


def test_waiting_pings_share_one_read_and_do_not_wait_for_its_end(monkeypatch):
    monkeypatch.setattr(ping_pairing, "_TIMEOUT_S", 0.05, raising=False)
    thawed = threading.Event()
    reads = []

    def read(offset):
        reads.append(offset)
        thawed.wait(5)
        return []

    async def ping_during_and_after_a_freeze():
        runs = OpenRuns(read, lambda *note: None)
        for _ in range(2):
            pings = [runs.find("acme", f"job-{number}") for number in range(7)]
            results = await asyncio.gather(*pings, return_exceptions=True)
            assert {type(result) for result in results} == {DependencyError}
        assert len(reads) == 1
        thawed.set()
        monkeypatch.setattr(ping_pairing, "_TIMEOUT_S", 60)
        assert await runs.find("acme", "job-1") is None

    asyncio.run(ping_during_and_after_a_freeze())


def test_a_read_that_fails_after_its_pings_have_given_up_logs_no_traceback(monkeypatch, caplog):
    monkeypatch.setattr(ping_pairing, "_TIMEOUT_S", 0.05)
    thawed = threading.Event()

    def read(offset):
        thawed.wait(5)
        raise DependencyError("the broker has gone")

    async def ping_during_and_after_a_freeze():
        runs = OpenRuns(read, lambda *note: None)
        with pytest.raises(DependencyError, match="no answer"):
            await runs.find("acme", "job")
        thawed.set()
        monkeypatch.setattr(ping_pairing, "_TIMEOUT_S", 60)
        with pytest.raises(DependencyError, match="has gone"):
            await runs.find("acme", "job")

    asyncio.run(ping_during_and_after_a_freeze())
    assert [record.message for record in caplog.records if record.name == "asyncio"] == []
