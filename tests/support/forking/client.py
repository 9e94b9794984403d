"""Starts Python modules through a fork server, which saves the CPU time of importing the product in every process.

A forked process has its own process ID, signals, exit code, working directory and environment. It inherits whatever
Python and the libraries read at startup, so `can_fork` rejects an environment that differs from the server's in more
than the product's own variables. FINALITY_TEST_FORK=0 turns forking off.
"""

from __future__ import annotations

import atexit
import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

START_S = 300.0  # The first request waits for the imports, possibly on a busy machine.


def _read_at_startup(environment: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in environment.items() if not name.startswith(("FINALITY_", "PYTEST_"))}


_SERVER_ENVIRONMENT = _read_at_startup(os.environ)


def can_fork(environment: Mapping[str, str]) -> bool:
    """Whether a forked process with this environment behaves like a newly started one."""
    enabled = sys.platform == "linux" and os.environ.get("FINALITY_TEST_FORK") != "0"
    return enabled and _read_at_startup(environment) == _SERVER_ENVIRONMENT


class Forked:
    """A forked process, with the part of `subprocess.Popen`'s interface that the tests use."""

    def __init__(self, args: Sequence[str], reply: socket.socket) -> None:
        self.args = args
        self.returncode: int | None = None
        self._reply = reply
        self._received = b""
        self.pid = self._read_number(START_S)

    def poll(self) -> int | None:
        """The exit code, or None while the process runs."""
        with suppress(subprocess.TimeoutExpired):
            self.wait(0)
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the exit code. Raises `subprocess.TimeoutExpired`."""
        if self.returncode is None:
            self.returncode = self._read_number(timeout)
            self._reply.close()
        return self.returncode

    def send_signal(self, number: int) -> None:
        """Send a signal if the process still runs."""
        if self.poll() is None:
            with suppress(ProcessLookupError):  # It has just exited, and its exit code is on the way.
                os.kill(self.pid, number)

    def kill(self) -> None:
        """Send SIGKILL."""
        self.send_signal(signal.SIGKILL)

    def _read_number(self, timeout: float | None) -> int:
        self._reply.settimeout(timeout)
        while b"\n" not in self._received:
            try:
                more = self._reply.recv(64)
            except TimeoutError, BlockingIOError:
                raise subprocess.TimeoutExpired(self.args, timeout or 0) from None
            if not more:
                raise ChildProcessError(f"the fork server of {self.args} exited")
            self._received += more
        line, _, self._received = self._received.partition(b"\n")
        return int(line)


class ForkServer:
    """A fork server that starts with the first request and exits with this process."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._running: tuple[subprocess.Popen[bytes], socket.socket] | None = None
        atexit.register(self.close)

    def start(
        self,
        module: str,
        arguments: Sequence[str],
        *,
        preload: Sequence[str],
        folder: Path,
        environment: Mapping[str, str],
        out: int,
        err: int,
    ) -> Forked:
        """Start the equivalent of `python -m MODULE ARGUMENTS`, writing to the file descriptors `out` and `err`."""
        request = {
            "module": module,
            "arguments": list(arguments),
            "preload": list(preload),
            "folder": str(folder.resolve(strict=True)),
            "environment": dict(environment),
        }
        reply, theirs = socket.socketpair()
        with self._lock, theirs:
            process, control = self._server()
            socket.send_fds(control, [json.dumps(request).encode()], [theirs.fileno(), out, err])
        try:
            return Forked([module, *arguments], reply)
        except ChildProcessError as error:
            reply.close()
            raise ChildProcessError(f"{error}: {process.communicate()[1].decode()[-2000:]}") from None

    def close(self) -> None:
        """Stop the server and the processes that it forked."""
        if self._running is not None:
            (process, control), self._running = self._running, None
            control.close()
            with process:  # This closes its pipes and waits for it.
                pass

    def _server(self) -> tuple[subprocess.Popen[bytes], socket.socket]:
        if self._running is None or self._running[0].poll() is not None:
            self.close()
            control, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
            with theirs:
                process = subprocess.Popen(
                    [sys.executable, str(Path(__file__).with_name("server.py")), str(theirs.fileno())],
                    env=_SERVER_ENVIRONMENT,
                    pass_fds=[theirs.fileno()],
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,  # Python then treats both streams as not seekable, which suits any file.
                    stderr=subprocess.PIPE,
                )
            self._running = process, control
        return self._running
