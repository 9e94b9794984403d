"""Plays every order of cuts, pauses and restarts against the lease's real rules, one second at a time.

Each site has a voter, which writes, and a process that only reads. The model checks after every exchange.
"""

from __future__ import annotations

from copy import copy
from itertools import count

import pytest

from finality.core import backing
from finality.core.backing import WITNESS, Applicant, Grant, Position, Sight

SITES = ("a", "b")
PARTIES = (*SITES, WITNESS)
OTHER = {"a": "b", "b": "a"}
LINKS = {"link": {"a", "b"}, "a-witness": {"a", WITNESS}, "b-witness": {"b", WITNESS}}
FAULTS = (
    *(("cut", name) for name in LINKS),
    *((kind, site) for kind in ("pause", "reboot") for site in SITES),
    *(("restart", party) for party in PARTIES),
    ("restore", WITNESS),
    ("switch", ""),
)
TOKENS = map(str, count())


class BothBacked(AssertionError):
    pass


class World:
    """`rates` are the speeds of the sites' clocks. A second `cut` or `pause` of the same thing ends the first."""

    def __init__(self, rates=(1.0, 1.0)):
        self.now = 0
        self.rates = dict(zip(SITES, rates, strict=True))
        self.grants = {party: Grant(next(TOKENS)) for party in PARTIES}
        self.sights = {(site, role): dict.fromkeys(PARTIES, Sight()) for site in SITES for role in ("voter", "reader")}
        self.epochs = dict.fromkeys(SITES, (1, "a", False))  # the epoch, its site, and whether it was handed over
        self.cut = self.paused = self.broken = self.unchecked = frozenset()
        self.in_flight = {}  # the writes that a paused voter had already decided on
        self.run(16)
        self.snapshot = self.grants[WITNESS]

    def fork(self):
        other = copy(self)
        other.grants = dict(self.grants)
        other.sights = {key: dict(rows) for key, rows in self.sights.items()}
        other.epochs = dict(self.epochs)
        other.in_flight = dict(self.in_flight)
        return other

    def clock(self, site):
        return self.now * self.rates[site]

    def acts(self, site, roles=("voter", "reader")):
        is_backed = any(backing.is_backed(self.sights[site, role], site, self.clock(site)) for role in roles)
        return is_backed and self.epochs[site][1] == site

    def inject(self, kind, what):
        if kind == "cut":
            self.cut ^= {what}
        elif kind == "pause":
            self.paused ^= {what}
            self._hold_or_land_writes(what)
        elif kind == "reboot":
            for role in ("voter", "reader"):
                self.sights[what, role] = dict.fromkeys(PARTIES, Sight())
        elif kind == "switch":
            if "link" not in self.cut and not self.paused and len(set(self.epochs.values())) == 1:
                epoch, site, _ = self.epochs["a"]
                self.epochs = dict.fromkeys(SITES, (epoch + 1, OTHER[site], True))
        else:  # A restart breaks every connection. Restored data is visible to readers until a voter's script runs.
            self.grants[what] = self.snapshot if kind == "restore" else Grant("")
            self.unchecked |= {what}
            self.broken |= {(*key, what) for key in self.sights}

    def run(self, seconds):
        for _ in range(seconds):
            self.now += 1
            if "link" not in self.cut and not self.paused:
                self.epochs = dict.fromkeys(SITES, max(self.epochs.values()))
            for site in (name for name in SITES if name not in self.paused):
                for party in PARTIES:
                    self._exchange(site, "reader", party)
                    self._vote(site, party)
                self._promote(site)
                if self.acts("a") and self.acts("b"):
                    raise BothBacked(f"at {self.now}")

    def _wanted(self, site, party):
        sights = self.sights[site, "voter"]
        epoch, active, is_handed_over = self.epochs[site]
        if active == site:
            me = Applicant(site, epoch, "r1", 1, is_handed_over)
            return backing.renewal(sights[party], sights.values(), me, Position(self.now), next(TOKENS))
        free = backing.claimable(sights.values(), site)
        if len(free) >= 2 and backing.last_position(free, epoch) is not None:
            return backing.claim(sights[party], site, next(TOKENS))
        return None

    def _vote(self, site, party):
        if self._exchange(site, "voter", party) and (wanted := self._wanted(site, party)) is not None:
            self._exchange(site, "voter", party, wanted)

    def _promote(self, site):
        epoch, active, _ = self.epochs[site]
        if active != site and sum(backing.is_claimed_by(row, site) for row in self.sights[site, "voter"].values()) >= 2:
            self.epochs[site] = (epoch + 1, site, False)

    def _hold_or_land_writes(self, site):
        for party in PARTIES:
            if site in self.paused:
                self.in_flight[site, party] = self._wanted(site, party)
            elif (wanted := self.in_flight.pop((site, party))) is not None:
                self._exchange(site, "voter", party, wanted)

    def _exchange(self, site, role, party, wanted=None):
        sights = self.sights[site, role]
        if (site, role, party) in self.broken or any(LINKS[name] == {site, party} for name in self.cut):
            self.broken -= {(site, role, party)}
            sights[party] = sights[party].failed()
            return False
        if role == "voter" and party in self.unchecked:
            self.unchecked -= {party}
            self.grants[party] = Grant(next(TOKENS))
        elif wanted is not None and self.grants[party] == sights[party].grant:
            self.grants[party] = wanted
        sights[party] = sights[party].answered(self.grants[party], self.clock(site), self.clock(site))
        return True


