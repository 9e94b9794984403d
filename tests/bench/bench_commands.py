"""What daily commands cost in the folder of a local site, beside the last release. Neither has the accelerator."""

from __future__ import annotations

import compileall
import resource
import statistics
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from bench.bench_builds import FAST, Build, python_build
from bench.bench_ratios import Ratio
from bench.bench_rows import Row, Table
from bench.measured_site import LocalSite, cpu_s_of_all
from serve.served import request
from support.released_source import LAST_RELEASE, unpack_source
from support.tree import ROOT

_ROUNDS = 5
_SERIES = 20
_RUNS = 10  # of each series
_COMMANDS = (
    "--version",
    "--help",
    "jobs list",
    "series list",
    "series show failing-0",
    "alerts list",
    "contracts list",
    "site status",
)


def _cpu_s(build: Build, folder: Path, site: LocalSite, words: str) -> float:
    """The CPU time of a command, with what the site's processes have used meanwhile."""

    def used_s() -> float:
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + cpu_s_of_all(site.pids)

    before_s = used_s()
    command = [sys.executable, "-m", "finality", *words.split()]
    subprocess.run(command, cwd=folder, env=build.variables, capture_output=True, timeout=120, check=True)
    return used_s() - before_s


def _costs_s(build: Build, folder: Path) -> dict[str, list[float]]:
    with closing(LocalSite(folder, build)) as site:
        site.await_start()
        site.apply_contracts()
        for number in range(_SERIES * _RUNS):
            assert request(f"{site.ping_url}/series-{number % _SERIES}")[0] < 300
        site.failure_s(0)
        return {words: [_cpu_s(build, folder, site, words) for _ in range(_ROUNDS)] for words in _COMMANDS}


def commands() -> list[Table]:
    """The help and the version must cost a fifth of what they did, and `jobs list` half."""
    with tempfile.TemporaryDirectory(prefix="finality-bench-") as name:
        folder = Path(name)
        costs_s = {}
        for build, source in {LAST_RELEASE: unpack_source(LAST_RELEASE, folder), FAST: ROOT}.items():
            compileall.compile_dir(source / "services" / "finality", quiet=1)
            costs_s[build] = _costs_s(python_build(build, source), folder / f"site-{len(costs_s)}")
    rows = []
    ratios = []
    for words in _COMMANDS:
        theirs_s = statistics.median(costs_s[LAST_RELEASE][words])
        rows.append(Row(words, statistics.median(costs_s[FAST][words]), "s", note=f"{LAST_RELEASE}: {theirs_s:.2f}"))
        name = "_".join(words.strip("-").split()[:2])
        ratios.append(Ratio(f"command_{name}_share", [ours_s / theirs_s for ours_s in costs_s[FAST][words]]))
    return [Table("CPU time of a command at a local site", rows, tuple(ratios))]
