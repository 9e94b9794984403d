"""The services of one site. The API, ingest, the validator and the executor come from the product's own factories."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace

from finality.clock import SystemClock
from finality.components.launch import Launch
from finality.components.table import COMPONENTS
from finality.core.errors import DependencyError, Disposition, Fenced
from finality.core.interfaces import NoStepHook
from finality.core.log.genesis import FOLD_VERSION
from finality.core.log.read_entries import LogView
from finality.core.results.output_record import index_of
from finality.features.topics.catalog_follower import FollowedCatalog
from finality.features.topics.lag import scopes_of
from finality.features.topics.service import _Cluster as ExistingTopics
from finality.host.shared_resources import Shared
from finality.kafka.intake_heartbeat import EVIDENCE_BEAT, BeatReader, IntakeWatch
from finality.lab.simulation.models.consumer_group import ModelLag
from finality.lab.simulation.models.network import NetworkLink
from finality.lab.simulation.models.transactions import ModelSink
from finality.lab.simulation.models.votes import ModelStore, ModelVoteStore
from finality.lab.simulation.recover_replica import begin, open_state
from finality.runtime.build_ingest import ingest_of
from finality.runtime.collector_lag import CollectorWatch
from finality.runtime.other_sites import others_of
from finality.runtime.run_loop import Stop
from finality.site.open_site import open_site
from finality.state_files.state_file import StateFile
from finality.workers.copier import Copier, CopierInterfaces, CopierOptions, Tails
from finality.workers.projector import Projector
from finality.workers.reconciler import Reconciler, ReconcilerInterfaces, ReconcilerOptions
from finality.workers.reconciler.leader import Identity
from promises.reporters import TOPIC
from promises.virtual.kafka import PARTITIONS, Appender, Reader, VirtualCluster

_START = dict.fromkeys(range(PARTITIONS), 0)
_OPTIONS = ReconcilerOptions(lease_ms=12_000, flush_ms=60_000)  # The lease must outlast the idle time that is skipped.


class Service:
    """A component that is rebuilt after a stop. `periodic_tasks` replace its threads, and `app` is its ASGI app."""

    def __init__(self, name, build):
        self.name = name
        self._build = build
        self.loop = None
        self.periodic_tasks = []
        self.app = None
        self.is_held = False

    def step(self):
        try:
            self.loop = self.loop or self._build()
            for task in self.periodic_tasks:
                task()
            self.loop.step()
        except DependencyError as error:
            if error.disposition is not Disposition.RETRY:
                self.stop()
        except Fenced:
            self.stop()
            self._build = lambda: SimpleNamespace(step=int, close=int)

    def stop(self):
        if self.loop is not None:
            self.loop.close()
        self.loop = None
        self.periodic_tasks = []
        self.app = None


class VirtualSite:
    """One site's services. `is_quiet` is set while the site only follows the active one."""

    def __init__(self, installation, name):
        world = installation.world
        self.name = name
        self._installation = installation
        self._context = installation.context
        self.kafka = VirtualCluster(world, name, installation.wait, installation.setup.skips_idle_time)
        self.redis = ModelStore(world)
        self.redis_link = NetworkLink(world, f"{name}/redis", 100)
        self._shared = self._process(name)
        self.is_quiet = True
        self._rounds = 0
        self._state_files = []
        self.services = [Service("reconciler", self._reconciler), Service("projector", self._projector)]
        components = ("indexer",) if installation.setup.index_url else ()
        self.services += [self._component(name, self._shared) for name in (*components, "validator", "executor", "api")]

    @property
    def has_open_index(self):
        return self._shared.has_index

    def named(self, name):
        return [service for service in self.services if name in (service.name, "serve")]

    def running(self):
        """Return the services to step in this round.

        At a quiet site, only the copier and the API run in every round.
        """
        self._rounds += 1
        is_skipped_round = self.is_quiet and self._rounds % 8
        return [
            one for one in self.services if not one.is_held and (one.name in ("copier", "api") or not is_skipped_round)
        ]

    def ingest_from(self, origin):
        self.services[:0] = [Service("ingest", partial(build, origin)) for build in (self._ingest, self._topics)]

    def copy_from(self, source):
        """Add the copier. It keeps its position in memory, so it can be paused but not stopped."""
        self.services.insert(0, Service("copier", partial(self._copier, source)))

    def adopt(self, context, receivers):
        self._context = context
        self._shared.adopt(context, self._shared.kept, receivers, reconnects=False)

    def add_validator(self):
        self.services.append(self._component("validator", self._process("second")))

    def _process(self, name):
        return Shared(self._context, self.name, self._installation.folder / f"{name}.sqlite")

    def _component(self, name, shared):
        return Service(name, partial(COMPONENTS[name].build, Launch(shared, listen="127.0.0.1:8080" * (name == "api"))))

    def _opened(self):
        return open_site(self._context, self.name)

    def _ingest(self, origin):
        return ingest_of(self._opened(), origin=None if origin is self else origin._opened())

    def _topics(self, origin):
        followed = FollowedCatalog(self._context, [self.name, origin.name])
        return ExistingTopics(self._opened(), origin.name, Stop())._ingest_of(followed, ExitStack())

    def _reopen_state_files(self):
        for file in self._state_files:
            file.close()
        folder = self._installation.folder / "state" / self.name
        self._state_files = [StateFile(folder / f"{number}.sqlite") for number in _START]
        return self._state_files

    def _reconciler(self):
        site = self._opened()
        kafka = self.kafka
        clock = SystemClock()
        boot = f"{kafka.world.now}.f{FOLD_VERSION}"
        files = self._reopen_state_files()
        begun = {number: begin(kafka, site.genesis_value, site.home, number, files[number]) for number in _START}
        replicas = {number: row.replica for number, row in begun.items()}
        sites = self._installation.sites.values()
        followed = FollowedCatalog(self._context, [self.name])
        lags, existing = (
            [ModelLag(other.kafka.groups[group], other.kafka.link, other is self) for other in sites]
            for group in ("raw", "existing")
        )

        def behind():
            is_late = any(lag.held() for lag in existing) and not kafka.link.is_cut
            return scopes_of(followed.refresh(), self.name, {TOPIC: "unread"}) if is_late else ()

        collectors = CollectorWatch(site, lambda: self._context, clock, is_inline=True)
        ports = ReconcilerInterfaces(
            input=Reader(kafka, "input", {number: row.input for number, row in begun.items()}),
            log=Reader(kafka, "log", {number: row.log for number, row in begun.items()}),
            control=Reader(kafka, "control", {0: 0}),
            input_appender=Appender(kafka, "input"),
            log_appender=Appender(kafka, "log"),
            ledger=ModelVoteStore(self.redis, self.redis_link, "r1", boot),
            clock=clock,
            probe=NoStepHook(),
            lag=SimpleNamespace(held=lambda: "".join(lag.held() for lag in lags)),
            tenant_lag=SimpleNamespace(behind=behind),
            intake=IntakeWatch(BeatReader(site.kafka, site.names.processes).read, clock, is_inline=True).gaps,
            validator=IntakeWatch(BeatReader(site.kafka, site.names.processes, EVIDENCE_BEAT).read, clock, True).gaps,
            collectors=collectors.behind,
            polled=collectors.polled,
            open_state=open_state(SimpleNamespace(kafka=kafka.link, free=[]), kafka.coordinator, replicas),
            others=others_of(site, clock),
        )
        return Reconciler(replicas, Identity("r1", boot, "simulated", "", None), ports, _OPTIONS)

    def _projector(self):
        site = self._opened()
        kafka = self.kafka

        def tail(records):
            return (index_of(records[-1].headers) or 0) if records else 0

        def rejected(partition, position, digest):
            record = kafka.records("input", partition)[position - 1]
            assert self._installation.setup.accepts_bad_records, f"A valid report was rejected: {record}"
            return record

        views = {number: LogView(site.genesis_value, number, site.home) for number in _START}
        sink = partial(ModelSink, kafka.coordinator, kafka.link, tail_of=tail)
        return Projector(views, Reader(kafka, "log", _START), sink, rejected, SystemClock(), NoStepHook())

    def _copier(self, source):
        site = self._opened()
        tails = {number: Tails(site.tail("input", number), site.tail("log", number)) for number in _START}
        ports = CopierInterfaces(
            source_input=Reader(source.kafka, "input", _START),
            source_log=Reader(source.kafka, "log", _START),
            target_input=Reader(self.kafka, "input", _START),
            target_log=Reader(self.kafka, "log", _START),
            input_appender=Appender(self.kafka, "input"),
            log_appender=Appender(self.kafka, "log"),
            inspect=lambda: None,
            clock=SystemClock(),
            probe=NoStepHook(),
        )
        return Copier(source._opened().home, tails, ports, CopierOptions())