def explore(world, depth, gaps_s, history=()):
    """Try every fault after every gap, and return the number of histories and the epochs that they reached."""
    histories = 0
    epochs = set()
    for fault in FAULTS:
        branch = world.fork()
        branch.inject(*fault)
        for gap_s in gaps_s if depth > 1 else (30,):
            try:
                branch.run(gap_s - (branch.now - world.now))
            except BothBacked as error:
                raise BothBacked(f"{error}, after {(*history, fault)}") from None
            found = explore(branch, depth - 1, gaps_s, (*history, fault, gap_s)) if depth > 1 else (1, set())
            histories += found[0]
            epochs |= found[1] | {max(branch.epochs.values())[0]}
    return histories, epochs


@pytest.mark.slow
@pytest.mark.parametrize(
    ("depth", "gaps_s", "rates"),
    [
        (3, (0, 15), (0.9, 1.1)),
        pytest.param(3, (0, 2, 9, 12, 15, 29), (1.1, 0.9), marks=pytest.mark.release),
        pytest.param(4, (0, 6, 15), (0.9, 1.1), marks=pytest.mark.release),
    ],
)
def test_no_order_of_faults_backs_both_sites(depth, gaps_s, rates):
    histories, epochs = explore(World(rates), depth, gaps_s)
    assert histories == len(FAULTS) ** depth * len(gaps_s) ** (depth - 1)
    assert {1, 2, 3} <= epochs


def takes_empty_parties_at_once(sight):
    return sight.asked_s is not None and (not sight.grant.holder or sight.unchanged_s >= 13)


@pytest.mark.parametrize(
    ("target", "name", "value", "faults"),
    [
        (backing, "MARGIN_S", -3.0, [("cut", "link"), ("cut", "a-witness")]),
        (
            Sight,
            "is_free",
            property(takes_empty_parties_at_once),
            [
                ("cut", "link"),
                ("cut", "a-witness"),
                20,
                ("restart", WITNESS),
                ("cut", "b-witness"),
                ("cut", "a-witness"),
            ],
        ),
    ],
)
def test_the_model_notices_a_wrong_rule(monkeypatch, target, name, value, faults):
    def play():
        world = World()
        for fault in (*faults, 30):
            world.run(fault) if isinstance(fault, int) else world.inject(*fault)

    play()
    monkeypatch.setattr(target, name, value)
    with pytest.raises(BothBacked):
        play()


@pytest.mark.parametrize(
    "faults",
    [
        [("cut", "link")],
        [("cut", "a-witness")],
        [("cut", "b-witness")],
        [("cut", "a-witness"), ("cut", "b-witness")],  # The witness is lost.
        [("pause", "b"), ("cut", "link"), ("cut", "b-witness")],  # The standby is lost.
        *([("restart", party)] for party in PARTIES),
        [("restore", WITNESS)],
        [("reboot", "b")],
    ],
)
def test_a_single_fault_outside_the_active_site_stops_nothing(faults):
    world = World()
    for fault in faults:
        world.inject(*fault)
    for _ in range(60):
        world.run(1)
        assert world.acts("a", ["voter"])
        assert world.acts("a", ["reader"])
    assert max(world.epochs.values())[0] == 1


@pytest.mark.parametrize("faults", [[("pause", "a")], [("cut", "link"), ("cut", "a-witness")]])
def test_the_standby_replaces_a_lost_site_only_after_that_has_stopped(faults):
    world = World()
    for fault in faults:
        world.inject(*fault)
    world.run(10)
    assert not world.acts("a")
    world.run(2)
    assert not world.acts("b")
    world.run(4)
    assert world.acts("b", ["reader"])


def test_a_replaced_site_stays_down_although_its_successor_is_lost():
    world = World()
    for fault in (("cut", "link"), ("cut", "a-witness")):
        world.inject(*fault)
    world.run(20)
    for fault in (("pause", "b"), ("cut", "a-witness")):
        world.inject(*fault)
    world.run(60)
    assert not world.acts("a")


def test_a_switchover_moves_the_lease_without_a_wait():
    world = World()
    world.inject("switch", "")
    world.run(1)
    assert world.acts("b", ["voter"])
