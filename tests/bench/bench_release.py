"""This checkout beside the last release, with and without the accelerator. The builds take turns on the same brokers.

Each build sets up its own sites, so each uses its default fold version, and log time comes from ticks. A ratio is the
release's cost divided by this checkout's, so higher is better. The release has its own accelerator in every ratio.
"""

from __future__ import annotations

import re
import statistics
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from types import SimpleNamespace

from bench import bench_recovery
from bench.bench_builds import FAST, PYTHON, RELEASE, Build, builds_in
from bench.bench_copy import Copying
from bench.bench_line import OUTCOMES, check_log, fold_input, ingest_all, project
from bench.bench_ratios import Ratio, ratio_of
from bench.bench_realistic import apply_contracts
from bench.bench_rounds import INGEST, RECONCILER, TOPICS, Rounds
from bench.bench_rows import Row, Table
from bench.bench_site import PARTITIONS, Follower, new_site
from bench.workloads import write_workload
from finality.lab.stack import Stack
from finality.lab.stack.broker import LARGE_JVM
from finality.settings import load_context
from finality.site.open_site import OpenSite, open_site
from finality.site.replay import send_files
from support.histories.borg_history import SAMPLE, sample_events

_ROUNDS = 5
_SUFFIXES = {FAST: "", PYTHON: "_in_python"}
_STAGES = {INGEST: "ingest", RECONCILER: "reconciler", TOPICS: "output_topics"}
_LINEAGE_RUNS = 25_000
Costs = dict[str, list[float]]  # of each round, by build


def set_up(home: str, context: str, namespace: str, partitions: int) -> str:
    """Create a site, and return the path of its configuration. This runs under a build."""
    stack = SimpleNamespace(home=Path(home), context_path=Path(context))
    return str(new_site(stack, namespace, partitions=partitions, log_time="ticks")[1])


def fill(config: str, workload: str) -> tuple[int, int]:
    """Write a workload to a site. Return the numbers of its events and its contracts. This runs under a build."""
    site = site_of(config)
    if workload == "borg":
        *_, sent = send_files(site, "google-borg", [SAMPLE])
        return sent, 0
    files = write_workload(workload, Path(config).parent, _LINEAGE_RUNS)
    apply_contracts(site, files.contracts)
    *_, sent = send_files(site, files.source, [files.events])
    return sent, len(files.contracts)


def run_service(config: str, service: str, events: int, contracts: int, ends: list[int]) -> tuple[dict, list[int]]:
    """Run one service on its backlog. This runs under a build.

    Return the CPU microseconds of its stages for each event, with its peak memory in MB. The reconciler also returns
    the index of each partition's last entry, which the projector needs as `ends`.
    """
    site = site_of(config)
    rounds = Rounds(events)
    if service == "ingest":
        ingest_all(site, rounds)
    elif service == "reconciler":
        ends = [index for _, index in sorted(fold_input(site, rounds, contracts).items())]
    else:
        project(site, dict(enumerate(ends)), rounds, contracts)
    costs = {_STAGES[row.name]: row.value for row in rounds.rows()}
    peak_kb = re.findall(r"VmHWM:\s+(\d+)", Path("/proc/self/status").read_text())[0]
    return costs | {f"{service}_memory": int(peak_kb) * 1024 / 1e6}, ends


def run_line(build: Build, config: str, workload: str) -> dict[str, float]:
    """Run each service in a process of its own, and return all their figures."""
    events, contracts = build.call(fill, config, workload)
    figures: dict[str, float] = {}
    ends: list[int] = []
    for service in ("ingest", "reconciler", "projector"):
        found, ends = build.call(run_service, config, service, events, contracts, ends)
        figures |= found
    if workload == "borg":
        check_log(site_of(config), Counter(OUTCOMES))
    return figures


def save_state(config: str, kind: str) -> float:
    """Save a million jobs. This runs under a build."""
    return bench_recovery.save_state(site_of(config), bench_recovery.JOBS, kind)


def site_of(config: str | Path) -> OpenSite:
    return open_site(load_context(str(config)), "primary")


@contextmanager
def stage(with_dr: bool = False) -> Iterator[tuple[list[Build], Callable[..., Path]]]:
    """The builds, and a function that lets one of them set up a new site."""
    with (
        tempfile.TemporaryDirectory(prefix="finality-bench-") as folder,
        Stack.start(Path(folder), "bench", with_dr=with_dr, jvm=LARGE_JVM, tied=True) as stack,
    ):

        def new_config(build: Build, partitions: int = PARTITIONS) -> Path:
            namespace = f"site{len(list(stack.home.glob('site*.toml')))}"
            return Path(build.call(set_up, str(stack.home), str(stack.context_path), namespace, partitions))

        yield builds_in(Path(folder)), new_config


