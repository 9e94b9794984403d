"""The installations that run as processes on this machine, each with the faults that it offers."""

from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path
from typing import NamedTuple

from clusters.redis_groups import with_sentinel
from finality.lab.stack.tcp_ports import choose_ports
from support.command import finality
from support.servers.faulty_link import FaultKind, Link, LinkFault, linked_stack
from systems.nemesis import faults
from systems.nemesis.outside import Receivers
from systems.nemesis.services import Service
from systems.nemesis.workload import write_actions

PARTITIONS = 2
RAW = "finality.raw.canonical"
# Parts of the IDs of Finality's Kafka clients.
CLIENTS = ("outcomes.sink", "finality.ingest", "finality.questions", ".offsets", "log.reader", "input.appender", "raw.")


class Layout(NamedTuple):
    """A running installation. `command` runs a `finality` command against it, and `logs` returns its services' logs."""

    url: str
    token: str
    bootstraps: dict
    receivers: Receivers
    faults: list
    command: object
    logs: object


def _site(name, bootstrap, redis_url, voters='["r1"]'):
    kafka = f'kafka = {{"bootstrap.servers" = "{bootstrap}"}}'
    return f'[sites.{name}]\n{kafka}\nredis = {{url = "{redis_url}"}}\nvoters = {voters}\n'


class _Machine:
    """Starts the services of a layout, and stops them when `running` is closed."""

    def __init__(self, folder: Path, running: ExitStack):
        self.folder = folder
        self.running = running
        self.receivers = running.enter_context(closing(Receivers()))
        self.disk = running.enter_context(faults.small_disk(folder / "disk"))
        self.services = []
        write_actions(folder, self.receivers.url)

    def configure(self, name, *sites):
        (self.folder / f"{name}.toml").write_text("".join(sites) + self.receivers.settings)
        return self.folder / f"{name}.toml"

    def start(self, name, config, *words):
        self.services.append(self.running.enter_context(closing(Service(name, self.folder, config, *words))))
        return self.services[-1]

    def serve(self, name, config, *words):
        """Return the process, the URL of its API and its index file."""
        api, grpc = choose_ports(2)
        index = self.disk / f"{name}.sqlite"
        addresses = ("--listen", f"127.0.0.1:{api}", "--grpc-listen", f"127.0.0.1:{grpc}")
        options = (*addresses, "--index", str(index), "--partitions", str(PARTITIONS), *words)
        return self.start(name, config, "serve", *options), f"http://127.0.0.1:{api}", index

    def redis_link(self, stack):
        return self.running.enter_context(Link(stack.plan.redis.port))

    def layout(self, config, url, bootstraps, offered):
        command = partial(finality, "--config", config, folder=self.folder, fresh=True)
        return Layout(url, "", bootstraps, self.receivers, offered, command, self._logs)

    def _logs(self):
        return {row.name: row.log.read_text(errors="replace") for row in self.services}


def _faults_of_serve(serve, index, bootstrap):
    return [
        faults.freeze(serve.name, serve.name, ("site", "stopped"), serve),
        *(faults.wrong_clock(serve, offset_s) for offset_s in (3_000, -3_000, 86_400)),
        faults.full_disk(serve, index.parent),
        *(faults.damaged_index(serve, index, how) for how in ("truncated", "zeroed")),
        faults.added_partitions(bootstrap, RAW),
        faults.deleted_group(serve, bootstrap, "finality.ingest"),
    ]


@contextmanager
def one_serve(folder):
    with ExitStack() as running:
        stack, links = running.enter_context(linked_stack(folder))
        machine = _Machine(folder, running)
        redis = machine.redis_link(stack)
        bootstrap = stack.primary.advertised
        config = machine.configure("finality", _site("primary", bootstrap, f"redis://127.0.0.1:{redis.port}/0"))
        serve, url, index = machine.serve("serve", config)
        (broker,) = stack.brokers()
        offered = [
            faults.freeze("the broker", "kafka", ("kafka",), broker),
            faults.freeze("Redis", "redis", ("redis",), stack.redis),
            faults.freeze("the whole machine", faults.EVERYTHING, (), broker, stack.redis, serve),
            *faults.link_faults("kafka", links.values(), ("kafka",), tolerated_s=0.5),
            *faults.link_faults("redis", [redis], ("redis",), tolerated_s=0.3),
            *faults.client_faults("kafka", links.values(), CLIENTS),
            *_faults_of_serve(serve, index, bootstrap),
            faults.started_twice("serve", lambda: machine.serve("twin", config)[0]),
        ]
        yield machine.layout(config, url, {"primary": bootstrap}, offered)


