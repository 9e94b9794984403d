"""A voter that is slow to fold its input says so, and blames no clock, voter or broker."""

import json
from types import SimpleNamespace

import pytest

from finality.core.interfaces import End, NoStepHook
from finality.core.quorum.replica import Replica
from finality.core.quorum.votes import PartitionView, VoterState, VoteWrite
from finality.core.records import EVENT, GENESIS, KIND, Record
from finality.workers.reconciler import Reconciler, ReconcilerInterfaces
from finality.workers.reconciler.leader import Identity
from finality.workers.reconciler.raise_alerts import Alarms
from support.histories.logs import PRIMARY, VOTERS, two_sites

SECOND = 10**9
NAMES = VOTERS["primary"]
RECORDS = 1_500


class Voter:
    """The voter p1, whose fold takes `fold_s` for each record. The other voters never run."""

    def __init__(self, fold_s):
        self.now = 100 * SECOND
        self.alerts = []
        self.limits = []
        self._fold_ns = round(fold_s * SECOND)
        self._position = 1
        self._rows = {}
        voter = self

        class SlowReplica(Replica):
            def feed(self, record):
                voter.now += voter._fold_ns
                return super().feed(record)

        replica = SlowReplica(two_sites(), 0, PRIMARY)
        replica.feed(Record(0, 0, None, two_sites(), ((KIND, GENESIS),)))
        idle = SimpleNamespace(poll=lambda *limits: [], position=lambda _: 0, end=lambda _: End(0, self.now))
        shown = SimpleNamespace(show=lambda opened, sure: self.alerts.extend(opened))
        ports = ReconcilerInterfaces(self, idle, idle, idle, idle, self, self, NoStepHook(), alerts=shown)
        self.loop = Reconciler({0: replica}, Identity("p1", "boot", "", ""), ports)

    def wall_ns(self):
        return self.now

    monotonic_ns = wall_ns

    def poll(self, limit, timeout_s):
        self.limits.append(limit)
        self.now += SECOND // 2
        event = {"job": f"t/s/i/k/{self._position}", "at": str(self._position), "phase": "SUCCEEDED"}
        self._position += 1
        return [Record(0, self._position - 1, None, json.dumps(event).encode(), ((KIND, EVENT),))]

    def position(self, partition):
        return self._position

    def end(self, partition):
        return End(RECORDS + 1, self.now)

    def exchange(self, writes, reads):
        for write in writes:
            if isinstance(write, VoteWrite):
                self._rows["p1"] = VoterState("p1", "boot", self.now, ())
        return {0: PartitionView(None, None, dict(self._rows))}

    def run(self, steps):
        for _ in range(steps):
            self.loop.step()


def test_a_slow_fold_is_reported_with_the_records_left():
    voter = Voter(fold_s=13)
    voter.run(5)
    assert {(alert.name, alert.cause) for alert in voter.alerts} == {("STALLED", "BUSY")}
    assert "(1,495 records left); leave it running" in voter.alerts[-1].text


def test_a_slow_fold_makes_the_next_batches_small():
    voter = Voter(fold_s=2)
    voter.run(3)
    assert voter.limits == [20, 1, 1]


def test_a_quick_voter_with_a_backlog_still_reports_the_missing_voters():
    voter = Voter(fold_s=0.1)
    voter.run(30)
    assert voter.alerts[-1].text.endswith("1 voter running, but the quorum is 2; start p2, p3 (VOTERS)")


@pytest.fixture
def alarms():
    replica = Replica(two_sites(), 0, PRIMARY)
    replica.feed(Record(0, 0, None, two_sites(), ((KIND, GENESIS),)))
    replica.feed(Record(0, 1, None, b'{"job":"t/s/i/k/1","at":"1","phase":"SUCCEEDED"}', ((KIND, EVENT),)))
    return Alarms(replica, "p1", stall_ms=10_000)


def test_a_voter_never_asks_for_its_own_start(alarms):
    view = PartitionView(None, None, {})
    alarms.look(view, {}, True, 0, 0)
    (alert,) = alarms.look(view, {}, True, 11 * SECOND, 11 * SECOND)
    assert alert.text.endswith("start p2, p3 (VOTERS)")


def test_an_old_row_of_the_voter_itself_is_no_clock_skew(alarms):
    assert alarms.look(None, {"p1": 0, "p2": 13 * SECOND}, False, 13 * SECOND, 0) == []


def test_clocks_are_compared_only_once_they_were_read_again_after_a_long_step(alarms):
    def causes(second):
        found = alarms.look(None, dict.fromkeys(NAMES, 0), False, second * SECOND, second * SECOND)
        return [alert.cause for alert in found]

    assert [causes(second) for second in (0, 13, 14, 15, 16)] == [[], [], [], [], ["FAST"]]
