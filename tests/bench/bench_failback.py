"""A switchover and two failbacks between sites that are 80 ms apart, with this checkout and the last release.

Each site runs `finality serve` with eight partitions, and reaches the other site's Kafka and Redis through a proxy that
delays everything. Events keep arriving. Round trips dominate the times, so one round is enough.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from bench.bench_builds import FAST, Build
from bench.bench_rows import Row, Table
from finality.features.drills.load import Load
from finality.lab.stack import Stack
from finality.settings import load_context
from finality.site.open_site import open_site
from support.cases.running import Running
from support.released_source import LAST_RELEASE, unpack_source
from support.servers.kafka_case import fresh_name
from support.servers.proxy import LatencyProxy
from support.tree import ROOT

_SITES = ("primary", "dr")
_ROUND_TRIP_S = 0.08
_RATE = 50  # events per second
_HISTORY_S = 20
_WAIT = ("--wait", "900")


class _Installation:
    """Two sites of one build, in a namespace of their own. far: each site's Kafka and Redis port from the other."""

    def __init__(self, build: Build, stack: Stack, far: dict[str, tuple[int, int]], folder: Path) -> None:
        self._build = build
        self._folder = folder
        self._served: dict[str, Running] = {}
        self._load = Load(0)
        namespace = fresh_name()
        for here in _SITES:
            text = f'namespace = "{namespace}"\n'
            for site in _SITES:
                kafka = stack.cluster(site).bootstrap if site == here else f"127.0.0.1:{far[site][0]}"
                redis = stack.redis_urls[site]
                if site != here:
                    redis = redis.replace(f":{stack.plan.redis.port}", f":{far[site][1]}")
                text += f'[sites.{site}]\nkafka = {{"bootstrap.servers" = "{kafka}"}}\nredis = {{url = "{redis}"}}\n'
            (folder / f"{here}.toml").write_text(text)

    def measure(self) -> dict[str, float]:
        """The seconds that each command took."""
        self._command("primary", "setup", "apply")
        for site in _SITES:
            self._serve(site)
        self._load = Load(_RATE)
        self._load.send_to(open_site(load_context(str(self._folder / "primary.toml")), "primary"))
        self._rest()
        times = {"a switchover": self._command("dr", "site", "takeover", "--planned", "--to", "dr", *_WAIT)}
        self._command("primary", "site", "failback", "--prepare", *_WAIT)
        times["a failback after a switchover"] = self._command("primary", "site", "failback", *_WAIT)
        self._rest()
        self._served["primary"].kill()
        self._command("dr", "site", "takeover", "--forced", "--to", "dr", "--accept-fork", *_WAIT)
        self._serve("primary")
        self._rest()
        times["a failback after a failover"] = self._command("primary", "site", "failback", *_WAIT)
        return times

    def close(self) -> None:
        self._load.hold()
        for process in self._served.values():
            process.kill()

    def _words(self, site: str, *words: str) -> list[str]:
        return [sys.executable, "-m", "finality", "--config", str(self._folder / f"{site}.toml"), *words]

    def _serve(self, site: str) -> None:
        words = self._words(site, "serve", "--site", site, "--only", "ingest,reconciler,copier")
        log = self._folder / f"{site}.log"
        self._served[site] = Running(site, words, log, self._folder, self._build.variables, fresh=True)

    def _rest(self) -> None:
        until = time.monotonic() + _HISTORY_S
        while time.monotonic() < until:
            self._step()

    def _step(self) -> None:
        self._load.step()
        time.sleep(0.05)

    def _command(self, site: str, *words: str) -> float:
        began = time.monotonic()
        with subprocess.Popen(self._words(site, *words), env=self._build.variables, stdout=sys.stderr) as process:
            while process.poll() is None:
                self._step()
        assert process.returncode == 0, (words, *map(str, self._served.values()))
        seconds = time.monotonic() - began
        print(f"{self._build.name}: {' '.join(words[:3])} took {seconds:.1f} s", flush=True)
        return seconds


def measure(name: str, source: Path, folder: Path) -> dict[str, float]:
    """The times of the build in `source`, on servers of its own. Neither build uses the accelerator."""
    build = Build(name, {**os.environ, "PYTHONPATH": str(source / "services"), "FINALITY_FAST": "off"})
    with ExitStack() as held:
        lines = {site: held.enter_context(LatencyProxy(0, _ROUND_TRIP_S / 2)) for site in _SITES}
        advertised = {f"{site}-1": line.port for site, line in lines.items()}
        stack = held.enter_context(Stack.start(folder, "distant", far=advertised, tied=True))
        redis = held.enter_context(LatencyProxy(stack.plan.redis.port, _ROUND_TRIP_S / 2))
        for site, line in lines.items():
            line.target = stack.plan.of_site(site)[0].far_port
        far = {site: (line.port, redis.port) for site, line in lines.items()}
        installation = _Installation(build, stack, far, folder)
        held.callback(installation.close)
        return installation.measure()


def failback() -> list[Table]:
    """The time of each step, and its ratio to that of the last release."""
    with tempfile.TemporaryDirectory(prefix="finality-bench-") as name:
        folder = Path(name)
        before = measure(LAST_RELEASE, unpack_source(LAST_RELEASE, folder), folder)
        now = measure(FAST, ROOT, folder)
    rows = [
        Row(what, seconds, "s", note=f"{seconds / before[what]:.2f} of the {before[what]:.0f} s at {LAST_RELEASE}")
        for what, seconds in now.items()
    ]
    return [Table("Eight partitions, and a round trip of 80 ms between the sites", rows)]
