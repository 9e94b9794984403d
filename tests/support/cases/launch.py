"""Runs a service of the product as a process that kills or pauses itself at a named step.

The service is built by the product's own wiring; only its `StepHook` is ours. The process therefore dies exactly
between two steps, which a signal from outside cannot guarantee. Usage:

    launch.py reconciler|ingest|projector|copier|learner|executor --config FILE [--site primary] [--replica r1]
              [--slot 0/1] [--boot ID] [--lease-ms N] [--flush-ms N] [--stall-ms N] [--session-ms N] [--http PORT]
              [--at STEP:N:kill|stop|rest]... [--plant FAULT]...

`--at block.append:3:kill` sends SIGKILL to this process when it reaches that step for the third time. `stop` sends
SIGSTOP, and the process resumes there on SIGCONT. `rest` sleeps for three seconds, during which the client's threads
send their buffered records. The process prints `STEP N` first. It exits if its parent dies, so that a killed test run
leaves nothing behind. `--plant`: see `planted.py`.

Exit codes are those of the command `finality`.
"""

from __future__ import annotations

import argparse
import faulthandler
import os
import signal
import sys
import time
from collections import Counter
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

from finality.core.errors import FinalityError
from finality.core.interfaces import StepHook
from finality.runtime.build import copier_of, ingest_of, learner_of, reconciler_of
from finality.runtime.build_projector import projector_of
from finality.runtime.run_loop import Loop, Stop, patiently, run_steps
from finality.runtime.service_log import SERVICE_LOG, plain_lines
from finality.runtime.telemetry.collect import ServiceMetrics, registry_of
from finality.runtime.telemetry.health import Pulse
from finality.runtime.telemetry.http_endpoints import address_of, serve_pages
from finality.settings import load_context
from finality.site.open_site import open_site
from finality.workers.reconciler import ReconcilerOptions

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from contextlib import closing

from support.cases.planted import inject_driver_faults, inject_fold_faults  # this file runs as a script

SIGNALS = {"kill": signal.SIGKILL, "stop": signal.SIGSTOP, "rest": None}
PAUSE_S = 3.0


class Trap(NamedTuple):
    """The signal to send when a step is reached for the `count`-th time. None means a pause."""

    step: str
    count: int
    number: signal.Signals | None

    @classmethod
    def of(cls, text: str) -> Trap:
        """Parse `STEP:N:kill`, `STEP:N:stop` or `STEP:N:rest`."""
        step, count, what = text.split(":")
        return cls(step, int(count), SIGNALS[what])


class TrappedProbe:
    """A `StepHook` that fires traps. log: prints a line before a trap fires."""

    def __init__(self, traps: list[Trap], log: Callable[[str], None]) -> None:
        self._traps = {(trap.step, trap.count): trap.number for trap in traps}
        self._seen: Counter[str] = Counter()
        self._log = log

    def at(self, step: str, partition: int) -> None:
        """See `StepHook.at`."""
        self._seen[step] += 1
        place = (step, self._seen[step])
        if place not in self._traps:
            return
        self._log(f"{step} {self._seen[step]}")
        number = self._traps[place]
        if number is None:
            time.sleep(PAUSE_S)
        else:
            os.kill(os.getpid(), number)


def print_line(line: str) -> None:
    """Write one line to standard output and flush it."""
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def exit_with_parent(step: Callable[[], int]) -> Callable[[], int]:
    """Wrap the step so that the process kills itself when its parent has exited."""
    parent = os.getppid()

    def run() -> int:
        if os.getppid() != parent:
            os.kill(os.getpid(), signal.SIGKILL)
        return step()

    return run


def build(chosen: argparse.Namespace, probe: StepHook) -> Loop:
    """Build the service with the product's own wiring."""
    context = load_context(chosen.config)
    site = open_site(context, chosen.site)
    if chosen.service == "copier":
        return copier_of(open_site(context, "primary"), site, chosen.slot, probe)
    if chosen.service == "ingest":
        return ingest_of(site, (), probe, chosen.session_ms)
    if chosen.service == "projector":
        return projector_of(site, chosen.slot, probe)
    if chosen.service == "executor":
        return import_module("finality.features.actions.service").executor_of(
            site, probe
        )  # The other services start without importing this module.
    if chosen.service == "learner":
        learner = learner_of(site, chosen.replica, chosen.slot)
        inject_fold_faults([place.fold for place in learner.places.values()], chosen.plant)
        return learner
    options = ReconcilerOptions(
        lease_ms=chosen.lease_ms,
        renew_ms=chosen.lease_ms // 3,
        flush_ms=chosen.flush_ms,
        stall_ms=chosen.stall_ms,
    )
    between = inject_driver_faults(chosen.plant, site.genesis_value)
    folder = None if chosen.in_memory else Path(chosen.config).parent / "state-files"
    loop = reconciler_of(site, chosen.replica, chosen.slot, probe, chosen.boot, options, between, state_dir=folder)
    inject_fold_faults([seat.replica.fold for seat in loop.seats.values()], chosen.plant)
    return loop


def main(words: list[str]) -> int:
    """Run one service until SIGTERM."""
    faulthandler.enable()  # A crash in a client library then leaves a stack trace in the log.
    parser = argparse.ArgumentParser()
    parser.add_argument("service", choices=("reconciler", "ingest", "projector", "copier", "learner", "executor"))
    parser.add_argument("--config", required=True)
    parser.add_argument("--site", default="primary")
    parser.add_argument("--replica", default="r1")
    parser.add_argument("--slot", default="0/1")
    parser.add_argument("--boot", default="")
    parser.add_argument("--lease-ms", type=int, default=5_000)
    parser.add_argument("--flush-ms", type=int, default=100)
    parser.add_argument("--stall-ms", type=int, default=10_000)
    parser.add_argument("--plant", action="append", default=[])
    parser.add_argument("--session-ms", type=int, default=10_000)
    parser.add_argument("--in-memory", action="store_true")
    parser.add_argument("--http", default="")
    parser.add_argument("--at", type=Trap.of, action="append", default=[])
    chosen = parser.parse_args(words)
    probe = TrappedProbe(chosen.at, print_line)
    SERVICE_LOG.write = plain_lines(print_line)
    try:
        pulse = Pulse()
        who = {"service": chosen.service, "site": chosen.site, "replica": chosen.replica}
        metrics = ServiceMetrics(who, pulse, lambda: SERVICE_LOG.states)
        if chosen.http:
            serve_pages(address_of(chosen.http), pulse, registry_of(metrics))
        loop = patiently(lambda: build(chosen, probe), SERVICE_LOG, pulse=pulse)
        metrics.watch(loop)
        print_line("ready")
        stop = Stop()
        signal.signal(signal.SIGTERM, stop.ask)
        signal.signal(signal.SIGINT, stop.ask)
        with closing(loop):
            run_steps(exit_with_parent(loop.step), SERVICE_LOG, pulse, stop)
    except FinalityError as error:
        print_line(str(error))
        return error.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
