"""Provides the local servers of a drill, whose sites it can kill and disconnect.

Each site's services reach the other site and the witness through proxies, which simulate the network. The drill itself
bypasses them. With automatic failover, each site and the witness have a Redis of their own.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

from msgspec.structs import replace

from finality.features.drills.scenario import WITNESS, Scenario
from finality.features.drills.servers import DrillServers, Place, write_config
from finality.lab.proxy import FaultProxy, Mode
from finality.lab.stack import Stack
from finality.lab.stack.redis_server import RedisServer, empty
from finality.lab.stack.stack_plan import SITES
from finality.lab.stack.tcp_ports import HOST
from finality.settings import Context, load_context
from finality.settings.tables import FailoverOptions, RedisTable

Routes = Mapping[tuple[str, str], FaultProxy]  # by the client's site and the server's site, or the witness


class _StackServers(DrillServers):
    """A `DrillServers` on a local stack. `redis` has the Redis servers that belong to one site or to the witness."""

    servers = "stack"
    killed = "brokers"

    def __init__(self, stack: Stack, place: Place, redis: Mapping[str, RedisServer], *routes: Routes) -> None:
        super().__init__(place)
        self._stack = stack
        self._redis = redis
        self._routes = routes

    def kill(self, site: str) -> None:
        """See `DrillServers`."""
        for broker in self._stack.brokers(site) if site != WITNESS else ():
            broker.kill()
        if site in self._redis:
            self._redis[site].kill()

    def start(self, site: str) -> None:
        """See `DrillServers`."""
        if site in self._redis:
            self._redis[site].start()
        for broker in self._stack.brokers(site) if site != WITNESS else ():
            broker.start(deadline_s=120)

    def cut(self, site: str) -> None:
        """See `DrillServers`."""
        for routes in self._routes:
            for (client, server), proxy in routes.items():
                if server != WITNESS or client == site:
                    proxy.mode = Mode.SWALLOW

    def heal(self) -> None:
        """See `DrillServers`."""
        for routes in self._routes:
            for proxy in routes.values():
                proxy.mode = Mode.CALM

    def empty_redis(self, site: str) -> None:
        """See `DrillServers`."""
        empty(self.place.context.site(site).redis.url)


@contextmanager
def local_stack(folder: Path, name: str, scenario: Scenario, tell: Callable[[str], None]) -> Iterator[DrillServers]:
    """Start local servers for one drill, and remove them afterwards, even after an error."""
    with ExitStack() as held:
        held.callback((folder / f"{name}.lock").unlink, missing_ok=True)  # The name is never reused.
        kafka = {(client, server): held.enter_context(FaultProxy(0)) for client, server in (SITES, SITES[::-1])}
        far = {f"{server}-1": proxy.port for (_, server), proxy in kafka.items()}
        stack = held.enter_context(Stack.start(folder, name, voters=scenario.voters, far=far, tied=True, progress=tell))
        for (_, server), proxy in kafka.items():
            proxy.target = stack.plan.of_site(server)[0].far_port
        servers = _start_parties(stack) if scenario.automatic_failover else {}
        redis = {
            (client, party): held.enter_context(FaultProxy(server.port))
            for client in SITES
            for party, server in servers.items()
            if party != client
        }
        ports = {party: server.port for party, server in servers.items()}
        place = Place(_with_redis(load_context(str(stack.context_path)), ports), stack.home, *SITES)
        for site in SITES:
            write_config(place, site, seen_from(site, place.context, kafka, redis))
        yield _StackServers(stack, place, servers, kafka, redis)


def _start_parties(stack: Stack) -> dict[str, RedisServer]:
    """Return a Redis for each site and for the witness. The first site keeps the stack's own."""
    assert stack.redis is not None
    return {SITES[0]: stack.redis} | {party: stack.redis.start_another(party) for party in (SITES[1], WITNESS)}


def seen_from(site: str, context: Context, kafka: Routes, redis: Routes) -> Context:
    """Return the configuration of a site's services, which has the proxies in place of the servers outside the site."""
    sites = dict(context.sites)
    for (client, server), proxy in kafka.items():
        if client == site:
            options = {**sites[server].kafka, "bootstrap.servers": f"{HOST}:{proxy.port}"}
            sites[server] = replace(sites[server], kafka=options)
    ports = {party: proxy.port for (client, party), proxy in redis.items() if client == site}
    return _with_redis(replace(context, sites=sites), ports)


def _with_redis(context: Context, ports: Mapping[str, int]) -> Context:
    """Return a configuration in which these sites, or the witness, have their Redis at a local port."""
    login = context.site(SITES[0]).redis.password
    tables = {party: RedisTable(f"redis://{HOST}:{port}/0", password=login) for party, port in ports.items()}
    sites = {name: replace(row, redis=tables.get(name, row.redis)) for name, row in context.sites.items()}
    return replace(context, sites=sites, failover=FailoverOptions(tables.get(WITNESS, context.failover.witness)))
