"""Each alert rule fires in a real Prometheus while its fault lasts, and is over after it."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from finality.lab.stack import Stack
from finality.lab.stack.tcp_ports import choose_ports
from support.cases.case_fixtures import case_factory, case_factory_on
from support.cases.fault_case import Case
from support.cases.site_case import SiteCase
from support.cases.voters import Voters
from support.cases.workload import Workload, borg_rows
from support.servers.prometheus import Prometheus
from support.waiting import until

pytestmark = pytest.mark.release
NAMES = ("r1", "r2", "r3", "r4", "r5")
TIMEOUT_S = 180


@pytest.fixture
def case(stack1: Stack, tmp_path: Path) -> Iterator[Callable[..., Case]]:
    """Makes cases on one site."""
    yield from case_factory_on(stack1, tmp_path)


@pytest.fixture
def sites(stack1: Stack, tmp_path: Path) -> Iterator[Callable[..., SiteCase]]:
    """Makes cases on two."""
    yield from case_factory(tmp_path, lambda own, **options: SiteCase(own, stack1, **options))


@pytest.fixture
def prometheus(tmp_path: Path) -> Iterator[Prometheus]:
    """With the project's rules."""
    folder = tmp_path / "prometheus"
    folder.mkdir()
    with Prometheus(folder) as server:
        yield server


def fires(prometheus: Prometheus, *wanted: tuple[str, str]) -> None:
    """Wait until all of these fire."""
    until(lambda: set(wanted) <= prometheus.firing(), lambda: f"{wanted}; {prometheus.firing()}", timeout_s=TIMEOUT_S)


def passes(prometheus: Prometheus, *over: str) -> None:
    """Wait until none of these fires."""
    until(
        lambda: not {name for name, _ in prometheus.firing()} & set(over),
        lambda: f"the end of {over}; {prometheus.firing()}",
        timeout_s=TIMEOUT_S,
    )


def test_voter_ingest_and_learner_alerts_fire_and_resolve(case: Callable[..., Case], prometheus: Prometheus) -> None:
    here = case(voters=NAMES, partitions=1)
    ports = dict(zip((*NAMES, "ingest", "projector", "learner"), choose_ports(8), strict=True))
    prometheus.watch(ports)
    load = here.feed_load(Workload(borg_rows(2_000)), each=2)

    def start(*names: str, plants: dict[str, str] | None = None) -> None:
        for name in names:
            plant = ("--plant", plants[name]) if plants else ()
            voters.start(name, "--http", str(ports[name]), *plant)

    with Voters(here, NAMES) as voters:
        start("r1", "r2", "r4")
        start("r3", "r5", plants={"r3": "clock:3600", "r5": "input:20"})
        here.launch("ingest", "--http", str(ports["ingest"]))
        here.launch("projector", "--http", str(ports["projector"]))
        learner = here.launch("learner", "--replica", "wrong", "--plant", "fold:30", "--http", str(ports["learner"]))
        until(lambda: here.watch.read() or here.watch.blocks > 3, "blocks", voters.throttled_step(load))
        until(
            lambda: load.sent >= 100, "events beyond the positions of the planted faults", voters.throttled_step(load)
        )
        fires(prometheus, ("FinalityClockWrong", "r3"), ("FinalityQuarantined", "r5"))
        fires(prometheus, ("FinalityLearnerDiffers", ""))
        here.raw_load(Workload(borg_rows(1)), rows=[b"neither,row,nor,document"]).finish()
        fires(prometheus, ("FinalityDeadLetters", ""))
        assert len(prometheus.query("finality_ready == 1")) >= len(NAMES)

        learner.kill()
        for name in NAMES[2:]:
            voters.running[name].kill()
        until(lambda: load.step() or prometheus.firing(), "work that waits")
        fires(prometheus, *[("FinalityServiceDown", name) for name in NAMES[2:]])
        fires(prometheus, ("FinalityVotersMissing", ""), ("FinalityStalled", ""))
        prometheus.watch({}, but=["learner"])
        start(*NAMES[2:])
        passes(prometheus, "FinalityServiceDown", "FinalityVotersMissing", "FinalityStalled")
        passes(prometheus, "FinalityClockWrong", "FinalityQuarantined", "FinalityLearnerDiffers", "FinalityDeadLetters")

        voters.redis.freeze()
        fires(prometheus, ("FinalityHindered", "redis_away"))
        voters.redis.thaw()
        passes(prometheus, "FinalityHindered")


def test_replication_lag_alert_fires_and_resolves(
    sites: Callable[..., SiteCase], stack1: Stack, prometheus: Prometheus
) -> None:
    here = sites(partitions=1)
    (port,) = choose_ports(1)
    load = here.feed_load(Workload(borg_rows(300)), each=1)
    here.launch("reconciler").wait_for_line("ready")
    here.copier("--http", str(port)).wait_for_line("ready", load.step)
    prometheus.watch({"copier": port})
    until(lambda: prometheus.query("finality_copied_records > 1"), "a copied record", load.step)
    pid = stack1.brokers("dr")[0].pid
    assert pid is not None
    os.kill(pid, signal.SIGSTOP)
    try:
        fires(prometheus, ("FinalityCopyOld", ""))
    finally:
        os.kill(pid, signal.SIGCONT)
    passes(prometheus, "FinalityCopyOld")
