"""API processes pair pings from memory while they are alone, and never miss a ping that another one has answered."""

import asyncio
from random import Random
from types import SimpleNamespace

import pytest

from finality.api.intake import ping_pairing
from finality.api.intake.ping_pairing import OpenRuns, Started
from finality.core.hashing import encode
from finality.core.notes import Note, note_key
from finality.core.records import Record

MS = 10**6


class Topic:
    """The notes topic in simulated time, in which every call takes a millisecond."""

    def __init__(self, monkeypatch):
        self.records = []
        self.reads = 0
        self.now = 1_800_000_000_000 * MS
        clock = SimpleNamespace(monotonic_ns=self.tick, time_ns=self.tick)
        monkeypatch.setattr(ping_pairing, "time", clock)
        monkeypatch.setattr(ping_pairing, "asyncio", SimpleNamespace(**vars(asyncio) | {"sleep": self.sleep}))

    def tick(self):
        self.now += MS
        return self.now

    async def sleep(self, seconds):
        self.now += int(seconds * 1e9)

    def read(self, start):
        self.reads += 1
        return self.records[0 if start == "beginning" else start :]

    def put_note(self, kind, ident, says, ends):
        offset = len(self.records)
        self.records.append(Record(0, offset, note_key(kind, ident), encode(Note(str(offset), says, str(ends))), ()))


async def ping(topic, process, name, open_by_name):
    """Start a run or end the open one, and check what the process finds."""
    if name in open_by_name:
        run = open_by_name.pop(name)
        assert await process.find("acme", name) == run
        await process.close("acme", name, run)
        return
    assert await process.find("acme", name) is None
    run = Started(f"{topic.now:x}", str(topic.now))
    assert await process.open("acme", name, run, 10_000 * MS) == run
    open_by_name[name] = run


def test_the_only_process_rarely_reads(monkeypatch):
    topic = Topic(monkeypatch)

    async def play():
        process = OpenRuns(topic.read, topic.put_note)
        open_by_name = {}
        for number in range(200):
            await ping(topic, process, f"job{number % 3}", open_by_name)
            await topic.sleep(0.04)

    asyncio.run(play())
    assert topic.reads < 50


@pytest.mark.parametrize("seed", range(10))
def test_processes_that_come_and_go_find_each_others_runs(monkeypatch, seed):
    topic = Topic(monkeypatch)
    dice = Random(seed)

    async def play():
        processes = [OpenRuns(topic.read, topic.put_note) for _ in range(2)]
        open_by_name = {}
        for _ in range(15):
            main = dice.randrange(2)
            for _ in range(dice.randrange(40)):  # One process has the traffic for long enough to trust its memory.
                await ping(topic, processes[main], "backup", open_by_name)
                await topic.sleep(dice.choice([0, 0.05, 5, 12]))
            if dice.random() < 0.3:
                processes[1 - main] = OpenRuns(topic.read, topic.put_note)
            for chosen in (main, 1 - main, main, 1 - main):
                await ping(topic, processes[chosen], "backup", open_by_name)

    asyncio.run(play())
