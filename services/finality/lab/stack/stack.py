"""The local stack: two sites of real Apache Kafka and one Redis-compatible server, from Python packages alone.

`Stack.start` starts both sites in parallel, and returns when every server responds. The servers outlive the starting
process, until `stop_all` is called. A start that fails or is interrupted stops what it has started. If a killed process
left a stack half started, that is cleaned up first. A stack that ran before restarts with its data and ports.

It does not support TLS, more than one machine, or brokers that are not also controllers.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import TracebackType

from finality.core.errors import UsageError
from finality.lab.stack.broker import SMALL_JVM, Broker, KafkaProgram
from finality.lab.stack.cleanup_guard import Guard
from finality.lab.stack.install.jars import JarCache, cache_folders, local_repository
from finality.lab.stack.install.java import find_java
from finality.lab.stack.install.lock import load_lock
from finality.lab.stack.ready import await_all
from finality.lab.stack.redis_server import RedisServer, find_redis
from finality.lab.stack.server_process import ServerProcess
from finality.lab.stack.stack_folder import alone, end_all, erase, redis_urls, unset_current
from finality.lab.stack.stack_plan import SITES, StackPlan, read_plan
from finality.lab.stack.startup import StackOptions, Startup
from finality.lab.stack.tcp_ports import HOST


def silent(line: str) -> None:
    """Discard a progress message."""


class Cluster:
    """The brokers of one site."""

    def __init__(self, site: str, brokers: Sequence[Broker]) -> None:
        self.site = site
        self.brokers = list(brokers)

    @property
    def bootstrap(self) -> str:
        """The brokers' own addresses."""
        return ",".join(broker.bootstrap for broker in self.brokers)

    @property
    def advertised(self) -> str:
        """The advertised addresses, which are those of the proxies if there are any."""
        return ",".join(f"{HOST}:{broker.advertised}" for broker in self.brokers)


