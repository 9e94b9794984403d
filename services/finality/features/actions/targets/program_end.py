"""Waits for a program that an action has started, and stops it after the timeout or with the executor."""

from __future__ import annotations

import os
import selectors
import signal
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress

_GRACE_S = 30.0  # `finality exec` needs less to stop its command and report that.
_MAX_OUTPUT_BYTES = 16 << 20
_POLL_S = 0.1


def wait_for_program(
    process: subprocess.Popen[bytes], timeout_s: float, must_stop: Callable[[], bool]
) -> tuple[str, bool]:
    """Return the end of the program's output, and whether it has finished in time.

    The program must lead its own process group. After the timeout, or once `must_stop` is true, the group gets SIGTERM.
    What is left of it after the grace period gets SIGKILL.
    """
    assert process.stdout is not None
    pipe = process.stdout.fileno()
    output = bytearray()
    with process, selectors.DefaultSelector() as selector:
        selector.register(pipe, selectors.EVENT_READ)

        def read_until(has_ended: Callable[[], bool], duration_s: float, gives_up: Callable[[], bool] = bool) -> bool:
            deadline_s = time.monotonic() + duration_s
            while selector.get_map() or not has_ended():
                if time.monotonic() >= deadline_s or gives_up():
                    return False
                if not selector.get_map():
                    time.sleep(_POLL_S / 10)
                elif selector.select(_POLL_S):
                    chunk = os.read(pipe, 65_536)
                    output.extend(chunk)
                    del output[:-_MAX_OUTPUT_BYTES]
                    if not chunk:
                        selector.unregister(pipe)
            return True

        is_in_time = read_until(lambda: process.poll() is not None, timeout_s, must_stop)
        if not is_in_time:
            _signal_group(process, signal.SIGTERM)
            if not read_until(lambda: process.poll() is not None and not _signal_group(process, 0), _GRACE_S):
                _signal_group(process, signal.SIGKILL)
    return output.decode("utf-8", "replace").strip(), is_in_time


def _signal_group(process: subprocess.Popen[bytes], number: int) -> bool:
    """Send a signal to the program's process group, and return whether that still has a member."""
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, number)
        return True
    return False
