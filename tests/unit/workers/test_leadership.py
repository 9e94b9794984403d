"""Who takes the lease of a partition, who gives it back, whose clock counts, and what people are told: step by step.

Time is a number here. `Desk` is one replica's view of one partition: a real fold and chain, a feed that is alive or
not, and a ledger that shows what the test puts there.
"""

from __future__ import annotations

import json

import pytest
from msgspec.structs import replace

from finality.core.interfaces import End, NoStepHook
from finality.core.log.accept_blocks import Block, decode_log_record
from finality.core.log.genesis import Voters
from finality.core.quorum.replica import Replica
from finality.core.quorum.votes import LeaderLease, LeaseWrite, PartitionView, Vote, VoterState
from finality.core.records import EVENT, GENESIS, KIND, Record
from finality.workers.reconciler.leader import Identity, Leadership, Role
from finality.workers.reconciler.lease import LeaseHolder
from finality.workers.reconciler.raise_alerts import Alarms
from finality.workers.reconciler.reader_liveness import Liveness
from finality.workers.reconciler.voter_clocks import Clocks
from support.histories.logs import PRIMARY, VOTERS, two_sites

SECOND = 1_000_000_000
NAMES = VOTERS["primary"]  # p1, p2, p3; p1 is preferred for partition 0
ALIVE = dict.fromkeys(NAMES, 0)


class Still:
    """A reader that stands at an end; the end is asked anew while it is `well`."""

    def __init__(self) -> None:
        self.well = True
        self.asked = 0

    def position(self, partition: int) -> int:
        """Always the same."""
        return 5

    def hurry(self) -> None: ...

    def end(self, partition: int) -> End:
        """What is there."""
        return End(5 if self.well else 6, self.asked)


class Desk:
    """See the module's head."""

    def __init__(self, name: str, events: int = 4) -> None:
        self.replica = Replica(two_sites(), 0, PRIMARY)
        self.replica.feed(Record(0, 0, None, two_sites(), ((KIND, GENESIS),)))
        for number in range(events):
            event = {"job": f"t/s/i/k/{number}", "at": str(number + 1), "phase": "SUCCEEDED"}
            self.replica.feed(Record(0, number + 1, None, json.dumps(event).encode(), ((KIND, EVENT),)))
        self.name = name
        self.reader = Still()
        self.feeds = (Liveness(self.reader, 0), Liveness(self.reader, 0))  # type: ignore[arg-type]
        me = Identity(name, "boot", "", "")
        self.claim = LeaseHolder(self.replica, self.feeds, me, lease_ms=5_000, renew_ms=1_600)
        self.alarms = Alarms(self.replica, name, stall_ms=10_000)
        self.rows: dict[str, VoterState] = {}
        self.holder = ""

    @property
    def view(self) -> PartitionView:
        """The ledger."""
        lease = LeaderLease(self.holder, "boot", 1_000) if self.holder else None
        return PartitionView(lease, None, self.rows)

    def attest(self, voter: str, index: int, chain: bytes = b"") -> None:
        """A vote of another replica; without a chain value it is what this one computed, too."""
        row = self.replica.row_at(index)
        fact = (row.chain, row.position, row.input_chain) if row is not None else (b"later", 9, b"")
        self.rows[voter] = VoterState(voter, "b", 0, (Vote(voter, "b", index, chain or fact[0], *fact[1:]),))

    def at(self, seconds: float, lost: bool = False) -> str:
        """One exchange at that time; the verb that it writes, "" for none."""
        now = int(seconds * SECOND)
        self.reader.asked = now
        for feed in self.feeds:
            feed.look(now)
        self.claim.look(self.view, now)
        write = self.claim.write(self.view, ALIVE, lost, now)
        if write is None:
            return ""
        assert isinstance(write, LeaseWrite)
        self.holder = {"acquire": self.name, "release": ""}.get(write.verb, self.holder)
        return write.verb


def test_a_free_lease_is_left_to_the_preferred_voter_for_a_moment() -> None:
    assert Desk("p1").at(10) == "acquire"
    other = Desk("p2")
    assert [other.at(at) for at in (10, 10.05, 10.07)] == ["", "", "acquire"]


def test_a_lease_is_renewed_thrice_before_it_ends() -> None:
    desk = Desk("p1")
    assert [desk.at(at) for at in (10, 11, 11.7, 12, 13.4)] == ["acquire", "", "renew", "", "renew"]