class Stack:
    """A stack, as returned by `start` or `open`. When used as a context manager, it is deleted on exit."""

    def __init__(self, home: Path, plan: StackPlan, program: KafkaProgram, redis_program: Path | None) -> None:
        self.home = home
        self.plan = plan
        self.name = plan.name
        clusters = {site: [Broker(plan, one, home, program) for one in plan.of_site(site)] for site in plan.clusters}
        self._clusters = {site: Cluster(site, brokers) for site, brokers in clusters.items()}
        self.redis_urls = redis_urls(plan)
        self.redis = RedisServer(plan.redis.port, home, redis_program) if redis_program else None
        self.archive = program.archive
        self._guard: Guard | None = None

    @classmethod
    def start(
        cls,
        directory: Path,
        name: str = "default",
        *,
        brokers: int = 1,
        dr_brokers: int = 1,
        with_dr: bool = True,
        voters: int = 1,
        port: int | None = None,
        redis_url: str = "",
        session_timeout_ms: int = 9_000,
        jvm: Sequence[str] = SMALL_JVM,
        overrides: Mapping[str, str] | None = None,
        advertised: Mapping[str, int] | None = None,
        far: Mapping[str, int] | None = None,
        deadline_s: float = 180.0,
        tied: bool = False,
        progress: Callable[[str], None] = silent,
    ) -> Stack:
        """Start a stack in `directory/name`, and wait until all its servers respond.

        If the stack is already running with the same options, it is used as it is.

        - `port` is the first of a block of ports. By default, free ports are chosen.
        - `advertised` maps a broker's name (`primary-1`) to its advertised port. `far` does the same for a second
          listener.
        - `overrides` are broker settings that take precedence over all others.
        - `session_timeout_ms` is the time after which a silent broker is considered dead.
        - With `tied`, the stack is stopped and deleted when this process ends, even by SIGKILL.

        Raises `DependencyError` if Java, the network, disk space or a port is unavailable, or a server does not start.
        Nothing is left running then. Raises `UsageError` if the existing stack has different options, and `Failed` if
        another command holds its lock.
        """
        wish = StackOptions(
            name=name,
            sites={"primary": brokers, "dr": dr_brokers} if with_dr else {"primary": brokers},
            voters=voters,
            port=port,
            redis_url=redis_url,
            session_timeout_ms=session_timeout_ms,
            jvm=tuple(jvm),
            overrides=dict(overrides or {}),
            advertised=dict(advertised or {}),
            far=dict(far or {}),
        )
        wish.check()
        home = directory.absolute() / name
        with alone(home):
            guard = Guard(home) if tied else None
            try:
                stack = cls._brought_up(home, Startup(home, wish, deadline_s, progress), progress)
            except BaseException:
                if guard is not None:
                    guard.release()
                raise
        stack._guard = guard
        return stack

    @classmethod
    def _brought_up(cls, home: Path, startup: Startup, progress: Callable[[str], None]) -> Stack:
        jars = JarCache(cache_folders(os.environ), load_lock(), local_repository(os.environ), progress)
        while True:
            stack = cls._assembled(home, startup.settle(), jars)
            if any(broker.pid is None for broker in stack.every_broker):
                stack.archive.make(progress)
            if startup.bring_up(stack.every_broker, stack.redis, stack.redis_urls[SITES[0]], jars):
                stack.archive.recorded()
                return stack

    @classmethod
    def open(cls, home: Path) -> Stack:
        """Open an existing stack, whether or not it is running. Raises `UsageError` if the folder holds none."""
        plan = read_plan(home)
        if plan is None:
            raise UsageError(f"no stack in {home}: start it with 'finality stack up --name {home.name}'")
        jars = JarCache(cache_folders(os.environ), load_lock(), local_repository(os.environ), silent)
        return cls._assembled(home.absolute(), plan, jars)

    @classmethod
    def _assembled(cls, home: Path, plan: StackPlan, jars: JarCache) -> Stack:
        program = KafkaProgram(find_java(os.environ), jars.provide())
        return cls(home, plan, program, None if plan.redis.url else find_redis(os.environ))

    @property
    def primary(self) -> Cluster:
        """The primary site."""
        return self._clusters[SITES[0]]

    @property
    def dr(self) -> Cluster:
        """The second site. Raises `UsageError` in a stack without one."""
        if SITES[1] not in self._clusters:
            raise UsageError(f"stack {self.name!r} was started without a second site")
        return self._clusters[SITES[1]]

    @property
    def redis_url(self) -> str:
        """The vote store of the primary site."""
        return self.redis_urls[SITES[0]]

    @property
    def context_path(self) -> Path:
        """The configuration file, for `--config`."""
        return self.home / "context.toml"

    def cluster(self, site: str) -> Cluster:
        """A site by name."""
        return self._clusters[site]

    def brokers(self, site: str = "primary") -> list[Broker]:
        """The brokers of a site, by node number."""
        return self._clusters[site].brokers

    @property
    def every_broker(self) -> list[Broker]:
        """The brokers of all sites."""
        return [broker for cluster in self._clusters.values() for broker in cluster.brokers]

    @property
    def servers(self) -> list[ServerProcess]:
        """All brokers, and the Redis if the stack has its own."""
        return [*self.every_broker, *([self.redis] if self.redis else [])]

    def stop_all(self, gently: bool = True) -> None:
        """Stop every process, and keep the data and logs. Without `gently`, the processes get SIGKILL."""
        stop_stack(self.home, delete=False, gently=gently)

    def delete(self) -> None:
        """SIGKILL every process and delete the folder."""
        stop_stack(self.home, delete=True, gently=False)
        if self._guard is not None:
            self._guard.release()

    def heal(self, deadline_s: float = 60.0) -> None:
        """Resume paused servers, start dead ones, and wait until every broker knows its whole cluster again."""
        for server in self.servers:
            server.resume()
        for broker in self.every_broker:
            if broker.pid is None:
                broker.begin()
        if self.redis is not None:
            self.redis.start(deadline_s)
        await_all(
            {broker.name: (broker, broker.question(len(self.brokers(broker.site)))) for broker in self.every_broker},
            deadline_s,
            silent,
        )

    def __enter__(self) -> Stack:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.delete()


def stop_stack(home: Path, delete: bool, gently: bool = True) -> int:
    """Stop a stack's processes, even if it is half started or its plan is lost, and return how many were running.

    Raises `Failed` if another command holds the stack's lock.
    """
    home = home.absolute()
    with alone(home):
        count = end_all(home, gently and not delete)
        unset_current(home)
        if delete:
            erase(home)
    return count
