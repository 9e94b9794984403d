"""Internal. The process around the components: signals, health endpoints, draining and the exit code."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from queue import Empty, SimpleQueue
from types import FrameType

from finality.core.errors import FinalityError
from finality.host.health import HostPulse
from finality.host.runner import Runner
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.collect import MergedMetrics, registry_of
from finality.runtime.telemetry.serve_pages import address_of, serve_pages

__all__ = ["Host"]

_DRAIN_S = 25.0  # Kubernetes, Compose and systemd are configured to kill the process after 30 seconds.
_UNBUILT_S = 1.0  # A component that is still connecting has nothing to drain.
_WAKE_S = 0.5  # A signal that is delivered to another thread does not interrupt the main thread's wait.


class Host:
    """Runs components until a signal arrives or one of them fails. `form` is the log format, text or json."""

    def __init__(self, form: str, signals: Sequence[signal.Signals] = (signal.SIGTERM, signal.SIGINT)) -> None:
        self._form = form
        self._signals = signals
        self._signalled = 0
        self._lock = threading.Lock()
        self._runners: list[Runner] = []
        self._failed: Runner | None = None
        self._is_draining = False
        self._wake: SimpleQueue[None] = SimpleQueue()  # Its `put` is safe in a signal handler.

    def runners(self) -> list[Runner]:
        """The components that have not ended."""
        with self._lock:
            return list(self._runners)

    def start(self, runner: Runner) -> None:
        """Start a component, from any thread. Does nothing once the host is draining."""
        with self._lock:
            if not self._is_draining:
                self._runners.append(runner)
                runner.start(lambda: self._ended(runner))

    def run(self, main: Runner, http: str = "") -> None:
        """Run `main` and whatever it starts. `http` is the address of the health endpoints; "" serves none.

        Returns after a signal, and raises the error of the first component that fails. Both drain the others first.
        """
        if http:
            metrics = MergedMetrics(lambda: [runner.metrics for runner in self.runners()])
            at = serve_pages(address_of(http), HostPulse(self.runners), registry_of(metrics))
            SERVICE_LOG.event("pages", f"http://{at}/metrics, /livez and /readyz are served", address=str(at))
        for number in self._signals:
            signal.signal(number, self._on_signal)
        self.start(main)
        while not self._signalled and self._failed is None:
            with suppress(Empty):
                self._wake.get(timeout=_WAKE_S)
        self._drain()
        if self._failed is not None and self._failed.error is not None:
            self._report(self._failed, self._failed.error)
            raise self._failed.error
        if self._signalled == signal.SIGINT and not main.is_built:
            raise KeyboardInterrupt

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        self._signalled = number
        self._wake.put(None)

    def _ended(self, runner: Runner) -> None:
        with self._lock:
            self._runners.remove(runner)
            if runner.error is not None and self._failed is None:
                self._failed = runner
        self._wake.put(None)

    def _drain(self) -> None:
        with self._lock:
            self._is_draining = True
            runners = list(self._runners)
        for runner in runners:
            runner.stop()
        began = time.monotonic()
        for runner in runners:
            runner.join(began + _UNBUILT_S - time.monotonic())
            if runner.is_built and not runner.join(began + _DRAIN_S - time.monotonic()):
                text = f"{runner.name} did not stop within {_DRAIN_S:g} s; the next start resumes its work"
                SERVICE_LOG.event("not_drained", text, "warning")

    def _report(self, runner: Runner, error: BaseException) -> None:
        """In text format the command's last line gives the cause, so only the component needs to be named here."""
        code = getattr(error, "exit_code", 1)
        if self._form == "json":
            text = str(error) if isinstance(error, FinalityError) else f"unexpected {type(error).__name__}"
            runner.log.event("failed", text, "error", exit_code=code)
        elif not runner.policy.is_main:
            runner.log.event("failed", f"{runner.name} failed, so the process exits with code {code}", "error")
