"""The parent's side of one plugin process: a call with a time limit, and what happens when it is exceeded."""

from __future__ import annotations

import json
import os
import select
import signal
import subprocess
import sys
import time
from contextlib import suppress
from typing import Any, NamedTuple

_SLICE_S = 0.2
_LARGEST = 8 * 2**20
_ORPHAN_S = 60
_STACK_LINES = 12


class Reply(NamedTuple):
    """The result of one plugin call.

    `result` is ok, rejected, retry, failed (the plugin raised or crashed), hung, or skipped (it did not get the call).
    `text` is the reason for any result other than ok. `stack` shows where a call hung.
    """

    result: str
    text: str = ""
    value: Any = None
    stack: str = ""


class PluginProcess:
    """One child process. Only one thread at a time may use it. Raises `OSError` if it cannot be started."""

    def __init__(self) -> None:
        self.metrics: dict[str, float] = {}
        self._child = subprocess.Popen(
            [sys.executable, "-P", "-u", "-m", "finality.plugins.child"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))},
            start_new_session=True,
        )
        assert self._child.stdin is not None
        assert self._child.stdout is not None
        self._pipes = (self._child.stdin, self._child.stdout)
        os.set_blocking(self._child.stdin.fileno(), False)

    @property
    def is_alive(self) -> bool:
        """Whether it can take another call."""
        return self._child.poll() is None

    def call(self, name: str, arguments: dict[str, Any], timeout_s: float) -> Reply:
        """Call the plugin. After a crash or a timeout, the process has ended."""
        request = {"call": name, "arguments": arguments, "alarm": int(timeout_s) + _ORPHAN_S}
        try:
            line = self._exchange(json.dumps(request).encode() + b"\n", timeout_s, b"\n")
            if not line.endswith(b"\n"):
                return self._interrupt(name, timeout_s)
            answer = json.loads(line)
        except OSError, EOFError:
            return Reply("failed", f"its process ended with status {self.end(1.0)}")
        except ValueError:
            self.end(0)
            return Reply("failed", f"its answer is invalid or larger than {_LARGEST >> 20} MiB")
        except BaseException:  # The caller was interrupted, so the next call would get this call's answer.
            self.end(0)
            raise
        self.metrics = answer.get("metrics", self.metrics)
        return Reply(answer["result"], " ".join(answer.get("text", "").split()), answer.get("value"))

    def end(self, timeout_s: float) -> int:
        """End the process and the programs that it started, and return its exit status."""
        for pipe in self._pipes:
            pipe.close()
        with suppress(subprocess.TimeoutExpired):
            self._child.wait(timeout_s)
        if self._child.returncode is None:
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self._child.pid, signal.SIGKILL)
        return self._child.wait()

    def _interrupt(self, name: str, timeout_s: float) -> Reply:
        """Dump the plugin's stack, raise an exception in it so that it can clean up, and then kill it."""
        self._child.send_signal(signal.SIGUSR1)
        dump = b""
        with suppress(OSError, EOFError, ValueError):
            dump = self._exchange(b"", 2.0, b"_run_module_as_main\n")
        frames = [line.strip() for line in dump.decode(errors="replace").rpartition("first):")[2].splitlines()]
        self._child.send_signal(signal.SIGINT)
        self.end(1.0)
        stack = " < ".join([line for line in frames if line.startswith("File")][:_STACK_LINES])
        return Reply("hung", f"{name}() did not return within {timeout_s:g} s", stack=stack)

    def _exchange(self, request: bytes, timeout_s: float, end: bytes) -> bytes:
        """Write a request to the child process, and read until `end` or the timeout.

        Time is counted in short slices, so that a pause of the whole machine does not use up the timeout.
        """
        writer, reader = (pipe.fileno() for pipe in self._pipes)
        waiting = select.poll()
        waiting.register(reader, select.POLLIN)
        if request:
            waiting.register(writer, select.POLLOUT)
        answer = bytearray()
        while timeout_s > 0 and not answer.endswith(end):
            began = time.monotonic()
            for ready, _ in waiting.poll(_SLICE_S * 1000):
                if ready == writer:
                    request = request[os.write(writer, request) :]
                    if not request:
                        waiting.unregister(writer)
                elif piece := os.read(reader, 65_536):
                    answer += piece
                else:
                    raise EOFError
            if len(answer) > _LARGEST:
                raise ValueError
            timeout_s -= min(time.monotonic() - began, _SLICE_S)
        return bytes(answer)