def test_substitute_leader_releases_lease_once_preferred_voter_votes() -> None:
    desk = Desk("p2")
    desk.at(10)
    assert desk.at(11) == "acquire"
    assert "release" not in [desk.at(12 + at) for at in range(60)], "p1 attests nothing"
    desk.attest("p1", 4)
    assert "release" in [desk.at(100 + at) for at in range(60)]


def test_stuck_reader_releases_lease_and_waits_one_lease_period() -> None:
    desk = Desk("p1")
    desk.at(10)
    desk.reader.well = False
    told = {at: desk.at(at) for at in (11, 12, 13, 14)}
    assert told[14] == "release"
    desk.reader.well = True
    assert [desk.at(at) for at in (15, 18, 19.1)] == ["", "", "acquire"]


def test_a_partition_that_waits_for_its_turn_in_a_backlog_keeps_its_lease() -> None:
    desk = Desk("p1")
    desk.at(10)
    desk.reader.well = False
    for at in range(11, 20):
        desk.feeds[0].excuse(at * SECOND)
        assert desk.feeds[0].is_alive(at * SECOND)
    assert not desk.feeds[0].is_alive(23 * SECOND), "the backlog is over, and the partition still does not move"
    desk.feeds[0].excuse(23 * SECOND)
    assert not desk.feeds[0].is_alive(23 * SECOND)


def test_leader_lagging_behind_a_quorum_releases_the_lease() -> None:
    desk = Desk("p1")
    desk.at(10)
    desk.attest("p2", 50)
    assert [desk.at(at) for at in (11, 17)] == ["", "renew"], "one alone proves nothing"
    desk.attest("p3", 60)
    assert "release" not in [desk.at(at) for at in (18, 20, 22)]
    assert desk.at(23.5) == "release"


def test_outvoted_leader_releases_the_lease_immediately() -> None:
    desk = Desk("p1")
    desk.at(10)
    desk.attest("p2", 3, b"other")
    assert desk.at(10.1) == ""
    desk.attest("p3", 3, b"third")
    assert desk.at(10.2) == "", "a three-way split is nobody's fault"
    desk.attest("p3", 3, b"other")
    assert desk.at(10.3) == "release"


class Log:
    """Takes what a leader appends."""

    def __init__(self) -> None:
        self.blocks: list[Block] = []

    def append(self, partition: int, key: bytes | None, value: bytes, headers: object) -> int:
        """See `Appender.append`."""
        block = decode_log_record(value)
        assert isinstance(block, Block)
        self.blocks.append(block)
        return len(self.blocks)


def test_leader_of_three_publishes_after_one_other_matching_vote() -> None:
    desk = Desk("p1")
    log = Log()
    seat = Leadership(desk.replica, desk.feeds[1], Identity("p1", "boot", "", ""), log, NoStepHook())  # type: ignore[arg-type]
    seat.role = Role.LEADER
    desk.rows["p1"] = VoterState("p1", "boot", 0)
    assert not seat.publish(desk.view, 0)
    desk.attest("p2", 3, b"other")
    assert not seat.publish(desk.view, 0), "the other voice says something else"
    desk.attest("p2", 3)
    desk.attest("p1", 3, b"other")
    assert not seat.publish(desk.view, 0), "whoever told two things at an index says nothing there"
    desk.rows["p1"] = VoterState("p1", "boot", 0)
    assert seat.publish(desk.view, 0)
    assert [(block.last, [row.replica for row in block.voters]) for block in log.blocks] == [(3, ["p1", "p2"])]


