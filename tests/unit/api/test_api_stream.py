"""The stream of changed jobs: what is told, to whom, and how it goes on."""

from __future__ import annotations

import asyncio
import json
import sqlite3
from pathlib import Path
from typing import Any

import pytest

from finality.api.caller_identity import EVERYBODY, Principal
from finality.api.http.change_stream import Changes, stream_of
from finality.api.http.stream_catch_up import MissedJobs
from support.api.api_case import ApiCase, model_events


class Nothing:
    """A `Missed` of an empty index."""

    def since(self, numbers: dict[int, int]) -> list[Any]:
        return []

    def rewind(self, epoch: int, numbers: dict[int, int]) -> dict[int, int]:
        return numbers


class Reader:
    """One stream, read part by part."""

    def __init__(self, case: ApiCase, last_id: str = "", principal: Principal = EVERYBODY) -> None:
        self.body = stream_of(case.changes, principal, last_id, MissedJobs(case.jobs))
        self.jobs: list[dict[str, Any]] = []
        self.id = ""

    async def until(self, index: int) -> None:
        """Read on until the entry with this index was told."""
        while not self.jobs or self.jobs[-1]["index"] < index:
            await self.part()

    async def part(self) -> None:
        for event in (await anext(self.body)).decode().split("\n\n"):
            fields = dict(line.split(": ", 1) for line in event.splitlines() if ": " in line)
            self.id = fields.get("id", self.id)
            if fields.get("event") == "job":
                self.jobs.append(json.loads(fields["data"]))


def latest(case: ApiCase) -> dict[str, int]:
    """Index of the latest word on each job."""
    said = [(str(one.decoded().get("job")), one.number, one.decoded()["kind"]) for one in case.entries()]
    return {job: number for job, number, kind in said if kind in ("delta", "outcome", "amendment")}


def test_stream_sends_each_change_and_resumes_from_the_last_id(tmp_path: Path) -> None:
    case = ApiCase(tmp_path, model_events(), 1)
    half = len(case.records) // 2

    async def read() -> None:
        case.changes.attach()
        first = Reader(case)
        await first.part()
        await first.part()
        case.read(half)
        await first.until(max(latest_upto(case, half).values()))
        assert {job["key"]: job["index"] for job in first.jobs} == latest_upto(case, half)
        await first.body.aclose()

        case.read()  # nobody listens
        second = Reader(case, first.id)
        await second.until(max(latest(case).values()))
        missed = {key: index for key, index in latest(case).items() if latest_upto(case, half).get(key) != index}
        assert {job["key"]: job["index"] for job in second.jobs} == missed
        assert len(second.jobs) == len(missed)
        assert case.changes.streams == 1
        case.changes.end()
        assert [part async for part in second.body] == []
        assert case.changes.streams == 0

    asyncio.run(read())
    case.close()


def latest_upto(case: ApiCase, records: int) -> dict[str, int]:
    """The same, by the first records of the log alone."""
    whole, case.records = case.records, case.records[:records]
    try:
        return latest(case)
    finally:
        case.records = whole


def test_a_stream_has_the_jobs_of_its_tenants_only(tmp_path: Path) -> None:
    case = ApiCase(tmp_path, model_events(), 1)

    async def read() -> None:
        case.changes.attach()
        stranger = Reader(case, "ab@1:0", Principal("u", "reader", frozenset({"umbra"})))
        own = Reader(case, "ab@1:0", Principal("a", "reader", frozenset({"acme"})))
        case.read()
        await own.until(max(latest(case).values()))
        await stranger.part()
        case.changes.end()
        assert [part async for part in stranger.body] == []
        assert stranger.jobs == []
        assert len(own.jobs) == len(latest(case))

    asyncio.run(read())
    case.close()


def test_event_id_of_another_log_restarts_the_stream_at_the_head() -> None:
    async def read() -> None:
        changes = Changes()
        changes.attach()
        changes.begin("ab", {0: 7})
        await asyncio.sleep(0)
        body = stream_of(changes, EVERYBODY, "cd@1:3", Nothing())
        assert b"retry" in await anext(body)
        assert b"id: ab@1:7\nevent: here" in await anext(body)
        await body.aclose()

    asyncio.run(read())


@pytest.mark.slow
def test_stream_opened_before_the_log_is_read_resumes_from_its_id(tmp_path: Path) -> None:
    case = ApiCase(tmp_path, model_events(), 1)
    case.read()
    case.changes = Changes()

    async def read() -> None:
        case.changes.attach()
        early = Reader(case, "ab@1:0")
        await early.part()
        waits = asyncio.ensure_future(early.until(max(latest(case).values())))
        await asyncio.sleep(0)
        assert early.jobs == []
        case.changes.begin("ab", {0: case.follower.numbers()[0]})
        await waits
        assert len(early.jobs) == len(latest(case))
        await early.body.aclose()

    asyncio.run(read())
    case.close()


def test_stream_closes_when_the_callers_token_becomes_invalid(tmp_path: Path) -> None:
    case = ApiCase(tmp_path, model_events(), 1)
    known = [True]

    async def read() -> None:
        case.changes.attach()
        body = stream_of(case.changes, EVERYBODY, "ab@1:0", Nothing(), lambda: bool(known))
        assert b"retry" in await anext(body)
        known.clear()
        case.read()
        assert [part async for part in body] == []

    asyncio.run(read())
    case.close()


@pytest.mark.sqlite_only
def test_stream_resumed_across_a_fork_resends_renumbered_entries(tmp_path: Path) -> None:
    case = ApiCase(tmp_path, model_events(), 1)
    case.read()
    numbers = sorted(latest(case).values())
    forked = numbers[len(numbers) // 2]  # from here on another site numbered the entries
    with sqlite3.connect(case.path) as base:
        base.execute("update entries set epoch = 2 where number >= ?", (forked,))

    async def read() -> None:
        case.changes.attach()
        case.changes.begin("ab", {0: numbers[-1]}, 2)
        await asyncio.sleep(0)
        before = Reader(case, f"ab@1:{numbers[-1] - 1}")
        await before.until(numbers[-1])
        assert [job["index"] for job in before.jobs] == [number for number in numbers if number >= forked]
        assert before.id == f"ab@2:{numbers[-1]}"
        after = Reader(case, f"ab@2:{numbers[-2]}")
        await after.until(numbers[-1])
        assert [job["index"] for job in after.jobs] == [numbers[-1]]
        await before.body.aclose()
        await after.body.aclose()

    asyncio.run(read())
    case.close()
