"""When a fleet grows, shrinks, and keeps its size."""

from __future__ import annotations

import random
from itertools import pairwise

from finality.core.results.success_rate import Achieved
from finality.features.scaling.decide_fleet_size import Governor, Limits, Seen
from finality.features.scaling.decisions import Decision
from finality.features.scaling.modes import Mode

GOOD = Achieved(10_000, 0)
BAD = Achieved(900, 100)
FEW = Achieved(3, 0)


class Fleet:
    """A governor, and a clock that moves a tenth of a second at each look."""

    def __init__(self, size: int = 10, **limits: float) -> None:
        self.governor = Governor(Limits(**{"max_workers": 100, "startup_time_s": 1.0, **limits}), size)  # type: ignore[arg-type]
        self.now = 0.0
        self.decisions: list[Decision] = []

    def sees(self, seconds: float, busy: int, waiting: int = 0, achieved: Achieved = GOOD) -> int:
        """For so long; the size at the end."""
        return self._look(seconds, Seen(busy, waiting, achieved))

    def is_blind(self, seconds: float) -> int:
        return self._look(seconds, None)

    def _look(self, seconds: float, seen: Seen | None) -> int:
        until = self.now + seconds
        while self.now < until:
            self.now += 0.1
            decision = self.governor.step(self.now, seen)
            self.decisions += [decision] if decision is not None else []
        return self.governor.size


def test_a_load_spike_scales_the_fleet_up_within_100_ms() -> None:
    fleet = Fleet()
    fleet.sees(20, busy=5)
    assert fleet.sees(0.1, busy=10, waiting=20) > 20
    decision = fleet.decisions[-1]
    assert decision.mode == "DISTURB_DETECTED"
    assert decision.before == 10
    assert decision.busy == 10
    assert decision.waiting == 20
    assert [rule.name for rule in decision.rules if rule.says == "yes"] == ["load"]


def test_a_fleet_shrinks_only_after_a_healthy_period() -> None:
    fleet = Fleet()
    assert fleet.sees(280, busy=2) == 10
    assert fleet.sees(300, busy=2) < 6


def test_too_few_outcomes_do_not_allow_a_scale_down() -> None:
    assert Fleet().sees(3_600, busy=2, achieved=FEW) == 10
    assert Fleet().sees(3_600, busy=2, achieved=Achieved()) == 10


def test_an_idle_fleet_shrinks_to_its_minimum() -> None:
    fleet = Fleet(min_workers=0)
    assert fleet.sees(280, busy=0, achieved=Achieved()) == 10
    assert fleet.sees(600, busy=0, achieved=Achieved()) == 0
    assert fleet.sees(0.2, busy=0, waiting=1) > 0


def test_missed_contracts_increase_headroom() -> None:
    fleet = Fleet()
    fleet.sees(120, busy=6)
    fleet.sees(60, busy=6, achieved=BAD)
    assert fleet.governor.room > 1
    assert fleet.sees(30, busy=6, achieved=BAD) > 10
    grown = [decision for decision in fleet.decisions if decision.after > 10]
    assert [rule.name for rule in grown[0].rules if rule.says == "yes"] == ["contracts"]


def test_a_steady_miss_rate_does_not_grow_the_fleet() -> None:
    """More workers would not have helped."""
    assert Fleet().sees(3_600, busy=6, achieved=BAD) == 10


def test_a_fleet_keeps_its_size_while_its_load_is_unknown() -> None:
    fleet = Fleet()
    fleet.sees(20, busy=9)
    size = fleet.sees(1, busy=9)
    assert fleet.is_blind(3_600) == size
    assert fleet.governor.is_blind
    assert fleet.decisions[-1].mode == "SAFETY_LOCK"
    assert fleet.decisions[-1].busy is None
    fleet.sees(0.1, busy=2)
    assert fleet.governor.mode is Mode.RECOVERING


def test_a_load_that_flaps_does_not_flap_the_fleet() -> None:
    chance = random.Random(7)
    fleet = Fleet()
    for _ in range(720):  # an hour
        fleet.sees(5, busy=chance.choice((1, 60)))
    ways = [decision.after > decision.before for decision in fleet.decisions if decision.after != decision.before]
    turns = sum(one != other for one, other in pairwise(ways))
    assert turns <= 6


def test_the_size_stays_within_bounds_and_changes_match_the_rule_verdicts() -> None:
    chance = random.Random(3)
    fleet = Fleet(min_workers=2, max_workers=20, jobs_per_worker=3)
    for _ in range(300):
        fleet.sees(
            chance.choice((0.1, 5, 60)), chance.randrange(100), chance.randrange(50), chance.choice((GOOD, BAD, FEW))
        )
        assert 2 <= fleet.governor.size <= 20
    for decision in fleet.decisions:
        says = {rule.says for rule in decision.rules}
        assert (decision.after != decision.before) == ("yes" in says and "no" not in says)