@pytest.mark.parametrize("voters", [("p1",), NAMES])
def test_only_a_sole_voter_publishes_without_an_exchange(voters) -> None:
    desk = Desk("p1")
    log = Log()
    replica = desk.replica
    replica.tip = replace(replica.tip, sites=(Voters(quorum=len(voters) // 2 + 1, site="primary", voters=voters),))
    seat = Leadership(replica, desk.feeds[1], Identity("p1", "boot", "", ""), log, NoStepHook())  # type: ignore[arg-type]
    desk.rows["p1"] = VoterState("p1", "boot", 0)
    assert seat.with_sole_vote(desk.view) is None, "a follower publishes nothing"
    seat.role = Role.LEADER
    view = seat.with_sole_vote(desk.view)
    if len(voters) > 1:
        assert view is None
        return
    assert seat.has_more
    assert seat.publish(view, 0)
    assert [(block.last, [row.replica for row in block.voters]) for block in log.blocks] == [(replica.number, ["p1"])]
    assert not seat.has_more


def test_voter_clock_counts_only_while_it_advances() -> None:
    clocks = Clocks()
    clocks.look({"p1": VoterState("p1", "b", 100), "dead": VoterState("dead", "b", 2**62)}, 0)
    assert clocks.moving(0) == {}
    clocks.look({"p1": VoterState("p1", "b", 101), "dead": VoterState("dead", "b", 2**62)}, SECOND)
    assert clocks.moving(SECOND) == {"p1": 101}
    assert clocks.moving(5 * SECOND) == {}


def test_an_old_row_from_a_rewound_redis_is_not_a_clock_reading() -> None:
    clocks = Clocks()
    for second, clock in enumerate((119, 120, 109, 109)):
        clocks.look({"p1": VoterState("p1", "b", clock)}, second * SECOND)
    assert clocks.moving(3 * SECOND) == {"p1": 120}
    assert clocks.moving(5 * SECOND) == {}


def test_a_clock_that_was_set_back_counts_from_its_next_row() -> None:
    clocks = Clocks()
    for second, clock in enumerate((119, 120, 50, 51)):
        clocks.look({"p1": VoterState("p1", "b", clock)}, second * SECOND)
    assert clocks.moving(3 * SECOND) == {"p1": 51}


@pytest.mark.parametrize(
    ("cause", "living", "votes"),
    [
        ("VOTERS", ("p1",), {}),
        ("SPLIT", NAMES, {"p1": b"", "p2": b"two", "p3": b"three"}),
        ("LOG", NAMES, {"p1": b"", "p2": b""}),
        ("LOG", ("p1", "p2"), {"p2": b""}),
        ("BEHIND", NAMES, {"p1": b""}),
    ],
)
def test_stall_alert_includes_its_cause(cause: str, living: tuple[str, ...], votes: dict[str, bytes]) -> None:
    desk = Desk("p1")
    desk.at(10)
    for voter, chain in votes.items():
        desk.attest(voter, 3, chain)
    clocks = dict.fromkeys(living, 0)
    assert desk.alarms.look(desk.view, clocks, True, 0, 10 * SECOND) == []
    assert desk.alarms.look(desk.view, clocks, True, 0, 19 * SECOND) == []
    assert desk.alarms.look(desk.view, clocks, False, 0, 21 * SECOND) == [], "the leader speaks"
    (alert,) = desk.alarms.look(desk.view, clocks, True, 0, 21 * SECOND)
    assert alert.name == "STALLED"
    assert alert.cause == cause
    assert alert.index == 1
    assert alert.key == "primary/0/STALLED/p1"


def test_a_stall_with_a_frozen_voter_and_one_that_catches_up_does_not_blame_the_brokers() -> None:
    desk = Desk("p1")
    desk.at(10)
    desk.attest("p1", 4)
    desk.attest("p2", 0)
    clocks = {"p1": 0, "p2": 0}
    desk.alarms.look(desk.view, clocks, True, 0, 10 * SECOND)
    (alert,) = desk.alarms.look(desk.view, clocks, True, 0, 21 * SECOND)
    assert alert.text.endswith("wait for p2 to catch up, or start p3 (BEHIND)")


def test_unreachable_redis_raises_an_alert_with_cause_redis() -> None:
    desk = Desk("p1")
    assert desk.alarms.look(None, {}, True, 0, 0) == []
    (alert,) = desk.alarms.look(None, {}, True, 0, 11 * SECOND)
    assert alert.cause == "REDIS"


@pytest.mark.parametrize(("wall", "cause"), [(6, "FAST"), (-6, "SLOW"), (4, ""), (-4, "")])
def test_clock_skew_from_the_quorum_raises_an_alert(wall: int, cause: str) -> None:
    found = Desk("p1").alarms.look(None, ALIVE, True, wall * SECOND, 0)
    assert [alert.cause for alert in found] == ([cause] if cause else [])


def test_another_process_of_the_same_voter_is_reported_after_a_minute_until_it_stops():
    desk = Desk("p1")

    def alerts_after(seconds, boot, clock=None):
        for second in seconds:
            desk.rows["p1"] = VoterState("p1", boot if second % 2 else "boot", clock or second)
            desk.alarms.note_own_row(desk.view, "boot", second * SECOND)
        found = desk.alarms.look(desk.view, {}, False, 0, second * SECOND)
        return [alert.name for alert in found]

    assert alerts_after(range(100), "earlier", clock=5) == []  # The row of a dead process does not change.
    assert alerts_after(range(100, 155), "restarting") == []
    assert alerts_after(range(155, 180), "boot") == []
    assert alerts_after(range(180, 235), "twin") == []
    assert alerts_after(range(235, 245), "twin") == ["DUPLICATE_VOTER"]
    assert alerts_after(range(245, 265), "boot") == []
