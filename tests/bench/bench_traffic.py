"""What a whole `finality serve` costs at the rates of real sites, when idle, on a backlog and for an import.

The release and this checkout each have a broker, and new sites with eight partitions and default settings. When idle
and at fixed rates they run at the same time, because the speed of a virtual machine varies. Otherwise they take turns.

CPU time is counted for the service alone, and together with Kafka and Redis. A backlog or an import ends when all its
outcomes can be queried. Ratios are the release's cost divided by this checkout's, so higher is better.
"""

from __future__ import annotations

import statistics
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import product
from pathlib import Path

from bench.bench_builds import FAST, PYTHON, RELEASE, Build, builds_in, this_build
from bench.bench_release import costs_table, set_up, site_of
from bench.bench_rows import Row, Table, cpu_s_of
from bench.bench_serve import indexed_outcomes, start
from bench.traffic import send_traffic
from bench.workloads import write_workload
from finality.lab.stack import Stack
from finality.lab.stack.broker import LARGE_JVM
from finality.site.replay import send_files
from support.command import finality
from support.waiting import until

_ROUNDS = 3
_SECONDS = 10
_REST_S = 35  # until the projector has closed the producers of its start
_RUNS = 20_000
_PATHS = {"pings": "/api/v1/ping", "openlineage": "/api/v1/events/openlineage"}
_RATES = (5, 20)
_WITHOUT_OUTPUTS = "[outputs]\ndeltas = false\noutcomes = false\n"
_Cost = tuple[float, float]  # CPU ms for each unit of work: of the service, and with Kafka and Redis
_Sample = tuple[str, str, _Cost]  # the workload, the build and its cost


class _Site:
    def __init__(self, stack: Stack, build: Build, settings: str) -> None:
        namespace = f"site{len(list(stack.home.glob('site*.toml')))}"
        self._config = Path(build.call(set_up, str(stack.home), str(stack.context_path), namespace, 8))
        self._site = site_of(self._config)
        self._workload = write_workload("realistic", stack.home, _RUNS)
        self._config.write_text(self._config.read_text() + settings)
        self._index = self._config.with_suffix(".sqlite")
        self._stores = [stack.every_broker[0].pid, stack.redis.pid]
        words = ("--config", str(self._config), "serve", "--index", str(self._index))
        self.served = start(stack.home, namespace, *words, variables=build.variables)

    def prepare(self) -> None:
        until(lambda: self.served.page("/readyz")[0] == 200, "readiness")
        finality("--config", self._config, "contracts", "apply", *self._workload.contracts, folder=self._config.parent)

    def cost(self, work: Callable[[], int]) -> _Cost:
        """`work` returns how many units it has done."""
        own = cpu_s_of(self.served.process.pid)
        stores = sum(map(cpu_s_of, self._stores))
        units = work()
        own = cpu_s_of(self.served.process.pid) - own
        return own * 1e3 / units, (own + sum(map(cpu_s_of, self._stores)) - stores) * 1e3 / units

    def idle(self) -> int:
        time.sleep(_SECONDS)
        return _SECONDS

    def send(self, kind: str, rate: float, seconds: float = _SECONDS) -> int:
        return send_traffic(kind, self.served.url + _PATHS[kind], rate, seconds)

    def backlog(self, is_history: bool = False) -> int:
        *_, events = send_files(self._site, self._workload.source, [self._workload.events], history=is_history)
        until(lambda: indexed_outcomes(self._index) >= _RUNS, "the outcomes", lambda: time.sleep(0.25), 600)
        return events


@contextmanager
def _site(stack: Stack, build: Build, settings: str = "") -> Iterator[_Site]:
    site = _Site(stack, build, settings)
    try:
        site.prepare()
        yield site
    finally:
        site.served.process.stop()


def _live_costs(stacks: dict[str, Stack], builds: list[Build], rounds: int) -> Iterator[_Sample]:
    with ExitStack() as opened, ThreadPoolExecutor() as pool:
        sites = {build.name: opened.enter_context(_site(stacks[build.name], build)) for build in builds}

        def together(name: str, work: Callable[[_Site], int]) -> list[_Sample]:
            return list(pool.map(lambda build: (name, build, sites[build].cost(partial(work, sites[build]))), sites))

        time.sleep(_REST_S)
        for _ in range(rounds):
            yield from together("idle", _Site.idle)
        for rate, kind in product(_RATES, _PATHS):
            # After this, runs settle as fast as they end.
            together("warm-up", partial(_Site.send, kind=kind, rate=rate, seconds=_REST_S))
            for _ in range(rounds):
                yield from together(f"{kind}_{rate}", partial(_Site.send, kind=kind, rate=rate))
        for kind, _, build in product(_PATHS, range(rounds), sites):
            yield f"{kind}_saturated", build, sites[build].cost(partial(sites[build].send, kind, 0))


def _backlog_costs(stack: Stack, build: Build) -> Iterator[_Sample]:
    with _site(stack, build) as site:
        yield "import", build.name, site.cost(lambda: site.backlog(is_history=True))
    with _site(stack, build) as site:
        backlog = site.cost(site.backlog)
        yield "backlog", build.name, backlog
    if build.name == FAST:
        with _site(stack, build, _WITHOUT_OUTPUTS) as site:
            backlog = site.cost(site.backlog)
    yield "backlog_without_outputs", build.name, backlog  # The release cannot turn them off.


def _samples(rounds: int, with_release: bool = True) -> Iterator[_Sample]:
    with ExitStack() as opened:
        folder = Path(opened.enter_context(tempfile.TemporaryDirectory(prefix="finality-bench-")))
        builds = [build for build in builds_in(folder) if build.name != PYTHON] if with_release else [this_build()]
        stacks = {}
        for number, build in enumerate(builds):
            stack = Stack.start(folder, f"bench{number}", with_dr=False, jvm=LARGE_JVM, tied=True)
            stacks[build.name] = opened.enter_context(stack)
        yield from _live_costs(stacks, builds, rounds)
        for _, build in product(range(rounds), builds):
            yield from _backlog_costs(stacks[build.name], build)


def rates(rounds: int = _ROUNDS) -> list[Table]:
    """The costs of this checkout, with no other site on the machine."""
    found: dict[str, list[_Cost]] = defaultdict(list)
    for name, _, cost in _samples(rounds, with_release=False):
        print(f"rates: {name}: {cost[0]:.3f} ms", flush=True)
        found[name].append(cost)
    rows = []
    for name, costs in found.items():
        own, total = map(statistics.median, zip(*costs, strict=True))
        unit = "ms/s" if name == "idle" else "ms/event"
        rows.append(Row(name.replace("_", " "), own, unit, note=f"{total:.2f} {unit} with Kafka and Redis"))
    return [Table("CPU time of finality serve", rows)]


def traffic(rounds: int = _ROUNDS) -> list[Table]:
    """Starts its own stacks and leaves nothing behind."""
    found: dict[tuple[str, str], dict[str, list[float]]] = defaultdict(lambda: {RELEASE: [], FAST: []})
    for name, build, (own, total) in _samples(rounds):
        print(f"traffic: {name}, {build}: {own:.3f} ms", flush=True)
        found[name, ""][build].append(own)
        found[name, "_with_stores"][build].append(total)
    return [
        costs_table(f"{name}{scope}".replace("_", " "), name + scope, "ms/s" if name == "idle" else "ms/event", costs)
        for (name, scope), costs in found.items()
    ]
