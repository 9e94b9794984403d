"""Starts a stack: inspects what exists, chooses ports, formats, starts and waits, and rolls back on failure.

The plan is saved before the first process starts, and its phase is `starting` until all servers have responded. The
next command can therefore detect a start that was killed. A start that fails stops its processes, deletes the data that
it created, and keeps the logs.
"""

from __future__ import annotations

import errno
import re
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path

import msgspec

from finality.core.errors import DependencyError, UsageError
from finality.core.plurals import counted
from finality.lab.stack.broker import Broker, require_no_topics
from finality.lab.stack.credentials import password_of
from finality.lab.stack.install.jars import JarCache
from finality.lab.stack.install.lock import KAFKA
from finality.lab.stack.ready import await_all, explain, pings
from finality.lab.stack.redis_server import RedisServer
from finality.lab.stack.server_process import ServerProcess, recorded
from finality.lab.stack.stack_folder import context_text, end_all, erase, redis_urls, set_current
from finality.lab.stack.stack_plan import BrokerPlan, RedisPlan, StackPlan, new_cluster_id, read_plan, write_plan
from finality.lab.stack.tcp_ports import choose_ports, is_free, take_ports

TRIES = 3  # Attempts to start, if another process takes an automatically chosen port first.
ROOM_BYTES = 64_000_000  # The disk space that an empty broker needs.
_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,31}")


class StackOptions(msgspec.Struct, frozen=True):
    """The requested options of a stack. `sites` holds the number of brokers at each site."""

    name: str
    sites: dict[str, int]
    voters: int
    port: int | None
    redis_url: str
    session_timeout_ms: int
    jvm: tuple[str, ...]
    overrides: dict[str, str]
    advertised: dict[str, int]
    far: dict[str, int] = {}

    def check(self) -> None:
        """Raise `UsageError` if an option is invalid."""
        if not _NAME.fullmatch(self.name) or self.name == "current":
            raise UsageError(
                "a stack name must have 1 to 32 of the characters a-z, 0-9 and '-', and must not be 'current': "
                f"{self.name!r}"
            )
        for site, count in self.sites.items():
            if count not in (1, 3):
                raise UsageError(f"{count} brokers at {site}: a site must have 1 or 3")
        if not 1 <= self.voters <= 9:
            raise UsageError(f"{self.voters} voters: a site must have 1 to 9")

    @property
    def names(self) -> list[tuple[str, int]]:
        """Site and node number of every broker."""
        return [(site, node) for site, count in self.sites.items() for node in range(1, count + 1)]


