"""How long a live failure waits behind an import, and how fast a storm is read, on real servers.

The validator of the last release is measured beside today's. Each measurement has a site of its own.
"""

from __future__ import annotations

import json
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from bench.bench_rows import Row, Table, cpu_s_of
from bench.bench_site import write_context
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.lab.stack import Stack
from finality.settings import load_context
from finality.site.internal_events import OwnEvents
from finality.site.log_reader import view_of
from finality.site.open_site import open_site
from support.cases.running import Running
from support.released_source import LAST_RELEASE, start_released, unpack_source
from support.tree import ROOT
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

_SMALL = 10_000
_LARGE = 100_000
_SERIES = 900
_STORM = 10_000
_AT_ONCE = 5_000
_SECOND = 10**9
_DAY = 86_400 * _SECOND
_TIMEOUT_S = 900.0


class _Spent(NamedTuple):
    """Seconds on the clock, and the validator's CPU seconds."""

    wall_s: float
    cpu_s: float


def _contract(name: str, series: str, **spec: object) -> str:
    metadata = {"name": name, "tenant": "acme"}
    spec |= {"selector": {"series": series}, "settle": "none", "alerts": {"groupBy": "series"}}
    return json.dumps(
        {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": metadata, "spec": spec}
    )


def _run(ident: str, series: str, phase: str, start_ns: int, **more: object) -> dict[str, Any]:
    times = {"start": str(start_ns), "at": str(start_ns + _SECOND * (phase != "RUNNING"))}
    return {"job": f"acme/canonical/prod/run/{ident}", "series": series, "phase": phase, **times, **more}


class _Site:
    """Ingest, a reconciler and a validator from one source. `running` ends all of them."""

    def __init__(self, stack: Stack, source: Path, name: str, contracts: list[str], running: ExitStack) -> None:
        self._source = source
        self._name = name
        self._running = running
        self._config = write_context(stack, name)
        self.receiver = running.enter_context(closing(WebhookServer(lambda: time.time_ns() // 10**6)))
        settings = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{self.receiver.url}"\nkey = "{SECRET}"\n'
        self._config.write_text(self._config.read_text() + settings)
        self._command("setup", "apply", "--partitions", "4")
        self._site = open_site(load_context(str(self._config)), "primary")
        self._sender = running.enter_context(closing(OwnEvents(self._site)))
        self._start("run", "ingest")
        self._start("run", "reconciler")
        file = self._config.with_suffix(".yaml")
        file.write_text("\n---\n".join([_contract("others", "*"), *contracts]))
        self._command("contracts", "apply", str(file), "--wait", "300")
        self._validator = self._start("run", "validator", "--listen", "127.0.0.1:0")
        until(lambda: "alerts_begin" in self._validator.output, lambda: str(self._validator), timeout_s=_TIMEOUT_S)
        self.fail("first")

    def send(self, events: list[dict[str, Any]]) -> None:
        for first in range(0, len(events), _AT_ONCE):
            self._sender.send(events[first : first + _AT_ONCE])

    def fail(self, series: str) -> float:
        """Report a failure, and return the seconds from its certified outcome to its notification."""
        self.send([_run(series, series, "FAILED", time.time_ns() - _SECOND)])

        def notified() -> bool:
            return any(body["data"].get("series") == series for body in list(self.receiver.bodies))

        until(notified, lambda: f"{series} from {self._validator}", timeout_s=_TIMEOUT_S)
        notified_s = time.time()
        return notified_s - self._certified_s(series)

    def read_storm(self) -> _Spent:
        """Let all series fail at once, and measure until the validator has stored each of these misses."""
        now_ns = time.time_ns() - _SECOND
        began_s = time.monotonic()
        cpu_s = cpu_s_of(self._validator.pid)
        self.send([_run(f"storm-{number}", f"storm-{number}", "FAILED", now_ns) for number in range(_STORM)])
        offset = 0
        keys: set[bytes] = set()
        while len(keys) <= _STORM:
            assert time.monotonic() - began_s < _TIMEOUT_S, f"only {len(keys):,} misses from {self._validator}"
            time.sleep(0.5)
            for record in read_to_end(self._site.kafka, self._site.names.notes, 0, offset):
                offset = record.offset + 1
                if b"alert-miss" in (record.key or b""):
                    keys.add(record.key or b"")
        return _Spent(time.monotonic() - began_s, cpu_s_of(self._validator.pid) - cpu_s)

    def _certified_s(self, ident: str) -> float:
        topic = self._site.names.topic("log")
        job = f'"job":"acme/canonical/prod/run/{ident}"'.encode()
        for partition in end_offsets(self._site.kafka, topic):
            view = view_of(self._site, partition)
            for record in read_to_end(self._site.kafka, topic, partition, 0):
                if any(job in one.entry and b'"kind":"outcome"' in one.entry for one in view.read(record)):
                    return record.timestamp / 1_000
        raise AssertionError(f"{ident} has no outcome")

    def _start(self, *words: str) -> Running:
        log = self._config.with_name(f"{self._name}-{'-'.join(words[:2])}.log")
        process = start_released(self._source, log, self._config, *words)
        self._running.callback(process.stop)
        return process

    def _command(self, *words: str) -> None:
        process = self._start(*words)
        until(lambda: process.code is not None, lambda: str(process), timeout_s=_TIMEOUT_S)
        assert process.code == 0, str(process)


@contextmanager
def _site(stack: Stack, source: Path, name: str, contracts: list[str]) -> Iterator[_Site]:
    with ExitStack() as running:
        yield _Site(stack, source, name, contracts, running)


def _wait_after_import(stack: Stack, source: Path, name: str, runs: int) -> float:
    """Import the daily runs of scheduled series, and report a failure right after them."""
    slot_ns = (time.time_ns() // (_DAY // 24) + 6) * (_DAY // 24)
    expect = {"cron": f"0 {time.gmtime(slot_ns // _SECOND).tm_hour} * * *", "zone": "UTC"}
    contracts = [_contract(f"old-{number}", f"old-{number}", deadline="2h", expect=expect) for number in range(_SERIES)]
    events = [
        _run(f"old-{number}", f"old-{number % _SERIES}", phase, slot_ns - (number // _SERIES + 1) * _DAY, history=True)
        for number in reversed(range(runs))
        for phase in ("RUNNING", "SUCCEEDED")
    ]
    with _site(stack, source, name, contracts) as site:
        site.send(events)
        return site.fail("live")


@contextmanager
def _sources() -> Iterator[tuple[Stack, dict[str, Path]]]:
    with (
        tempfile.TemporaryDirectory(prefix="finality-bench-") as folder,
        Stack.start(Path(folder), "bench", with_dr=False, tied=True) as stack,
    ):
        yield stack, {"today": ROOT, LAST_RELEASE: unpack_source(LAST_RELEASE, Path(folder))}


def imports() -> list[Table]:
    """Starts its own stack and leaves nothing behind."""
    rows = []
    with _sources() as (stack, sources):
        for name, source in sources.items():
            small_s, large_s = (_wait_after_import(stack, source, f"i{name}{runs}", runs) for runs in (_SMALL, _LARGE))
            rows.append(Row(f"{name}, after {_SMALL:,} runs", small_s, "s"))
            rows.append(
                Row(f"{name}, after {_LARGE:,} runs", large_s, "s", note=f"{large_s / small_s:.2f} times as long")
            )
            print(rows[-2:], flush=True)
    return [Table("From the certified outcome of a live failure to its notification, after an import", rows)]


def storm_rate() -> list[Table]:
    """Starts its own stack and leaves nothing behind."""
    spent = {}
    with _sources() as (stack, sources):
        for name, source in sources.items():
            with _site(stack, source, f"s{name}", []) as site:
                spent[name] = site.read_storm()
    rows = []
    for measure, today_s, released_s in zip(("time", "the validator's CPU time"), *spent.values(), strict=True):
        rows.append(Row(f"{measure}, {LAST_RELEASE}", released_s, "s"))
        rows.append(Row(f"{measure}, today", today_s, "s", note=f"{released_s / today_s:.2f} times the rate"))
    return [Table(f"{_STORM:,} series fail at once, until all misses are stored", rows)]
