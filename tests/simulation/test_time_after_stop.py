"""Deadlines after a long stop, and on a single voter with a wrong clock, with the real loops on simulated servers."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence

import msgspec
import pytest

from finality.core.alerts import Alert
from finality.core.contracts.read_yaml import load_contract
from finality.core.event import Event, encode_event
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.log.read_entries import LogView
from finality.core.quorum.replica import Replica
from finality.core.records import EVENT, GENESIS, KIND
from finality.lab.simulation.clients import open_appender, open_reader
from finality.lab.simulation.models.kafka import ModelCluster
from finality.lab.simulation.models.votes import ModelStore, ModelVoteStore
from finality.lab.simulation.operator import command
from finality.lab.simulation.scheduler import MS, SECOND, World
from finality.lab.simulation.simulated_process import WALL, Process
from finality.lab.simulation.simulated_site import VOTERS, SimulatedSite
from finality.verify.refolded_state import RefoldedState
from finality.workers.reconciler import Reconciler, ReconcilerInterfaces
from finality.workers.reconciler.leader import Identity
from support.histories.drawn import HOME
from support.histories.long_partition import DAY, HOUR, YEAR, key

CONTRACT = (
    "{apiVersion: finality.dev/v1alpha1, kind: StatefulJob, metadata: {name: c}, spec: {deadline: 20s, settle: none}}"
)


@pytest.fixture
def world() -> Iterator[World]:
    made = World("time")
    yield made
    made.close()


def apply_contract(cluster: ModelCluster) -> None:
    contract, faults = load_contract(CONTRACT, "test")
    assert contract is not None, faults
    command(cluster, op="contract", document=msgspec.Raw(contract.document))


def outcomes(site: SimulatedSite | SingleVoter) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for partition, log in enumerate(site.cluster.topics["log"]):
        view = LogView(site.genesis, partition, site.home)
        for record in log.records:
            for entry in [json.loads(row.entry) for row in view.read(record)]:
                if "outcome" in entry:
                    found.setdefault(entry["job"].rpartition("/")[2], []).append(entry["outcome"])
    return found


@pytest.mark.parametrize(("days", "fold"), [(1, 2), (8, 3), (1, 4), (8, 5), (8, FOLD_VERSION)])
def test_after_a_stop_new_jobs_get_their_deadline_and_waiting_endings_count(world: World, days: int, fold: int) -> None:
    site = SimulatedSite(world, fold=fold)

    def send(name: str, phase: str) -> None:
        event = Event(job=key(name), phase=phase, at=str(WALL + world.now))
        site.cluster.append("raw.b", 0, None, encode_event(event), ())

    apply_contract(site.cluster)
    if fold < 4:  # Ingest waits until such a site has switched.
        command(site.cluster, op="fold", fold=FOLD_VERSION)
    for name in (*VOTERS, "i1"):
        site.start(name)
    world.sleep(5 * SECOND)
    send("ended", "RUNNING")
    send("overdue", "RUNNING")
    world.sleep(3 * SECOND)
    for name in (*VOTERS, "i1"):
        site.kill(name)
    send("ended", "SUCCEEDED")
    world.sleep(days * DAY)
    for name in VOTERS:
        site.start(name)
    world.sleep(8 * SECOND)
    assert outcomes(site) == {}, "log time is held until ingest has read the source"
    send("new", "RUNNING")
    site.start("i1")
    world.sleep(19 * SECOND)
    assert outcomes(site) == {"ended": ["SATISFIED"], "overdue": ["EXPIRED"]}
    world.sleep(10 * SECOND)
    assert outcomes(site)["new"] == ["EXPIRED"]


class SingleVoter:
    """A site with one voter. shared: Redis runs on the voter's machine and has its clock."""

    def __init__(self, world: World, fold: int, shared: bool) -> None:
        self.world = world
        self.cluster = cluster = ModelCluster(world, {"input": 1, "log": 1, "control": 1})
        self.process = process = Process(world, "r1")
        self.alerts: set[tuple[str, str]] = set()
        self.home = HOME
        self.genesis = genesis = encode_genesis(
            Genesis(1, str(WALL), "n", Parameters(), 1, "primary", (Voters(1, "primary", ("r1",)),), fold)
        )
        for topic in ("input", "control"):
            cluster.append(topic, 0, None, genesis, ((KIND, GENESIS),))
        apply_contract(cluster)
        ports = ReconcilerInterfaces(
            *[open_reader(process, cluster, topic) for topic in ("input", "log", "control")],
            *[open_appender(process, cluster, topic) for topic in ("input", "log")],
            ledger=ModelVoteStore(ModelStore(world), process.redis, "r1", "boot"),
            clock=process,
            probe=process,
            alerts=self,
            reference_clock=process.wall_ns if shared else lambda: WALL + world.now,
        )
        replica = Replica(genesis, 0, HOME, earlier=RefoldedState)
        self.state = replica.fold.state
        self.loop = Reconciler({0: replica}, Identity("r1", "boot", "test", ""), ports)

    def show(self, opened: Sequence[Alert], sure: Collection[int]) -> None:
        self.alerts = {(alert.name, alert.cause) for alert in opened}

    def run(self, seconds: int) -> None:
        end = self.world.now + seconds * SECOND
        while self.world.now < end:
            self.loop.step()
            self.world.sleep(20 * MS)
            assert self.state.log_time <= WALL + self.world.now, "log time is ahead, so future slots would be missed"

    def begin(self) -> None:
        self.cluster.append("input", 0, None, encode_event(Event(job=key(1), phase="RUNNING")), ((KIND, EVENT),))


@pytest.mark.parametrize("fold", [2, FOLD_VERSION])
@pytest.mark.parametrize(
    ("skew", "at_start", "shared"),
    [
        (YEAR, False, False),
        (YEAR, True, False),
        (HOUR, True, False),
        (-HOUR, False, False),
        (-HOUR, True, False),
        (YEAR, False, True),
        (YEAR, True, True),
        (HOUR, False, True),
    ],
)
def test_a_wrong_clock_on_a_single_voter_raises_an_alert_and_shortens_no_deadline(
    world: World, fold: int, skew: int, at_start: bool, shared: bool
) -> None:
    site = SingleVoter(world, fold, shared)
    world.sleep(DAY)
    site.run(0 if at_start else 5)
    site.process.skew = skew
    site.run(4)
    site.begin()
    site.run(6)
    assert site.alerts == {("CLOCK", "FAST" if skew > 0 else "SLOW")}
    site.process.skew = 0
    site.run(12)
    assert (site.alerts, site.state.count_open_jobs(), outcomes(site)) == (set(), 1, {})
    site.run(12)
    assert outcomes(site) == {"1": ["EXPIRED"]}


@pytest.mark.parametrize("fold", [2, FOLD_VERSION])
def test_deadlines_still_pass_while_a_single_voter_stays_a_year_ahead(world: World, fold: int) -> None:
    site = SingleVoter(world, fold, shared=False)
    site.process.skew = YEAR
    site.run(4)
    site.begin()
    site.run(24)
    assert (site.alerts, outcomes(site)) == ({("CLOCK", "FAST")}, {"1": ["EXPIRED"]})