def _in_turn(what: str, builds: Sequence[Build], measure: Callable[[Build], object]) -> dict[str, list]:
    found: dict[str, list] = {build.name: [] for build in builds}
    for number in range(_ROUNDS):
        print(f"{what}: round {number + 1} of {_ROUNDS}", flush=True)
        for build in builds:
            found[build.name].append(measure(build))
    return found


def costs_table(heading: str, name: str, unit: str, costs: Costs) -> Table:
    rows = [Row(build, statistics.median(values), unit) for build, values in costs.items()]
    ours = [build for build in costs if build != RELEASE]
    ratios = [ratio_of(f"{name}{_SUFFIXES[build]}_to_release", costs[build], costs[RELEASE]) for build in ours]
    return Table(heading, rows, tuple(ratios))


def release_line() -> list[Table]:
    """Each stage's CPU time and each service's peak memory, on backlogs of Borg and OpenLineage events."""
    with stage() as (builds, new_config):
        builds = [build for build in builds if build.name != PYTHON]
        return [_stages_table(workload, builds, new_config) for workload in ("borg", "openlineage")]


def _stages_table(workload: str, builds: list[Build], new_config: Callable[..., Path]) -> Table:
    found = _in_turn(workload, builds, lambda build: run_line(build, str(new_config(build)), workload))
    rows = []
    ratios = []
    for name in found[FAST][0]:
        ours, theirs = ([figures[name] for figures in found[build]] for build in (FAST, RELEASE))
        is_memory = name.endswith("_memory")
        note = f"{RELEASE}: {statistics.median(theirs):,.1f}"
        rows.append(Row(name, statistics.median(ours), "MB" if is_memory else "µs/event", note=note))
        if is_memory:
            ratios.append(Ratio(f"{workload}_{name}_share", ratio_of(name, theirs, ours).rounds))
        else:
            ratios.append(ratio_of(f"{workload}_{name}_to_release", ours, theirs))
    return Table(f"The stages on a backlog of the workload {workload}", rows, tuple(ratios))


def release_start() -> list[Table]:
    """The start of a reconciler with a million jobs, in wall time."""
    with stage() as (builds, new_config):
        builds = [build for build in builds if build.name != PYTHON]
        return [_starts(builds, new_config, kind) for kind in ("open", "finished")]


def _starts(builds: list[Build], new_config: Callable[..., Path], kind: str) -> Table:
    print(f"start: each build saves a million {kind} jobs", flush=True)
    configs = {build.name: str(new_config(build)) for build in builds}
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda build: build.call(save_state, configs[build.name], kind), builds))

    def start(build: Build) -> float:
        return Row(*build.call(bench_recovery.start, configs[build.name], "reconciler", bench_recovery.JOBS)).value

    heading = f"Start of a reconciler with a million {kind} jobs"
    return costs_table(heading, f"start_{kind}", "s", _in_turn("start", builds, start))


def release_load() -> list[Table]:
    """A reconciler of eight partitions under light load."""
    from bench.bench_quiet import LIGHT_RATE, light_load_us  # The release also imports this module, but not that one.

    with stage() as (builds, new_config), ExitStack() as opened:
        running = {}
        for build in builds:
            config = new_config(build, 8)
            process = build.service(config, "reconciler")
            opened.callback(process.kill)
            running[build.name] = (site_of(config), process, iter(sample_events()))
        time.sleep(15)  # until each leads its partitions
        costs = _in_turn("light load", builds, lambda build: light_load_us(*running[build.name]))
        for site, process, _ in running.values():
            assert process.code is None, str(process)
            assert opened.enter_context(closing(Follower(site))).count(), "no job got an outcome"
    return [costs_table(f"The reconciler at {LIGHT_RATE} events/s", "light_load", "µs/event", costs)]


def release_copy() -> list[Table]:
    """The copier on records of 300 bytes. See `bench_copy.py` for the method."""
    with stage(with_dr=True) as (builds, new_config), ExitStack() as opened:
        builds = [build for build in builds if build.name != PYTHON]
        copiers = {}
        for build in builds:
            config = new_config(build)
            copying = Copying(config, build.service(config, "copier", "--site", "dr"))
            copiers[build.name] = opened.enter_context(closing(copying))
            copying.part(300, 120_000)
        costs = _in_turn("copier", builds, lambda build: copiers[build.name].part(300, 100_000)[0] * 10)
    return [costs_table("The copier", "copier", "µs/record", costs)]
