"""One worker process, with limits on the CPU time and memory of each call."""

from __future__ import annotations

import os
import pickle
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from multiprocessing.connection import Pipe
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from finality.api.analysis.pickling import encode
from finality.core.errors import Retry, UsageError

_IDLE_S = 120.0
_POLL_S = 0.05
_ADVICE = "send fewer documents or events, or choose a shorter period"


class Budget(NamedTuple):
    """The CPU, memory and wall-clock limits of one call. The limit on resident memory applies only on Linux."""

    cpu_s: float
    memory_mb: int = 500
    wall_s: float = 300.0


class Worker:
    """A worker process. One thread uses it at a time, but any thread may call `kill`."""

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._used_at = time.monotonic()
        self._folder = TemporaryDirectory(prefix="finality-worker-")  # A killed process cannot delete its files.
        self._connection, other = Pipe()
        program = [sys.executable, "-P", "-m", "finality.api.analysis.worker_main"]
        with other:
            self._process = subprocess.Popen(
                [*program, str(other.fileno()), str(budget.cpu_s), str(_IDLE_S)],
                stdin=subprocess.DEVNULL,
                pass_fds=[other.fileno()],
                env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path), "TMPDIR": self._folder.name},
            )

    @property
    def is_reusable(self) -> bool:
        """Whether the worker can take another call: it is alive, is not near its idle timeout, and holds
        little memory.
        """
        is_recent = time.monotonic() - self._used_at < _IDLE_S * 0.75
        return is_recent and self._process.poll() is None and self._resident_mb() < self._budget.memory_mb / 3

    def run[T](self, call: Callable[[], T]) -> T:
        """Run `call` in the worker process, and return its result or raise its error.

        Raises `UsageError` if it exceeds the budget, and `Retry` if it is interrupted.
        """
        try:
            self._connection.send_bytes(encode(call))
            self._await_answer()
            answer: T | Exception = pickle.loads(self._connection.recv_bytes())
        except EOFError, OSError:
            self.kill()
            if self._process.returncode == -signal.SIGPROF:
                text = f"this request needs more than {self._budget.cpu_s:g} seconds of CPU time; {_ADVICE}"
                raise UsageError(text) from None
            raise Retry("the process that worked on this request has ended; retry the request") from None
        self._used_at = time.monotonic()
        if isinstance(answer, Exception):
            raise answer
        return answer

    def kill(self) -> None:
        """End the process, and with it the current call."""
        self._process.kill()
        self._process.wait()

    def close(self) -> None:
        """End the process and delete its files."""
        self.kill()
        self._connection.close()
        self._folder.cleanup()

    def _await_answer(self) -> None:
        budget = self._budget
        began = time.monotonic()
        while not self._connection.poll(_POLL_S):
            if self._resident_mb() > budget.memory_mb:
                self.kill()
                raise UsageError(f"this request needs more than {budget.memory_mb} MB of memory; {_ADVICE}")
            if time.monotonic() - began > budget.wall_s:
                self.kill()
                raise Retry(f"this request did not finish within {budget.wall_s:g} seconds; retry it later")

    def _resident_mb(self) -> float:
        """Return the worker's resident memory in MB, excluding mapped files such as the job index."""
        try:
            _, resident, shared, *_ = Path(f"/proc/{self._process.pid}/statm").read_text("ascii").split()
        except OSError:
            return 0
        return (int(resident) - int(shared)) * os.sysconf("SC_PAGE_SIZE") / 1e6
