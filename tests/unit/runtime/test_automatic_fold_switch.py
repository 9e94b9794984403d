"""When the voters switch the fold version by themselves, and when they raise an alert instead."""

from types import SimpleNamespace

import pytest

from finality.core.errors import AccessDenied, DependencyError
from finality.core.log.accept_input import Home
from finality.core.log.genesis import FOLD_VERSION, Voters
from finality.runtime import automatic_fold_switch
from finality.runtime.failure_alerts import Failures
from finality.site.changes import fold_readiness
from finality.site.changes.process_reports import ProcessReport

TWO_SITES = (Voters(1, "dr", ("r1",)), Voters(2, "primary", ("r1", "r2", "r3")))


class Installation:
    """Sites with two partitions, whose voters are running and upgraded. It is also the clock."""

    def __init__(self, monkeypatch, rules=TWO_SITES, fold=6):
        self.now_s = 0
        self.sent = []
        self.unreachable = set()
        self.may_write = True
        self.reports = {}
        self.watches = []
        self.failures = Failures(lambda: self.now_s)
        self._fold = fold
        for rule in rules:
            for voter in rule.voters:
                self.start(rule.site, f"reconciler/{voter}")
        voters_of = {rule.site: rule for rule in rules}.get
        tip = SimpleNamespace(fold=fold, sites=rules, active=Home("primary", 1), voters_of=voters_of)
        monkeypatch.setattr(fold_readiness, "open_site", lambda _, name: self._open(name))
        monkeypatch.setattr(fold_readiness, "processes_of", self._processes)
        monkeypatch.setattr(automatic_fold_switch, "tips_of", lambda _: {0: tip})
        monkeypatch.setattr(automatic_fold_switch, "read_control", self._control)
        monkeypatch.setattr(automatic_fold_switch, "give_command", self._give)
        monkeypatch.setattr(automatic_fold_switch, "FAILURES", self.failures)

    def start(self, site, role, pid=1, fold=FOLD_VERSION, **fields):
        self.reports[site, role] = ProcessReport(f"{role}@host:{pid}", site, 0, 0, "", fold=fold, **fields)

    def watch(self, voter="r1", site="primary", is_whole_site=False):
        switch = automatic_fold_switch.AutomaticFoldSwitch(lambda: self._open(site), voter, is_whole_site, self)
        self.watches.append(switch)
        return self

    def run(self, seconds):
        for _ in range(seconds):
            self.now_s += 1
            for watch in self.watches:
                watch.step()

    def alerts(self):
        return {row.subject: row.text for row in self.failures.current()}

    def monotonic_ns(self):
        return self.now_s * 10**9

    wall_ns = monotonic_ns

    def _open(self, name):
        if name in self.unreachable:
            raise DependencyError("Kafka is unreachable")
        genesis = SimpleNamespace(fold_version=self._fold, partitions=2)
        return SimpleNamespace(name=name, home=Home(name, 1), genesis=genesis, context=None, kafka=None, names=None)

    def _processes(self, site, now_ms):
        return [row for row in self.reports.values() if row.site == site.name]

    def _control(self, kafka, names):
        return SimpleNamespace(fold=FOLD_VERSION if self.sent else self._fold)

    def _give(self, site, build):
        if not self.may_write:
            raise AccessDenied("no permission")
        self.sent.append((site.name, build(1, 1).fold))


def test_the_active_site_switches_once_after_ten_minutes(monkeypatch):
    sites = Installation(monkeypatch).watch(site="dr").watch("r2").watch("r1")
    sites.run(599)
    assert sites.sent == []
    sites.run(4_000)
    assert sites.sent == [("primary", FOLD_VERSION)]
    assert sites.alerts() == {}


OBSTACLES = {
    "old voter": (lambda sites: sites.start("primary", "reconciler/r3", fold=0), "primary/r3", "r3@host:1"),
    "old standby": (lambda sites: sites.start("dr", "reconciler/r1", fold=0), "dr/r1", "older release"),
    "old service": (lambda sites: sites.start("primary", "ingest", fold=0), "primary/ingest", "ingest@host:1"),
    "stopped voter": (lambda sites: sites.reports.pop(("primary", "reconciler/r2")), "primary/r2", "not running"),
    "half a voter": (lambda sites: sites.start("dr", "reconciler/r1", slot="0/2"), "dr/r1", "every partition"),
    "unreachable site": (lambda sites: sites.unreachable.add("dr"), "dr/voters", "Kafka is unreachable"),
}


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_an_obstacle_restarts_the_wait_and_is_named_after_an_hour(monkeypatch, obstacle):
    cause, subject, words = OBSTACLES[obstacle]
    sites = Installation(monkeypatch).watch()
    healthy = dict(sites.reports)
    sites.run(500)
    cause(sites)
    sites.run(3_590)
    assert sites.alerts() == {}
    sites.run(30)
    assert list(sites.alerts()) == [subject]
    assert words in sites.alerts()[subject]
    sites.reports = healthy
    sites.unreachable.clear()
    sites.run(590)
    assert sites.alerts() == {}
    assert sites.sent == []
    sites.run(30)
    assert sites.sent


def test_an_outage_of_the_own_kafka_restarts_the_wait(monkeypatch):
    sites = Installation(monkeypatch).watch()
    sites.run(500)
    sites.unreachable.add("primary")
    sites.run(200)
    sites.unreachable.clear()
    sites.run(590)
    assert sites.sent == []


def test_the_next_voter_names_a_first_one_that_keeps_restarting_with_an_old_release(monkeypatch):
    sites = Installation(monkeypatch).watch("r2")
    for pid in range(7):
        sites.start("primary", "reconciler/r1", pid, fold=0)
        sites.run(550)
    assert list(sites.alerts()) == ["primary/r1"]


@pytest.mark.parametrize(("fold", "is_switched"), [(3, True), (4, False), (6, False)])
def test_any_process_postpones_the_switch_from_version_4_on(monkeypatch, fold, is_switched):
    sites = Installation(monkeypatch, fold=fold).watch()
    sites.start("dr", "copier", postpones_fold_switch=True)
    sites.run(700)
    assert bool(sites.sent) == is_switched


def test_a_postponed_switch_raises_no_alert(monkeypatch):
    sites = Installation(monkeypatch).watch()
    sites.start("primary", "reconciler/r1", postpones_fold_switch=True)
    sites.start("primary", "ingest", fold=0)
    sites.run(4_000)
    assert sites.alerts() == {}


@pytest.mark.parametrize(
    ("is_whole_site", "other", "is_switched"), [(True, "", True), (False, "", False), (True, "collector", False)]
)
def test_only_a_site_in_one_process_switches_at_its_start(monkeypatch, is_whole_site, other, is_switched):
    sites = Installation(monkeypatch, (Voters(1, "primary", ("r1",)),)).watch(is_whole_site=is_whole_site)
    if other:
        sites.start("primary", other)
    sites.run(1)
    assert bool(sites.sent) == is_switched


def test_a_missing_permission_raises_an_alert_until_it_is_granted(monkeypatch):
    sites = Installation(monkeypatch).watch()
    sites.may_write = False
    sites.run(620)
    assert "setup apply --acls" in sites.alerts()["control topic"]
    sites.may_write = True
    sites.run(20)
    assert sites.sent
    assert sites.alerts() == {}
