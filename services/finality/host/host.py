"""The process around the components: signals, health endpoints, draining and the exit code."""

from __future__ import annotations

import os
import signal
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from queue import Empty, SimpleQueue
from types import FrameType

from finality.core.errors import FinalityError
from finality.core.metrics import MetricSample
from finality.host.health import HostPulse
from finality.host.runner import Runner
from finality.host.watchdog import TIMEOUT_S, Watchdog
from finality.kafka.client.logins import LOGINS
from finality.runtime.exit_status import service_exit_status
from finality.runtime.free_memory import limit_arenas
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.collect import MergedMetrics, registry_of
from finality.runtime.telemetry.http_endpoints import address_of, serve_pages

_DRAIN_S = 25.0  # Kubernetes, Compose and systemd are configured to kill the process after 30 seconds.
_UNBUILT_S = 1.0  # A component that is still connecting has nothing to drain.
_WAKE_S = 0.5  # A signal that is delivered to another thread does not interrupt the main thread's wait.


class Host:
    """Runs components until a signal arrives or one of them fails. `form` is the log format, text or json.

    `metrics` returns further metrics of the process. `timeout_s` returns the watchdog's limit for a step, or 0 for
    none. `is_on_trial` is set while reloaded settings are being tested, so a component that starts then is on trial
    too.
    """

    def __init__(self, form: str, signals: Sequence[signal.Signals] = (signal.SIGTERM, signal.SIGINT)) -> None:
        self._form = form
        self._signals = signals
        self._signalled = 0
        self._lock = threading.Lock()
        self._runners: list[Runner] = []
        self._failed: Runner | None = None
        self._is_draining = self.is_on_trial = False
        self.metrics: Callable[[], list[MetricSample]] = list
        self.timeout_s: Callable[[], float] = lambda: TIMEOUT_S
        self._watchdog = Watchdog(self.runners, lambda: self.timeout_s(), self._give_up)  # noqa: PLW0108
        self._stuck: set[Runner] = set()
        self._reloads: SimpleQueue[None] = SimpleQueue()
        is_nohup = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
        self._terminals = [] if is_nohup else [number for number in (0, 1, 2) if os.isatty(number)]
        self._wake: SimpleQueue[None] = SimpleQueue()  # Its `put` is safe in a signal handler.

    def runners(self) -> list[Runner]:
        """The components that have not ended."""
        with self._lock:
            return list(self._runners)

    @property
    def is_draining(self) -> bool:
        """Whether the process is shutting down."""
        return self._is_draining

    @property
    def is_stopping(self) -> bool:
        """Whether a signal has asked the process to stop."""
        return bool(self._signalled)

    def await_reload(self, timeout_s: float) -> bool:
        """Wait for SIGHUP. Returns False on a timeout."""
        try:
            self._reloads.get(timeout=timeout_s)
        except Empty:
            return False
        return True

    def start(self, runner: Runner) -> None:
        """Start a component, from any thread. Does nothing once the host is draining."""
        with self._lock:
            if not self._is_draining:
                self._runners.append(runner)
                runner.is_on_trial = self.is_on_trial
                runner.start(lambda: self._ended(runner))

    def run(self, main: Runner, http: str = "") -> None:
        """Run `main` and whatever it starts. `http` is the address of the health endpoints; "" serves none.

        Returns after a signal, and raises the error of the first component that fails. Both drain the others first.
        """
        limit_arenas()
        LOGINS.is_service = True
        main.metrics.more = lambda: [*self._watchdog.metrics(), *self.metrics()]
        signal.signal(signal.SIGHUP, self._on_hangup)
        if http:
            metrics = MergedMetrics(lambda: [runner.metrics for runner in self.runners()])
            at = serve_pages(address_of(http), HostPulse(self.runners), registry_of(metrics))
            SERVICE_LOG.event("pages", f"http://{at}/metrics, /livez and /readyz are served", address=str(at))
        for number in self._signals:
            signal.signal(number, self._on_signal)
        self.start(main)
        self._watchdog.start(self._form)
        while not self._signalled and self._failed is None:
            with suppress(Empty):
                self._wake.get(timeout=_WAKE_S)
        self._drain()
        self._watchdog.stop()
        if self._failed is not None and self._failed.error is not None:
            with suppress(OSError, ValueError):
                self._report(self._failed, self._failed.error)
            raise self._failed.error
        if self._signalled == signal.SIGINT and not main.is_built:
            raise KeyboardInterrupt

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        self._signalled = number
        self._wake.put(None)

    def _on_hangup(self, number: int, frame: FrameType | None) -> None:
        """Request a reload on SIGHUP, or shut down if the signal means that this process's terminal was closed."""
        if all(map(os.isatty, self._terminals)):
            self._reloads.put(None)
        else:
            self._on_signal(number, frame)

    def _give_up(self, runner: Runner, error: FinalityError) -> None:
        with self._lock:
            runner.error = error
            self._stuck.add(runner)
            self._failed = self._failed or runner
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
        runners = [runner for runner in runners if runner not in self._stuck]
        began = time.monotonic()
        for runner in runners:
            runner.join(began + _UNBUILT_S - time.monotonic())
            if runner.is_built and not runner.join(began + _DRAIN_S - time.monotonic()):
                text = f"{runner.name} did not stop within {_DRAIN_S:g} s; the next start resumes its work"
                SERVICE_LOG.event("not_drained", text, "warning")

    def _report(self, runner: Runner, error: BaseException) -> None:
        """Log the failure. In text format, only the component is named, because the command's last line gives the
        cause.
        """
        # A stuck thread may hold the log's lock.
        code = service_exit_status(error)
        write = runner.log.write
        if self._form == "json":
            text = str(error) if isinstance(error, FinalityError) else f"unexpected {type(error).__name__}"
            write("error", "failed", text, {"exit_code": code})
        elif not runner.policy.is_main:
            write("error", "failed", f"{runner.name} failed, so the process exits with code {code}", {})
