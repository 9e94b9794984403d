"""A leader holds the jobs of a collector that is behind, and releases them when their reports have been ingested."""

from itertools import pairwise
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.components.engine import _with_watches
from finality.core.errors import Retry
from finality.core.notes import Notes
from finality.features.self_monitoring.monitor import check_collectors
from finality.options import CollectorOptions, KubernetesOptions
from finality.runtime import collector_lag
from finality.runtime.collector_lag import CollectorHolds, CollectorWatch, expected_collectors
from finality.site.collector_positions import Position, save_position

BEGIN = 1_800_000_000
SCOPE = "collector:acme/slurm"
CONTEXT = SimpleNamespace(
    collectors={"hpc": CollectorOptions(kind="slurm", tenant="acme", watch=("a", "b"))},
    kubernetes=KubernetesOptions(),
    max_source_lag_s=30,
    sources={},
)


def ms(second):
    return (BEGIN + second) * 1_000


class Leader:
    def __init__(self):
        self.holds = CollectorHolds()
        self.notes = Notes()

    def save(self, at, until=None, saved=None, **more):
        position = Position(ms(at if until is None else until), ms(at if saved is None else saved), **more)
        save_position(self.notes, "hpc", position, ms(at) * 10**6)

    def is_held(self, at):
        return self.holds.scopes(expected_collectors(CONTEXT), self.notes, ms(at) * 10**6) == [SCOPE]


def test_the_hold_lasts_from_a_missed_poll_until_the_backlog_is_ingested():
    leader = Leader()
    assert not leader.is_held(0)
    leader.save(0, until=-3_600)
    assert not leader.is_held(1)  # A backfill is not an outage.
    leader.save(10)
    assert [leader.is_held(at) for at in (70, 130, 131, 9_000)] == [False, False, True, True]
    for at, until in ((9_001, 3_600), (9_100, 7_200), (9_200, 9_199)):
        leader.save(at, until, gaps=((ms(0), ms(at)),))
        assert leader.is_held(at + 59)
        assert leader.is_held(at + 61) == (until < 9_000)


@pytest.mark.parametrize(("until", "at", "is_held"), [(3_600, 70, True), (9_000, 50, True), (9_000, 70, False)])
def test_a_new_leader_continues_the_hold(until, at, is_held):
    leader = Leader()
    leader.save(9_000, until, gaps=((ms(0), ms(9_000)),))
    assert leader.is_held(9_000 + at) == is_held


def test_a_slow_collector_does_not_hold_its_jobs_for_ever():
    leader = Leader()
    free = []
    for begun in range(0, 1_800, 300):
        leader.save(begun + 240, until=begun)
        free.append(sum(not leader.is_held(at) for at in range(begun + 240, begun + 540, 5)))
    assert min(map(sum, pairwise(free))) >= 10


def test_an_item_that_keeps_failing_holds_the_jobs_for_six_hours():
    leader = Leader()
    for at, is_held in ((60, False), (180, True), (21_000, True), (22_000, True), (22_070, False)):
        leader.save(at, 0, 0, ahead={"b": ms(at)}, ahead_saved=ms(at), failing={"a": ms(50)})
        assert leader.is_held(at + 1) == is_held, at


def test_a_collector_whose_process_is_down_raises_the_alert_after_max_lag():
    leader = Leader()
    leader.save(0)
    assert list(check_collectors(CONTEXT, leader.notes, ms(600))) == []
    assert [row.group for row in check_collectors(CONTEXT, leader.notes, ms(601))] == ["collector/collector:hpc"]


def test_a_voter_holds_the_configured_collectors_until_it_has_read_their_positions(monkeypatch):
    monkeypatch.setattr(collector_lag, "threading", Mock())
    site = Mock()
    launch = Mock()
    ports = Mock(on_close=())
    site.context.topics.allow = ()
    site.context.failover.is_on = False
    launch.shared.context = CONTEXT
    _with_watches(site, launch, ports)
    behind = ports._replace.call_args.kwargs["collectors"]
    assert behind() == [SCOPE]
    reloaded = {"collectors": {}, "kubernetes": KubernetesOptions(enabled=True)}
    launch.shared.context = SimpleNamespace(**vars(CONTEXT) | reloaded)
    assert behind() == ["collector:*/kubernetes"]


def test_watch_treats_collectors_as_behind_when_positions_are_stale(monkeypatch):
    leader = Leader()
    clock = Mock(wall_ns=lambda: ms(1) * 10**6, monotonic_ns=lambda: 0)
    leader.save(0)
    tail = Mock(notes=leader.notes, catch_up=Mock(side_effect=[None, Retry("no broker responds")]))
    for name, stand_in in {"threading": Mock(), "Demand": Mock(), "NotesTail": Mock(return_value=tail)}.items():
        monkeypatch.setattr(collector_lag, name, stand_in)
    watch = CollectorWatch(Mock(), lambda: CONTEXT, clock)
    watch._demand.rounds.return_value = range(2)
    watch._run()
    tail.close.assert_called_once()
    assert watch.behind() == []
    clock.monotonic_ns = lambda: 16 * 10**9
    assert watch.behind() == [SCOPE]
