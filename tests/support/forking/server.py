"""The fork server: imports modules once and forks a process for each request. `client.py` starts it.

A request arrives on the control socket as one JSON message with three file descriptors: a reply socket, standard output
and standard error. The server replies with two lines, the process ID and later the exit code. It never opens a Kafka
client and checks that it has no second thread, so forking is safe. When the control socket closes, the server kills the
processes that still run and exits. A forked process ends through the interpreter's normal shutdown.
"""

from __future__ import annotations

import faulthandler
import gc
import json
import os
import pkgutil
import runpy
import select
import signal
import socket
import sys
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any

MESSAGE_BYTES = 1 << 20
Request = dict[str, Any]


def preload(names: list[str]) -> None:
    """Import modules. A name that ends in `.*` includes the modules directly inside that package."""
    for name in names:
        with suppress(Exception):  # The process that needs a broken module imports it again and reports the error.
            module = import_module(name.removesuffix(".*"))
            if name.endswith(".*"):
                preload([found.name for found in pkgutil.iter_modules(module.__path__, name.removesuffix("*"))])
    gc.freeze()
    if len(os.listdir("/proc/self/task")) > 1:
        sys.exit(f"importing {names} started a thread, so the server cannot fork: start that thread after the import")


class Server:
    """The request loop."""

    def __init__(self, control: socket.socket) -> None:
        self._control = control
        self._replies: dict[int, socket.socket] = {}
        self._wakeup, self._signals = socket.socketpair()
        self._signals.setblocking(False)
        signal.set_wakeup_fd(self._signals.fileno())
        signal.signal(signal.SIGCHLD, lambda *_: None)

    def serve(self) -> Request | None:
        """Return the request in a forked process. Return None in the server when the control socket closes."""
        while True:
            ready = select.select([self._control, self._wakeup], [], [])[0]
            if self._wakeup in ready:
                self._wakeup.recv(4096)
                self._report_exits()
            if self._control in ready:
                message, descriptors, _, _ = socket.recv_fds(self._control, MESSAGE_BYTES, 3)
                if not message:
                    break
                request = json.loads(message)
                preload(request["preload"])
                if self._fork(*descriptors):
                    return request
        for pid in self._replies:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
        return None

    def _fork(self, reply_fd: int, out: int, err: int) -> bool:
        """Return True in the new process."""
        reply = socket.socket(fileno=reply_fd)
        pid = os.fork()
        if pid == 0:
            signal.set_wakeup_fd(-1)
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            for inherited in (reply, self._control, self._wakeup, self._signals, *self._replies.values()):
                inherited.close()
            os.dup2(out, 1)
            os.dup2(err, 2)
        else:
            self._replies[pid] = reply
            _send(reply, pid)
        os.close(out)
        os.close(err)
        return pid == 0

    def _report_exits(self) -> None:
        for pid in list(self._replies):
            ended, status = os.waitpid(pid, os.WNOHANG)
            if ended:
                with self._replies.pop(pid) as reply:
                    _send(reply, os.waitstatus_to_exitcode(status))


def _send(reply: socket.socket, number: int) -> None:
    with suppress(OSError):  # The client no longer waits for this process.
        reply.sendall(b"%d\n" % number)


def run_requested_module(request: Request) -> None:
    """Run the requested module as `python -m` would."""
    os.chdir(request["folder"])
    os.environ.clear()
    os.environ.update(request["environment"])
    sys.path.insert(0, request["folder"])
    sys.argv[1:] = request["arguments"]
    gc.enable()
    faulthandler.enable()
    if "PYTEST_CRASH_REPORT" in os.environ:
        import_module("support.crashes.watch").WATCH.install_in_supervisor()
    runpy.run_module(request["module"], run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    gc.disable()
    del sys.path[0]
    sys.path.append(str(Path(__file__).resolve().parents[2]))
    if accepted := Server(socket.socket(fileno=int(sys.argv[1]))).serve():
        run_requested_module(accepted)
