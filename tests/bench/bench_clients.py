"""What a command with a URL and the overview page cost, beside the last release.

Both builds run an API of their own on one site with 200 contracts and 4,000 runs. A command is charged for its own CPU
time, and the overview for that of the API above its idle cost.
"""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys
import time
from contextlib import ExitStack
from functools import partial

from bench.bench_ratios import ratio_of
from bench.bench_rows import Row, Table, cpu_s_of
from bench.bench_serve import start
from bench.bench_sizes import OVERVIEW, filled_sites
from serve.served import request
from support.released_source import LAST_RELEASE, unpack_source
from support.tree import ROOT
from support.waiting import until

_ROUNDS = 5
_OVERVIEWS = 40
_COMMANDS = 3
_IDLE_S = 10


class _Api:
    """The API of one build, and that build's command line."""

    def __init__(self, name, source, home, config):
        self.name = name
        self._home = home
        self._variables = {**os.environ, "PYTHONPATH": str(source / "services")}
        self._variables.pop("PYTHONDONTWRITEBYTECODE", None)
        self.served = start(home, name, "--config", str(config), "run", "api", variables=self._variables)
        self.idle = 0.0

    def measure_idle(self):
        before_s = cpu_s_of(self.served.process.pid)
        time.sleep(_IDLE_S)
        self.idle = (cpu_s_of(self.served.process.pid) - before_s) / _IDLE_S

    def overview_s(self):
        before_s = cpu_s_of(self.served.process.pid)
        began_s = time.monotonic()
        for path in OVERVIEW * _OVERVIEWS:
            status, text = request(f"{self.served.url}/api/v1/{path}")
            assert status == 200, f"{path}: {text}"
        idle_s = self.idle * (time.monotonic() - began_s)
        return (cpu_s_of(self.served.process.pid) - before_s - idle_s) / _OVERVIEWS

    def command_s(self, words):
        command = [sys.executable, "-m", "finality", *words.split(), "--api", self.served.url]
        before_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        for _ in range(_COMMANDS):
            subprocess.run(command, env=self._variables, cwd=self._home, capture_output=True, timeout=120, check=True)
        return (sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before_s) / _COMMANDS


_WORK = {
    "series list": partial(_Api.command_s, words="series list"),
    "jobs list": partial(_Api.command_s, words="jobs list"),
    "overview": _Api.overview_s,
}


def clients() -> list[Table]:
    """A ratio is the release's CPU time over this build's, so higher is better."""
    with ExitStack() as opened:
        home, (site,) = filled_sites(opened, [(200, 20)])
        sources = {"current": ROOT, LAST_RELEASE: unpack_source(LAST_RELEASE, home)}
        apis = [_Api(name, source, home, site.config) for name, source in sources.items()]
        for api in apis:
            opened.callback(api.served.process.stop)
        for api in apis:
            until(lambda api=api: api.served.page("/readyz")[0] == 200, "readiness")
            for work in _WORK.values():  # This compiles the source and fills the caches.
                work(api)
        rows = []
        for api in apis:
            api.measure_idle()
            rows.append(Row(f"idle API, {api.name}", api.idle * 100, "% of a core"))
        ratios = []
        for name, work in _WORK.items():
            costs_s = list(zip(*([work(api) for api in apis] for _ in range(_ROUNDS)), strict=True))
            for api, own_s in zip(apis, costs_s, strict=True):
                rows.append(Row(f"{name}, {api.name}", statistics.median(own_s) * 1e3, "ms"))
            ratios.append(ratio_of(f"{name.replace(' ', '_')}_vs_release", *costs_s))
    return [Table("CPU time of a command with a URL, and of the overview", rows, tuple(ratios))]
