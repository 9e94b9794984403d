"""A reconciler that has nothing to do waits for the next record, and says that it lives.

Time is a number that passes only while a reader waits.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise
from typing import Any

import pytest

from finality.core.interfaces import End, NoStepHook
from finality.core.quorum.replica import Replica
from finality.core.quorum.votes import LeaderLease, LeaseWrite, PartitionView, VoterState, VoteWrite, Write
from finality.core.records import GENESIS, KIND, Record
from finality.workers.reconciler import Reconciler, ReconcilerInterfaces
from finality.workers.reconciler.leader import Identity
from support.histories.logs import DR, VOTERS, two_sites

SECOND = 1_000_000_000
ME = VOTERS["dr"][0]
PARTITIONS = 4


class Clock:
    """Both clocks, which agree."""

    def __init__(self) -> None:
        self.now = 100 * SECOND

    def wall_ns(self) -> int:
        return self.now

    def monotonic_ns(self) -> int:
        return self.now


class Reader:
    """A topic with `records`; waits until the next of them is due, by their time stamps in ms."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.records: list[Record] = []
        self.waits = 0
        self.read: list[int] = []

    def poll(self, limit: int, timeout_s: float) -> list[Record]:
        until = self.clock.now + int(timeout_s * SECOND)
        due = self.records[0].timestamp * 1_000_000 if self.records else until + 1
        self.waits += timeout_s > 0
        self.clock.now = max(self.clock.now, min(due, until))
        if due > until:
            return []
        self.read.append(self.clock.now)
        return [self.records.pop(0)]

    def position(self, partition: int) -> int:
        return 1

    def end(self, partition: int) -> End:
        return End(1, self.clock.now)


class Ledger:
    """Gives every lease to who asks; keeps when the rows were written."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.times: list[int] = []
        self.told: list[int] = []
        self.leases: dict[int, LeaderLease] = {}

    def exchange(self, writes: Sequence[Write], reads: Mapping[int, Collection[str]]) -> dict[int, PartitionView]:
        self.times.append(self.clock.now)
        for write in writes:
            if isinstance(write, LeaseWrite):
                self.leases[write.partition] = LeaderLease(ME, "boot", write.ttl_ms)
            elif isinstance(write, VoteWrite):
                self.told.append(self.clock.now)
        row = VoterState(ME, "boot", self.clock.now, ())
        return {partition: PartitionView(self.leases.get(partition), None, {ME: row}) for partition in reads}


class Silent:
    """An appender or a place for alerts that nobody needs here."""

    def poll(self) -> list[Any]:
        return []

    def show(self, *given: Any) -> None: ...


@pytest.fixture
def quiet():
    """A standby that holds all leases, after a second."""
    clock = Clock()
    readers = [Reader(clock) for _ in range(3)]
    ledger = Ledger(clock)
    replicas = {partition: Replica(two_sites(), partition, DR) for partition in range(PARTITIONS)}
    for partition, replica in replicas.items():
        replica.feed(Record(partition, 0, None, two_sites(), ((KIND, GENESIS),)))
    ports = ReconcilerInterfaces(
        *readers,
        Silent(),
        Silent(),
        ledger,
        clock,
        NoStepHook(),
        alerts=Silent(),  # type: ignore[arg-type]
    )
    loop = Reconciler(replicas, Identity(ME, "boot", "", ""), ports)
    run(loop, clock, 1)
    assert len(ledger.leases) == PARTITIONS
    return loop, clock, readers[0], ledger


def run(loop: Reconciler, clock: Clock, seconds: int) -> None:
    end = clock.now + seconds * SECOND
    while clock.now < end:
        loop.step()


def test_idle_reconciler_wakes_rarely_and_keeps_publishing_its_clock(quiet):
    loop, clock, reader, ledger = quiet
    reader.waits = 0
    ledger.times.clear()
    ledger.told.clear()
    run(loop, clock, 20)
    assert reader.waits <= 20 * 15
    assert len(ledger.times) <= 20 * 5
    told = sorted(set(ledger.told))
    assert len(told) >= 15
    assert max(later - at for at, later in pairwise(told)) <= 1.5 * SECOND


def test_idle_reconciler_reads_a_new_record_immediately(quiet):
    loop, clock, reader, _ = quiet
    due = clock.now // 1_000_000 + 1_234
    reader.records = [Record(2, 1, None, b'{"at":"7"}', (), due)]
    run(loop, clock, 2)
    assert reader.read == [due * 1_000_000]
    values = {sample.name: sample.value for sample in loop.metrics()}
    assert sum(values["finality_fold_seconds"].counts) == 1
