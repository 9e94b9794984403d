"""How long a consumer gets no outcomes in an automatic failover, and in a switchover here and in the last release.

Each site is one `finality serve` with the default settings and eight partitions. The brokers delay the first member of
a group as Kafka does by default. The same `finality.consumer` reads both builds, which run without the accelerator.
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from confluent_kafka import Producer

from bench.bench_builds import FAST
from bench.bench_ratios import Ratio
from bench.bench_rows import Row, Table
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.setup.whole_namespace import remove_namespace
from finality.lab.stack import Stack
from finality.settings import load_context
from serve.served import OPTIONS, Served, write_config
from support.cases.running import Running
from support.released_source import LAST_RELEASE, unpack_source
from support.servers.redis_servers import RedisServer, flavours
from support.tree import ROOT
from support.unattended import OutcomeTable, Reporter
from support.waiting import until

_SITES = ("primary", "dr")
_ROUNDS = 3
_PARTITIONS = 8
_PAUSE_S = 0.02  # between two runs of a producer
_STEADY_S = 12


class _Sites:
    """Two sites of the build in `source`, with a consumer. `ending` stops them."""

    def __init__(self, source: Path, stack: Stack, folder: Path, ending: ExitStack, has_witness: bool) -> None:
        self._variables = {**os.environ, "PYTHONPATH": str(source / "services"), "FINALITY_FAST": "off"}
        self._variables.pop("PYTHONDONTWRITEBYTECODE", None)  # An installed package is compiled.
        self.redis = {name: ending.enter_context(RedisServer(flavours()["valkey"])) for name in (*_SITES, "witness")}
        witness = f'[failover]\nwitness = {{url = "{self.redis["witness"].url}"}}\n' if has_witness else ""
        config = write_config(folder, stack, _SITES, witness)
        for name in _SITES:
            config.write_text(config.read_text().replace(stack.redis_urls[name], self.redis[name].url))
        self.context = load_context(str(config))
        self._finality = [sys.executable, "-m", "finality", "--config", str(config)]
        assert self.run("setup", "apply")
        for row in self.context.sites.values():
            ending.callback(remove_namespace, KafkaSettings.of(row.kafka), self.context.namespace)
        ending.callback(stack.heal, 120)
        self.served = {}
        for name in _SITES:
            words = [*self._finality, "serve", "--site", name, *OPTIONS]
            self.served[name] = Served(
                Running(name, words, folder / f"{name}.log", folder, self._variables, fresh=True)
            )
            ending.callback(self.served[name].process.kill)
        until(lambda: self.run("site", "switchover", "--dry-run"), "the standby")
        self.table = OutcomeTable({name: row.kafka for name, row in self.context.sites.items()}, self.context.namespace)
        ending.callback(self.table.stop)

    def run(self, *words: str) -> bool:
        return not subprocess.run(
            [*self._finality, *words], env=self._variables, capture_output=True, check=False
        ).returncode

    def await_flow_s(self, reporter: Reporter, since_s: float) -> float:
        return until(lambda: self.table.recovery_s(reporter.sent_at_s, since_s, _PARTITIONS), "outcomes")


class _KafkaReporter(Reporter):
    """A Kafka producer that stays at the first site, as the runbook of a switchover allows."""

    def __init__(self, sites: _Sites) -> None:
        self._producer = Producer(sites.context.site("primary").kafka)
        self._topic = f"{sites.context.namespace}.raw.canonical"
        super().__init__({"primary": ""}, pause_s=_PAUSE_S)

    def send(self, site: str, event: dict[str, object]) -> bool:
        self._producer.produce(self._topic, json.dumps(event), event["job"])
        return not self._producer.flush(10)


def _switchover_pause_s(source: Path, stack: Stack, folder: Path) -> float:
    with ExitStack() as ending:
        sites = _Sites(source, stack, folder, ending, has_witness=False)
        reporter = _KafkaReporter(sites)
        ending.callback(reporter.stop)
        sites.await_flow_s(reporter, time.monotonic())
        time.sleep(_STEADY_S)
        began_s = time.monotonic()
        assert sites.run("site", "switchover")
        time.sleep(_STEADY_S)
        sites.await_flow_s(reporter, time.monotonic())
        reporter.stop()
        sites.table.await_all(reporter.acknowledged)
        return sites.table.longest_pause_s(began_s)


def _recovery_s(stack: Stack, folder: Path, is_silent: bool) -> float:
    """Kill or freeze everything at the active site. The producer reports to the standby's API."""
    with ExitStack() as ending:
        sites = _Sites(ROOT, stack, folder, ending, has_witness=True)
        reporter = Reporter({"dr": sites.served["dr"].url}, pause_s=_PAUSE_S)
        ending.callback(reporter.stop)
        sites.await_flow_s(reporter, time.monotonic())
        time.sleep(_STEADY_S)
        (broker,) = stack.brokers("primary")
        fault_s = time.monotonic()
        sites.served["primary"].process.kill()
        for stop in (
            (broker.pause, sites.redis["primary"].freeze) if is_silent else (broker.kill, sites.redis["primary"].kill)
        ):
            stop()
        return sites.await_flow_s(reporter, fault_s)


def takeovers() -> list[Table]:
    """Outcomes must flow within 20 s of a loss, and a switchover must pause them half as long as the last release."""
    overrides = {"group.initial.rebalance.delay.ms": "3000"}
    with (
        tempfile.TemporaryDirectory(prefix="finality-bench-") as name,
        Stack.start(Path(name), overrides=overrides, tied=True) as stack,
    ):
        folder = Path(name)
        sources = {LAST_RELEASE: unpack_source(LAST_RELEASE, folder), FAST: ROOT}
        pauses_s: dict[str, list[float]] = {build: [] for build in sources}
        recoveries_s: dict[str, list[float]] = {"refuses connections": [], "is silent": []}
        for number in range(_ROUNDS):
            for build, source in sources.items():
                pauses_s[build].append(_switchover_pause_s(source, stack, folder))
            for how, found in recoveries_s.items():
                found.append(_recovery_s(stack, folder, how == "is silent"))
            print(f"round {number + 1} of {_ROUNDS}: {pauses_s} {recoveries_s}", flush=True)
    rows = [
        Row(f"longest pause in a switchover, {build}", statistics.median(one), "s") for build, one in pauses_s.items()
    ]
    rows += [Row(f"slowest recovery from a site that {how}", max(one), "s") for how, one in recoveries_s.items()]
    shares = [ours / theirs for ours, theirs in zip(pauses_s[FAST], pauses_s[LAST_RELEASE], strict=True)]
    return [Table("Takeovers, as a consumer sees them", rows, (Ratio("switchover_pause_share", shares),))]