class Startup:
    """One start of a stack. The caller holds the lock on its folder, `home`. `deadline_s` covers all servers."""

    def __init__(self, home: Path, wish: StackOptions, deadline_s: float, progress: Callable[[str], None]) -> None:
        self._home = home
        self._wish = wish
        self._deadline_s = deadline_s
        self._progress = progress
        self._tries = 0
        self._fresh = True
        self._kept: frozenset[str] = frozenset()  # These were already running, so a failed start does not stop them.
        self._plan: StackPlan | None = None

    def settle(self) -> StackPlan:
        """Inspect the existing stack, clean up after an incomplete start, and return the plan."""
        old = read_plan(self._home)
        running = [process for process in recorded(self._home) if process.pid is not None]
        if old is not None and old.phase != "ready":
            self._progress(f"cleaning up after an incomplete start of {old.name!r}")
            end_all(self._home, gently=False)
            running = []
        elif old is None and running:
            end_all(self._home, gently=False)
            running = []
        for data in self._home.glob("data/*") if old is None else ():
            require_no_topics(data)
        self._fresh = old is None
        self._kept = frozenset(process.name for process in running)
        self._plan = self._new() if old is None else self._again(old, bool(running))
        redis_urls(self._plan)
        return self._plan

    def bring_up(self, brokers: Sequence[Broker], redis: RedisServer | None, url: str, jars: JarCache) -> bool:
        """Start the servers that are not running, and wait for all of them.

        Returns False if another process took a port in the meantime. The caller must then call `settle` again.
        """
        assert self._plan is not None
        self._tries += 1
        try:
            self._room(len([broker for broker in brokers if broker.pid is None]))
            if not self._kept:
                write_plan(self._home, msgspec.structs.replace(self._plan, phase="starting"))
            self._start(brokers, redis, url)
            set_current(self._home, context_text(self._plan, password_of(self._home)))
            write_plan(self._home, msgspec.structs.replace(self._plan, phase="ready"))
        except OSError as error:
            self._back()
            what = (
                "not enough disk space" if error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG) else error.strerror
            )
            raise DependencyError(f"{self._home}: {what}; free some, or run in another folder") from None
        except DependencyError as error:
            lost = "its port is taken" in str(error) and self._wish.port is None and self._tries < TRIES
            self._back()
            damaged = jars.damaged()
            if damaged:
                names = ", ".join(path.name for path in damaged)
                raise DependencyError(
                    f"{error}; {names} in the cache was damaged and has been removed; try again"
                ) from None
            if not lost:
                raise
            self._progress("a port was taken in the meantime; choosing other ports")
            return False
        except BaseException:
            self._back()
            raise
        return True

    def _start(self, brokers: Sequence[Broker], redis: RedisServer | None, url: str) -> None:
        idle = [broker for broker in brokers if broker.pid is None]
        if not idle and (redis is None or redis.pid is not None):
            self._progress(f"stack {self._wish.name!r} is already running")
        if redis is not None and redis.pid is None:
            redis.begin()
        self._format(idle)
        for broker in idle:
            broker.begin(recording=broker is idle[0])
        if idle:
            self._progress(f"starting {counted(len(idle), 'broker')}: {', '.join(broker.name for broker in idle)}")
        questions: dict[str, tuple[ServerProcess | None, Callable[[], bool]]] = {
            "redis": (redis, lambda: pings(url, password_of(self._home))),
        }
        for broker in brokers:
            questions[broker.name] = (broker, broker.question(self._wish.sites[broker.site]))
        await_all(questions, self._deadline_s, self._progress)

    def _format(self, brokers: Sequence[Broker]) -> None:
        tools = [(broker, tool) for broker in brokers if (tool := broker.prepare()) is not None]
        if tools:
            self._progress(f"formatting {counted(len(tools), 'data folder')}")
        for broker, tool in tools:
            if not tool.wait_gone(self._deadline_s):
                raise DependencyError(explain(tool, f"has not finished after {self._deadline_s:.0f} s"))
            if tool.exit_code != 0:
                raise DependencyError(explain(tool, "failed"))
            broker.formatted()

    def _back(self) -> None:
        """Roll back a failed start: stop its processes and keep the logs.

        Data that this start created is deleted, so that the next start may use different options.
        """
        end_all(self._home, gently=False, spare=self._kept)
        if self._fresh:
            erase(self._home, keep_logs=True)

    def _room(self, count: int) -> None:
        self._home.mkdir(parents=True, exist_ok=True)
        free = shutil.disk_usage(self._home).free
        if free < count * ROOM_BYTES:
            raise DependencyError(
                f"not enough disk space in {self._home}: {free / 1e6:.0f} MB free, but "
                f"{count * ROOM_BYTES / 1e6:.0f} MB are needed for {counted(count, 'broker')}; free some, or "
                "run in another folder"
            )

    def _new(self) -> StackPlan:
        return self._planned({site: new_cluster_id() for site in self._wish.sites}, None)

    def _again(self, old: StackPlan, running: bool) -> StackPlan:
        """Return the plan for an existing stack, which keeps its cluster IDs, and its ports if they are still free."""
        wish = self._wish
        delete = f"'finality stack down --name {old.name} --delete'"
        if old.kafka != KAFKA:
            raise UsageError(
                f"the data of stack {old.name!r} is from Kafka {old.kafka}, but this release uses {KAFKA}; run "
                f"{delete} first"
            )
        if {site: len(old.of_site(site)) for site in old.clusters} != wish.sites:
            asked = "+".join(str(count) for count in wish.sites.values())
            raise UsageError(
                f"stack {old.name!r} has broker count {old.shape}, not {asked}; run {delete} or use another --name"
            )
        keep = running or (wish.port is None and all(is_free(port) for port in old.ports))
        made = self._planned(old.clusters, old if keep else None)
        if running and made != msgspec.structs.replace(old, voters=wish.voters):
            raise UsageError(
                f"stack {old.name!r} is running with other options; run 'finality stack down --name {old.name}' first"
            )
        return made

    def _planned(self, clusters: dict[str, str], old: StackPlan | None) -> StackPlan:
        wish = self._wish
        names = wish.names
        ports = self._ports(len(names), old)
        brokers = []
        for index, (site, node) in enumerate(names):
            port = ports[index]
            internal = ports[len(names) + 2 * index + 1]
            controller = ports[len(names) + 2 * index + 2]
            advertised = wish.advertised.get(f"{site}-{node}", port)
            far = wish.far.get(f"{site}-{node}", 0)
            far_port = ports[3 * len(names) + 1 + list(wish.far).index(f"{site}-{node}")] if far else 0
            brokers.append(BrokerPlan(site, node, port, internal, controller, advertised, far_port, far))
        return StackPlan(
            name=wish.name,
            kafka=KAFKA,
            phase="ready",
            clusters=clusters,
            brokers=tuple(brokers),
            redis=RedisPlan(url=wish.redis_url) if wish.redis_url else RedisPlan(port=ports[len(names)]),
            voters=wish.voters,
            session_timeout_ms=wish.session_timeout_ms,
            jvm=wish.jvm,
            overrides=wish.overrides,
        )

    def _ports(self, count: int, old: StackPlan | None) -> list[int]:
        """Return the ports in this order: each broker's client port, Redis, two internal ports per broker, far
        listeners.
        """
        if old is not None:
            inner = [port for broker in old.brokers for port in (broker.internal_port, broker.controller_port)]
            far = [broker.far_port for broker in old.brokers if broker.far_port]
            return [broker.port for broker in old.brokers] + [old.redis.port] + inner + far
        wanted = 3 * count + 1 + len(self._wish.far)
        return choose_ports(wanted) if self._wish.port is None else take_ports(self._wish.port, wanted)