@contextmanager
def quorum(folder):
    with ExitStack() as running:
        stack, links = running.enter_context(linked_stack(folder, brokers=3))
        nodes = dict(zip(("primary", "replica", "Sentinel"), running.enter_context(with_sentinel()), strict=True))
        machine = _Machine(folder, running)
        bootstrap = stack.primary.advertised
        redis_url = f"sentinel://{nodes['Sentinel'].place}/votes"
        config = machine.configure("finality", _site("primary", bootstrap, redis_url, '["r1", "r2", "r3"]'))
        serve, url, index = machine.serve("serve", config, "--only", "ingest,projector,api,validator,executor")
        run_voter = ("run", "reconciler", "--wait", "600", "--replica")
        voters = [machine.start(name, config, *run_voter, name) for name in ("r1", "r2", "r3")]
        brokers = stack.brokers()
        offered = [
            *(faults.freeze(broker.name, "kafka", ("kafka",), broker) for broker in brokers),
            faults.freeze("all brokers", "kafka", ("kafka",), *brokers),
            *(faults.freeze(f"Redis {name}", "redis", ("redis",), nodes[name]) for name in nodes),
            *(faults.freeze(voter.name, "voters", (), voter) for voter in voters[:2]),
            faults.freeze("two voters", "voters", ("voters",), *voters[1:]),
            faults.freeze("everything", faults.EVERYTHING, (), *brokers, *nodes.values(), *voters, serve),
            *faults.link_faults("kafka", links.values(), ("kafka",), tolerated_s=0.5),
            *faults.link_faults("kafka", [links["primary-2"]], ("kafka",), tolerated_s=0.5),
            *faults.client_faults("kafka", [links["primary-1"]], CLIENTS[:5]),
            *(faults.wrong_clock(voters[0], offset_s)._replace(part="voters") for offset_s in (3_000, -3_000)),
            *_faults_of_serve(serve, index, bootstrap),
            faults.started_twice("r2", lambda: machine.start("twin", config, *run_voter, "r2")),
        ]
        yield machine.layout(config, url, {"primary": bootstrap}, offered)


@contextmanager
def two_sites(folder):
    with ExitStack() as running:
        stack, links = running.enter_context(linked_stack(folder, with_dr=True))
        machine = _Machine(folder, running)
        near = {site: stack.cluster(site).advertised for site in ("primary", "dr")}
        far = {site: f"127.0.0.1:{links[f'{site}-1 from afar'].port}" for site in near}

        def configure(home):
            addresses = far | {home: near[home]}
            return machine.configure(home, *(_site(site, addresses[site], stack.redis_urls[site]) for site in near))

        config = configure("primary")
        primary, url, index = machine.serve("primary", config, "--site", "primary")
        standby, _, _ = machine.serve("dr", configure("dr"), "--site", "dr")
        between = [link for name, link in links.items() if name.endswith("from afar")]
        offered = [
            faults.freeze("the primary's broker", "kafka", ("kafka", "site"), *stack.brokers("primary")),
            faults.freeze("the standby's broker", "kafka", ("kafka", "site"), *stack.brokers("dr")),
            faults.freeze("dr", "dr", ("site",), standby),
            faults.freeze("the primary site", faults.EVERYTHING, ("site", "kafka"), primary, *stack.brokers("primary")),
            *faults.link_faults("the other site", between, ("site", "kafka"), tolerated_s=0.6) * 2,
            faults.link_fault(
                "the other site", between[:1], ("site", "kafka", "stall"), LinkFault(FaultKind.BLACK_HOLE)
            ),
            *faults.client_faults("the other site", between, ("input.reader", "log.reader")),
            *faults.client_faults("kafka", [links["dr-1"]], ("input.appender", "outcomes.sink")),
            faults.wrong_clock(standby, 3_000),
            *_faults_of_serve(primary, index, near["primary"]),
        ]
        yield machine.layout(config, url, near, offered)
