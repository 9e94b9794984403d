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
    sites=dict.fromkeys(("primary", "dr")),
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
    polled = ports._replace.call_args.kwargs["polled"]
    assert behind() == [SCOPE]
    assert polled(1) == {"acme/slurm": 0}
    reloaded = {"collectors": {}, "kubernetes": KubernetesOptions(enabled=True)}
    launch.shared.context = SimpleNamespace(**vars(CONTEXT) | reloaded)
    assert behind() == ["collector:*/kubernetes"]
    assert polled(1) == {}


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


def polled_at(monkeypatch, leader, context=CONTEXT):
    """Return a function that gives the second up to which the source counts as polled, or what else the watch says."""
    monkeypatch.setattr(collector_lag, "NotesTail", Mock(return_value=Mock(notes=leader.notes)))
    clock = Mock(monotonic_ns=lambda: 0)
    watch = CollectorWatch(Mock(), lambda: context, clock, is_inline=True)

    def polled(at, epoch=0):
        clock.wall_ns = lambda: ms(at) * 10**6
        watch.behind()
        until_ns = watch.polled(epoch).get("acme/slurm")
        return "not polled" if until_ns is None else until_ns // 10**9 - BEGIN if until_ns else "unknown"

    return polled


def test_a_poll_counts_without_its_overlap_once_it_is_ingested(monkeypatch):
    leader = Leader()
    polled = polled_at(monkeypatch, leader)
    assert polled(0) == "not polled"
    leader.save(1_005, until=1_000)
    assert polled(1_006) == "unknown"
    leader.save(1_035, until=1_030)
    assert [polled(at) for at in (1_064, 1_065, 1_094, 1_095, 9_000)] == ["unknown", 880, 880, 910, 910]


@pytest.mark.parametrize(("sites", "until"), [(("primary", "dr"), "unknown"), (("primary",), 880)])
def test_a_poll_of_an_earlier_epoch_counts_only_at_a_single_site(monkeypatch, sites, until):
    leader = Leader()
    polled = polled_at(monkeypatch, leader, SimpleNamespace(**vars(CONTEXT) | {"sites": dict.fromkeys(sites)}))
    leader.save(1_000, epoch=1)
    assert polled(1_060, epoch=1) == 880
    assert polled(1_060, epoch=2) == until


def test_a_source_is_polled_as_far_as_its_slowest_collector(monkeypatch):
    leader = Leader()
    collectors = dict.fromkeys(("hpc", "lab"), CONTEXT.collectors["hpc"])
    polled = polled_at(monkeypatch, leader, SimpleNamespace(**vars(CONTEXT) | {"collectors": collectors}))
    leader.save(1_000)
    save_position(leader.notes, "lab", Position(ms(500), ms(1_030)), ms(1_030) * 10**6)
    assert [polled(at) for at in (1_060, 1_090)] == ["unknown", 380]


def test_time_limits_wait_six_hours_for_the_poll_of_a_failing_item(monkeypatch):
    leader = Leader()
    polled = polled_at(monkeypatch, leader)
    for at, until in ((21_000, -120), (22_000, 21_880)):
        leader.save(at, 0, 0, ahead={"b": ms(at)}, ahead_saved=ms(at), failing={"a": ms(50)})
        assert polled(at + 60) == until
