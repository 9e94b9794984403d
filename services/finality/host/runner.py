"""Internal. One component on a thread of its own: built with retries, stepped until it is stopped, then closed."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping
from typing import NamedTuple

from finality import __version__
from finality.core.errors import Disposition, Fenced, FinalityError
from finality.core.interfaces import Level
from finality.runtime.run_loop import Loop, Stop, drain, patiently, run_steps
from finality.runtime.service_log import SERVICE_LOG, ServiceLog
from finality.runtime.telemetry.collect import ServiceMetrics
from finality.runtime.telemetry.pulse import Pulse

__all__ = ["Policy", "Runner"]


class Policy(NamedTuple):
    """How the host treats a component.

    wait_s: how long the component waits for its dependencies at the start. is_main: it uses the log of the process and
    reports the process-wide metrics. may_be_fenced: losing its role is not fatal. gates_readiness: the process is
    ready only while this component is.
    """

    wait_s: float
    is_main: bool = False
    may_be_fenced: bool = False
    gates_readiness: bool = True


class Runner:
    """`labels` identify the component in log lines and metrics. `error` is the fatal error that ended it, if any."""

    def __init__(self, labels: Mapping[str, str], build: Callable[[], Loop], policy: Policy) -> None:
        self.labels = dict(labels)
        self.policy = policy
        self.pulse = Pulse()
        self.log = SERVICE_LOG if policy.is_main else ServiceLog(self._write)
        self.metrics = ServiceMetrics(self.labels, self.pulse, lambda: self.log.states, policy.is_main)
        self.error: BaseException | None = None
        self.is_built = False
        self.ended_at: float | None = None
        self._build = build
        self._stop = Stop()
        self._done = threading.Event()

    @property
    def name(self) -> str:
        """The component's name in messages."""
        origin = self.labels.get("origin")
        return f"{self.labels['service']} from {origin}" if origin else self.labels["service"]

    def start(self, ended: Callable[[], None]) -> None:
        """Start the thread. It calls `ended` at its end. As a daemon, it cannot delay the exit while it connects."""
        threading.Thread(target=self._run, args=(ended,), name=self.name, daemon=True).start()

    def stop(self) -> None:
        """Ask the component to finish its current step and close. Does not wait."""
        self._stop.ask()

    def join(self, timeout_s: float) -> bool:
        """Wait until the component has ended. Returns False on a timeout."""
        return self._done.wait(max(timeout_s, 0.0))

    def _write(self, level: Level, event: str, text: str, values: Mapping[str, object]) -> None:
        SERVICE_LOG.write(level, event, text, {**self.labels, **values})

    def _run(self, ended: Callable[[], None]) -> None:
        SERVICE_LOG.route(self.log)
        try:
            self._serve()
        except BaseException as error:
            was_waiting = isinstance(error, FinalityError) and error.disposition is Disposition.RETRY
            if isinstance(error, Fenced) and self.policy.may_be_fenced:
                self._report("stopped", "has stopped because the role of its site changed")
            elif not (was_waiting and self._stop.asked):
                self.error = error
        finally:
            self.ended_at = time.monotonic()
            ended()
            self._done.set()

    def _serve(self) -> None:
        loop = patiently(self._build, self.log, self.policy.wait_s, self.pulse, self._stop)
        self.is_built = True
        try:
            self.metrics.watch(loop)
            self._report("running", "is running", version=__version__)
            run_steps(loop.step, self.log, self.pulse, self._stop)
            drain(loop)
        finally:
            loop.close()
        self._report("stopped", "has stopped")

    def _report(self, event: str, text: str, **values: object) -> None:
        self.log.event(event, f"{self.name} at {self.labels['site']} {text}", "info", **values)
